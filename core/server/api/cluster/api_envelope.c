// SPDX-License-Identifier: Apache-2.0
// Envelope (58): a broker forwards a client's request with who sent it and from where (KIP-590).
//
// The embedded request is handled as if it had come on this listener from that client; its answer, header
// included, is the Envelope's. An embedded request that found no active controller makes the Envelope answer
// NOT_CONTROLLER without data, and the broker sends it to the right one.
#include "core/server/api/controller_api.h"

#include "core/base/bytes.h"
#include "core/protocol/gen/envelope_request.h"
#include "core/protocol/gen/envelope_response.h"
#include "core/base/address.h"
#include "core/security/principal.h"
#include "core/server/request/limits.h"

static void answer(struct request *rq, struct slice data, enum kafka_error error)
{
    struct kp_envelope_response out;
    kp_envelope_response_init(&out);
    out.response_data = data;
    out.error_code = (int16_t)error;
    REQUEST_REPLY(rq, envelope_response, &out);
}

static void embedded_done(struct request *rq, void *data)
{
    struct request *outer = data;
    if (rq->refused || rq->reply.len == 0) {
        answer(outer, SLICE_NULL, rq->refused ? KE_NOT_CONTROLLER : KE_UNKNOWN_SERVER_ERROR);
        return;
    }
    if (rq->reply.len + FORWARD_FRAME_BYTES > FORWARDED_ANSWER_BYTES_MAX) {
        answer(outer, SLICE_NULL, KE_MESSAGE_TOO_LARGE); // the broker would give up the line, and ask again
        return;
    }
    uint8_t *bytes = arena_alloc(&outer->arena, rq->reply.len);
    if (rope_flatten(&rq->reply, bytes) != 0)
        answer(outer, SLICE_NULL, KE_UNKNOWN_SERVER_ERROR);
    else
        answer(outer, slice_of(bytes, rq->reply.len), KE_NONE);
}

static bool read_address(struct request *rq, struct slice bytes, struct request_context *ctx)
{
    char *text = arena_alloc(&rq->arena, ADDRESS_TEXT_BYTES);
    if (!address_print(bytes, text))
        return false;
    ctx->client_host = slice_str(text);
    return true;
}

void api_envelope(struct request *rq)
{
    struct kp_envelope_request *in = REQUEST_DECODE(rq, envelope_request);
    if (!in)
        return;
    struct request_context ctx = *rq->ctx;
    ctx.forwarded = true;
    ctx.forwarder = rq->ctx->principal_name;
    ctx.standing = STANDING_CLIENT;
    if (principal_deserialize(in->request_principal, &rq->arena, &ctx, NULL) != 0) {
        answer(rq, SLICE_NULL, KE_PRINCIPAL_DESERIALIZATION_FAILURE);
        return;
    }
    const struct kp_api_info *inner =
        in->request_data.len >= 2 ? kp_api_find((int16_t)bytes_load_be16(in->request_data.data)) : NULL;
    if (!read_address(rq, in->client_host_address, &ctx) || !inner || !inner->forwarded) {
        answer(rq, SLICE_NULL, KE_INVALID_REQUEST); // nothing but what brokers forward
        return;
    }
    int err = request_embedded(rq->loop, rq->listener, &ctx, in->request_data, embedded_done, rq);
    if (err != 0)
        answer(rq, SLICE_NULL, err == ERR_UNSUPPORTED ? KE_UNSUPPORTED_VERSION : KE_INVALID_REQUEST);
}
