// SPDX-License-Identifier: Apache-2.0
// DescribeTransactions: the state, producer and partitions of transactional ids.
#include "core/protocol/gen/describe_transactions_request.h"
#include "core/protocol/gen/describe_transactions_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/api/txn/txn_api.h"

typedef struct kp_describe_transactions_response_transaction_state description;

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    description *d = &((struct kp_describe_transactions_response *)state)->transaction_states[item];
    return txn_describe(s, call, d->transactional_id, d);
}

static int16_t run_confirmed(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    txn_confirm(s, call);
    return run(s, call, state, item);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct kp_describe_transactions_response *out = rq->state;
    for (int32_t i = 0; i < out->transaction_states_count; i++) {
        description *d = &out->transaction_states[i];
        if (items[i].error != KE_NONE)
            *d = (description){.error_code = items[i].error, .transactional_id = d->transactional_id};
    }
    out->throttle_time_ms = rq->throttle_ms;
    REQUEST_REPLY(rq, describe_transactions_response, out);
}

static const struct coordinator_op op = {.run = run, .reply = reply};
static const struct coordinator_op confirmed_op = {.run = run_confirmed, .reply = reply};

void api_describe_transactions(struct request *rq)
{
    const struct kp_describe_transactions_request *in = REQUEST_DECODE(rq, describe_transactions_request);
    size_t count = in ? (size_t)in->transactional_ids_count : 0;
    if (!in || !request_has_room(rq, count, sizeof(description) + sizeof(struct coordinator_item)))
        return;
    struct coordinator_item *items = arena_alloc(&rq->arena, count * sizeof *items);
    struct kp_describe_transactions_response *out = arena_zalloc(&rq->arena, sizeof *out);
    out->transaction_states = arena_zalloc(&rq->arena, count * sizeof(description));
    out->transaction_states_count = in->transactional_ids_count;
    for (size_t i = 0; i < count; i++) {
        out->transaction_states[i].transactional_id = in->transactional_ids[i];
        items[i] = txn_api_client_item(rq, in->transactional_ids[i], ACL_DESCRIBE);
    }
    rq->state = out;
    bool confirm = count == 1 && kp_tag_has(&in->unknown_tags, KP_TAG_CONFIRM);
    coordinator_submit(request_broker(rq)->transactions, rq, confirm ? &confirmed_op : &op, items,
                       in->transactional_ids_count);
}
