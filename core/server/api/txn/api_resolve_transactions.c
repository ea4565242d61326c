// SPDX-License-Identifier: Apache-2.0
// ResolveTransactions (Kraft only): tells a leader what has become of the transactions in its logs.
#include "core/protocol/gen/resolve_transactions_response.h"
#include "core/server/api/txn/txn_api.h"
#include "core/txn/resolve.h"

typedef struct kp_resolve_transactions_response_result result;

struct resolving {
    const struct kp_resolve_transactions_request *in;
    struct kp_resolve_transactions_response out;
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct resolving *r = state;
    txn_resolve(s, call, r->in, r->out.results[item].verdicts);
    return KE_NONE;
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct resolving *r = rq->state;
    for (int32_t i = 0; i < r->out.results_count; i++) {
        r->out.results[i].error_code = items[i].error;
        r->out.results[i].verdicts_count = items[i].error == KE_NONE ? r->in->transactions_count : 0;
    }
    REQUEST_REPLY(rq, resolve_transactions_response, &r->out);
}

static const struct coordinator_op op = {.skips_loading = true, .run = run, .reply = reply};

void api_resolve_transactions(struct request *rq)
{
    const struct kp_resolve_transactions_request *in = REQUEST_DECODE(rq, resolve_transactions_request);
    if (!in)
        return;
    size_t count = (size_t)in->coordinators_count, verdicts = (size_t)in->transactions_count;
    if (!request_has_room(rq, count, sizeof(result) + sizeof(struct coordinator_item) + verdicts))
        return;
    struct coordinator *transactions = request_broker(rq)->transactions;
    struct coordinator_item *items = arena_zalloc(&rq->arena, count * sizeof *items);
    struct resolving r = {in,
                          {.results = arena_zalloc(&rq->arena, count * sizeof(result)),
                           .results_count = in->coordinators_count}};
    for (size_t i = 0; i < count; i++) {
        partition_id index = in->coordinators[i];
        bool exists = index >= 0 && index < coordinator_partitions(transactions, rq);
        items[i] =
            (struct coordinator_item){.partition = index, .error = exists ? KE_NONE : KE_NOT_COORDINATOR};
        r.out.results[i] = (result){.coordinator = index, .verdicts = arena_zalloc(&rq->arena, verdicts)};
    }
    rq->state = arena_dup(&rq->arena, &r, sizeof r);
    coordinator_submit(transactions, rq, &op, items, in->coordinators_count);
}
