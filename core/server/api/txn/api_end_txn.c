// SPDX-License-Identifier: Apache-2.0
// EndTxn: commits or aborts a transaction. It is answered once the decision is replicated.
#include "core/protocol/gen/end_txn_request.h"
#include "core/protocol/gen/end_txn_response.h"
#include "core/server/api/txn/txn_api.h"

#define FENCED_FROM 2
#define EPOCH_BUMP_FROM 5

struct ending {
    struct txn_producer producer;
    bool commit;
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct ending *e = state;
    return txn_end(s, call, &e->producer, e->commit);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    const struct ending *e = rq->state;
    struct kp_end_txn_response out = {
        .throttle_time_ms = rq->throttle_ms,
        .error_code = txn_api_error(rq, items->error, FENCED_FROM),
        .producer_id = items->error == KE_NONE ? e->producer.id : -1,
        .producer_epoch = (int16_t)(items->error == KE_NONE ? e->producer.epoch : -1),
    };
    REQUEST_REPLY(rq, end_txn_response, &out);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_end_txn(struct request *rq)
{
    const struct kp_end_txn_request *in = REQUEST_DECODE(rq, end_txn_request);
    if (!in)
        return;
    struct ending e = {
        {in->transactional_id, in->producer_id, in->producer_epoch, rq->version >= EPOCH_BUMP_FROM},
        in->committed};
    rq->state = arena_dup(&rq->arena, &e, sizeof e);
    txn_api_submit(rq, &op, txn_api_client_item(rq, in->transactional_id, ACL_WRITE));
}
