// SPDX-License-Identifier: Apache-2.0
// Forwarding: an admin request of a client travels to the active controller in an Envelope, with who sent it
// and from where.
//
// The broker loop owns the line; the client's loop hands the request over and gets it posted back with the
// answer. That holds a response header with the client's own correlation id, so that it leaves as it came.
#ifndef KRAFT_SERVER_FORWARD_H
#define KRAFT_SERVER_FORWARD_H

#include "core/server/request/request.h"

struct controller_channel;
struct forwarder;
struct image_applier;
struct node_loop;

// `request_bytes_max`: what the controllers take, as socket.request.max.bytes here.
struct forwarder *forwarder_create(struct node_loop *loop, struct controller_channel *ch,
                                   struct image_applier *applier, uint32_t timeout_ms,
                                   uint32_t request_bytes_max);
void forwarder_free(struct forwarder *fw); // after its channel was closed and what was queued has come back

// A request travels unchanged, so an older controller refuses a version that only the broker has. The client
// would then send that version again until its timeout. A broker therefore advertises a forwarded API only up
// to the version of the active controller, as Kafka's brokers do.
//
// The first function runs on the broker loop when `found` has reached that controller. The second runs on any
// thread; `fw` may be NULL.
void forwarder_learn_versions(struct forwarder *fw, const struct controller_channel *found);
int16_t forwarder_advertised_version(const struct forwarder *fw, const struct kp_api_info *api);

// `on_broker` of every API that is forwarded: the request goes as it came.
void forward_handler(struct request *rq);
void forward_decoded(struct request *rq);                     // the same after REQUEST_DECODE
void forward_changed(struct request *rq, struct slice frame); // the same with other bytes, which are copied

// Sends a request of this node's making (header and body, copied), on behalf of `rq`'s client. `done` is
// called once, on the request's loop, with the answer (header and body, valid during the call), or with a
// Kafka error and nothing. MESSAGE_TOO_LARGE: no controller would take it.
void forward_bytes(struct forwarder *fw, struct request *rq, struct slice bytes,
                   void (*done)(struct request *rq, int16_t error, struct slice answer, void *data),
                   void *data);

// A request that the broker sends under its own principal, because `rq`'s client need not have the right.
struct own_request {
    int16_t api, version;
    bool (*not_controller)(struct slice body); // whether a response says NOT_CONTROLLER
};
// Like forward_bytes, but the request and the answer are bodies without a header. `done` is called on `loop`,
// with `rq`, which may be NULL.
void forward_as_broker(struct forwarder *fw, struct node_loop *loop, struct request *rq,
                       const struct own_request *type, struct slice body,
                       void (*done)(struct request *rq, int16_t error, struct slice answer, void *data),
                       void *data);

#endif
