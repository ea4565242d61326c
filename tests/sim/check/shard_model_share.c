// SPDX-License-Identifier: Apache-2.0
// The stored state and the invariants of share partitions in the share coordinator.
#include "core/share/state_table.h"
#include "tests/sim/check/shard_model.h"

static void describe(struct shard *s, struct shard *live, struct strbuf *out)
{
    LIST_FOR_EACH(it, &share_table_of(s)->order)
    {
        const struct share_entry *e = LIST_ENTRY(it, struct share_entry, link);
        const struct share_state *state = &e->state;
        struct share_key key = share_entry__key(e);
        char topic[UUID_TEXT_BYTES];
        uuid_format(key.topic_id, topic);
        shard_model_add_text(out, "group", key.group);
        strbuf_printf(out, " %s-%d epochs=%d/%d/%d updates=%d changed=%lld start=%lld complete=%d", topic,
                      key.partition, state->state_epoch, state->leader_epoch, e->snapshot_epoch, e->updates,
                      (long long)e->changed, (long long)state->start, state->complete);
        strbuf_printf(out, " copied-start=%lld", (long long)e->copied_start);
        for (const struct share_batch *b = state->batches; b && b < state->batches + state->batches_count;
             b++)
            strbuf_printf(out, " %lld-%lld:%d/%d", (long long)b->first, (long long)b->last, b->state,
                          b->count);
        strbuf_add_char(out, '\n');
    }
}

static bool has_tidy_batches(const struct share_state *state)
{
    log_offset next = state->start;
    for (int32_t i = 0; i < state->batches_count; i++) {
        if (!share_batch_is_range(&state->batches[i]) || state->batches[i].first < next)
            return false;
        next = state->batches[i].last + 1;
    }
    return true;
}

static const char *broken_invariant(struct shard *live, struct shard *replayed)
{
    struct share_table *t = share_table_of(live);
    int64_t bytes = 0;
    int64_t entries = 0;
    LIST_FOR_EACH(it, &t->order)
    {
        const struct share_entry *e = LIST_ENTRY(it, struct share_entry, link);
        if (!has_tidy_batches(&e->state))
            return "state batches overlap or lie below the start offset";
        bytes += share_entry__bytes(share_entry__key(e).group.len, e->state.batches_count);
        entries++;
    }
    if (entries != (int64_t)hmap_count(&t->entries))
        return "a pass would miss a share partition";
    if (bytes != live->bytes)
        return "the memory of share partitions is miscounted";
    if (t->log_records > 2 * entries && shard_next_due(live) == INT64_MAX)
        return "a long log will never be pruned";
    return NULL;
}

const struct shard_model share_model = {&share_shard_type, describe, broken_invariant};
