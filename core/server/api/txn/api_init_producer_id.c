// SPDX-License-Identifier: Apache-2.0
// InitProducerId: an id for an idempotent producer, from the block that the controller gave us (KIP-730).
//
// With a transactional id, its coordinator gives the id and epoch and fences the previous producer.
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/init_producer_id_request.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/server/api/txn/txn_api.h"

#define FENCED_FROM 4
#define NO_PRODUCER (-1) // id and epoch of a producer that has none yet

static void reply(struct request *rq, int16_t error, int64_t producer_id, int16_t epoch)
{
    struct kp_init_producer_id_response out;
    kp_init_producer_id_response_init(&out);
    out.throttle_time_ms = rq->throttle_ms;
    out.error_code = error;
    out.producer_id = producer_id;
    out.producer_epoch = epoch;
    REQUEST_REPLY(rq, init_producer_id_response, &out);
}

static void got_id(void *rq, int16_t error, int64_t producer_id)
{
    reply(rq, error, error == KE_NONE ? producer_id : -1, error == KE_NONE ? 0 : -1);
}

struct init {
    struct txn_producer producer;
    int32_t timeout_ms;
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct init *init = state;
    return txn_init_producer(s, call, &init->producer, init->timeout_ms);
}

static void reply_transactional(struct request *rq, const struct coordinator_item *items)
{
    const struct init *init = rq->state;
    if (items->error == KE_NONE) {
        reply(rq, KE_NONE, init->producer.id, init->producer.epoch);
    } else {
        reply(rq, txn_api_error(rq, items->error, FENCED_FROM), -1, -1);
    }
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply_transactional};

static int16_t check(struct request *rq, const struct kp_init_producer_id_request *in)
{
    if (slice_is_null(in->transactional_id)) {
        if (!authorize_any(rq->ctx, ACL_IDEMPOTENT_WRITE, ACL_WRITE, ACL_TOPIC)) {
            return KE_CLUSTER_AUTHORIZATION_FAILED;
        }
    } else if (!authorize(rq->ctx, ACL_WRITE, ACL_TRANSACTIONAL_ID, in->transactional_id)) {
        return KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    }
    bool half_an_id = (in->producer_id == NO_PRODUCER) != (in->producer_epoch == NO_PRODUCER);
    return half_an_id ? KE_INVALID_REQUEST : KE_NONE;
}

void api_init_producer_id(struct request *rq)
{
    struct kp_init_producer_id_request *in = REQUEST_DECODE(rq, init_producer_id_request);
    if (in == NULL) {
        return;
    }
    struct broker *b = request_broker(rq);
    int16_t error = check(rq, in);
    if (error != KE_NONE) {
        reply(rq, error, -1, -1);
    } else if (!slice_is_null(in->transactional_id)) {
        struct init init = {{in->transactional_id, in->producer_id, in->producer_epoch, false},
                            in->transaction_timeout_ms};
        rq->state = arena_dup(&rq->arena, &init, sizeof init);
        txn_api_submit(rq, &op, txn_api_item(rq, in->transactional_id));
    } else if (b->env.ops == NULL || b->env.ops->next_producer_id == NULL) {
        reply(rq, KE_COORDINATOR_NOT_AVAILABLE, -1, -1);
    } else {
        // An idempotent producer that gives its old id gets a new one: there is nothing to resume.
        b->env.ops->next_producer_id(b, rq->loop->loop, rq, got_id);
    }
}
