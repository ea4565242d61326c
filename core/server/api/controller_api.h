// SPDX-License-Identifier: Apache-2.0
// What the API files of the active controller share: each says how it decides and how it fails, the rest is
// the same.
#ifndef KRAFT_SERVER_CONTROLLER_API_H
#define KRAFT_SERVER_CONTROLLER_API_H

#include "core/server/active/controller_node.h"
#include "core/server/api/api.h"
#include "core/server/controller_client/forward.h"

// `reply`, the operation type and `handle_on_controller` of the API whose messages are kp_<message>_request
// and _response; the file defines `decide` and `fail` before.
#define CONTROLLER_API_OPERATION(message)                                                                    \
    static void reply(struct controller_op *op)                                                              \
    {                                                                                                        \
        REQUEST_REPLY(op->rq, message##_response, (const struct kp_##message##_response *)op->out);          \
    }                                                                                                        \
    static const struct controller_op_type op_type = {#message, decide, fail, reply, false};                 \
    static void handle_on_controller(struct request *rq)                                                     \
    {                                                                                                        \
        struct kp_##message##_request *in = REQUEST_DECODE(rq, message##_request);                           \
        if (in)                                                                                              \
            controller_node_handle(rq, &op_type, in, sizeof(struct kp_##message##_response));                \
    }

// The same, where `handle_on_controller` is all that the handler api_<message> does.
#define CONTROLLER_API(message)                                                                              \
    CONTROLLER_API_OPERATION(message)                                                                        \
    void api_##message(struct request *rq)                                                                   \
    {                                                                                                        \
        handle_on_controller(rq);                                                                            \
    }

// api_<message>_deny of an API whose response has error codes per item, after either of the above.
#define CONTROLLER_API_DENY(message)                                                                         \
    static void refuse_with(struct request *rq, enum kafka_error error)                                      \
    {                                                                                                        \
        struct kp_##message##_response out;                                                                  \
        kp_##message##_response_init(&out);                                                                  \
        struct controller_op op = {.type = &op_type, .rq = rq, .arena = &rq->arena, .out = &out};            \
        op.in = REQUEST_DECODE(rq, message##_request);                                                       \
        if (op.in) {                                                                                         \
            fail(&op, error);                                                                                \
            reply(&op);                                                                                      \
        }                                                                                                    \
    }                                                                                                        \
    void api_##message##_deny(struct request *rq)                                                            \
    {                                                                                                        \
        refuse_with(rq, KE_CLUSTER_AUTHORIZATION_FAILED);                                                    \
    }

// api_<message>_on_broker of an API that a client can do without. Unlike a closed connection, its error tells
// a controller that lacks the API, and so finds the Envelope invalid, from one that does not answer. The room
// is for the Envelope, and its copy on the way out.
#define CONTROLLER_API_OPTIONAL(message)                                                                     \
    static void forwarded_cb(struct request *rq, int16_t error, struct slice answer, void *data)             \
    {                                                                                                        \
        struct kp_##message##_response out;                                                                  \
        kp_##message##_response_init(&out);                                                                  \
        out.error_code = (int16_t)(error == KE_INVALID_REQUEST ? KE_UNSUPPORTED_VERSION : error);            \
        if (slice_is_null(answer))                                                                           \
            REQUEST_REPLY(rq, message##_response, &out);                                                     \
        else                                                                                                 \
            request_reply_raw(rq, answer);                                                                   \
    }                                                                                                        \
    void api_##message##_on_broker(struct request *rq)                                                       \
    {                                                                                                        \
        if (REQUEST_DECODE(rq, message##_request) && request_has_room(rq, 2, rq->frame.len))                 \
            forward_bytes(request_broker(rq)->forwarder, rq, rq->frame, forwarded_cb, NULL);                 \
    }

// `fail` of an API whose response has one error code at its top.
#define CONTROLLER_API_FAIL(message)                                                                         \
    static void fail(struct controller_op *op, enum kafka_error error)                                       \
    {                                                                                                        \
        struct kp_##message##_response *out = op->out;                                                       \
        kp_##message##_response_init(out);                                                                   \
        out->error_code = (int16_t)error;                                                                    \
    }

// `decide` of an API whose decider takes nothing but the request.
#define CONTROLLER_API_DECIDE(message, decider)                                                              \
    static void decide(struct controller_op *op, struct controller *c, struct record_list *records)          \
    {                                                                                                        \
        struct kp_##message##_response *out = op->out;                                                       \
        kp_##message##_response_init(out);                                                                   \
        decider(c, op->in, out, records);                                                                    \
    }

// The same where the decider wants the version too.
#define CONTROLLER_API_DECIDE_VERSION(message, decider)                                                      \
    static void decide(struct controller_op *op, struct controller *c, struct record_list *records)          \
    {                                                                                                        \
        struct kp_##message##_response *out = op->out;                                                       \
        kp_##message##_response_init(out);                                                                   \
        decider(c, op->in, op->rq->version, out, records);                                                   \
    }

#endif
