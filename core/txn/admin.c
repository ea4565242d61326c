// SPDX-License-Identifier: Apache-2.0
// Listing and describing transactions.
#include "core/security/authorize.h"
#include "core/txn/state.h"

const char *txn_state_name(enum txn_state state)
{
    static const char *const names[TXN_STATES] = {"Empty",        "Ongoing",          "PrepareCommit",
                                                  "PrepareAbort", "CompleteCommit",   "CompleteAbort",
                                                  "Dead",         "PrepareEpochFence"};
    return names[state];
}

static bool passes(const struct shard *s, const struct txn *t, const struct txn_filter *filter)
{
    if (hmap_count(filter->producers) > 0 && !hmap_get_u64(filter->producers, (uint64_t)t->producer_id))
        return false;
    if (filter->older_than_ms >= 0 && t->started_at >= s->wall - filter->older_than_ms)
        return false;
    return (filter->states & (1U << t->state)) != 0;
}

void txn_list(struct shard *s, struct shard_call *call, const struct txn_filter *filter,
              struct kp_list_transactions_response *out)
{
    const struct hmap *txns = &txn_shard_of(s)->txns;
    authorize_note_listing(call->ctx, ACL_NO_ALTERNATIVE, ACL_TRANSACTIONAL_ID);
    out->transaction_states = arena_alloc(call->arena, hmap_count(txns) * sizeof *out->transaction_states);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(txns, &at));) {
        const struct txn *t = slot->value;
        if (!passes(s, t, filter) ||
            !authorize_quiet(call->ctx, ACL_DESCRIBE, ACL_TRANSACTIONAL_ID, txn_id(t)))
            continue;
        out->transaction_states[out->transaction_states_count++] =
            (struct kp_list_transactions_response_transaction_state){
                .transactional_id = arena_dup_slice(call->arena, txn_id(t)),
                .producer_id = t->producer_id,
                .transaction_state = slice_str(txn_state_name(t->state)),
            };
    }
}

int16_t txn_describe(struct shard *s, struct shard_call *call, struct slice transactional_id,
                     struct kp_describe_transactions_response_transaction_state *out)
{
    const struct txn *t = txn_find(s, call, transactional_id);
    if (!t)
        return KE_TRANSACTIONAL_ID_NOT_FOUND;
    *out = (struct kp_describe_transactions_response_transaction_state){
        .transactional_id = transactional_id,
        .transaction_state = slice_str(txn_state_name(t->state)),
        .transaction_timeout_ms = t->timeout_ms,
        .transaction_start_time_ms = t->started_at,
        .producer_id = t->producer_id,
        .producer_epoch = t->epoch,
        .topics = arena_alloc(call->arena, (size_t)t->partitions.count * sizeof *out->topics),
    };
    for (int32_t i = 0; i < t->partitions.count; i++) {
        const txn_topic *topic = &t->partitions.topics[i];
        if (!authorize_quiet(call->ctx, ACL_DESCRIBE, ACL_TOPIC, topic->topic))
            continue;
        size_t bytes = (size_t)topic->partition_ids_count * sizeof *topic->partition_ids;
        out->topics[out->topics_count++] = (struct kp_describe_transactions_response_topic_data){
            .topic = arena_dup_slice(call->arena, topic->topic),
            .partitions = arena_dup(call->arena, topic->partition_ids, bytes),
            .partitions_count = topic->partition_ids_count,
        };
    }
    return KE_NONE;
}
