// SPDX-License-Identifier: Apache-2.0
// Copies the positions of share partitions into a DescribeBrokerStats response.
#include "core/share/state_summary.h"

#include "core/shard/printable.h"
#include "core/share/state_table.h"

#define FIRST_CAPACITY 16

typedef struct kp_describe_broker_stats_response_share_state state_row;

static state_row *add_row(struct share_state_summary *s)
{
    size_t used = (size_t)s->out->share_states_count;
    if (used == s->capacity) {
        s->capacity = used ? 2 * used : FIRST_CAPACITY;
        state_row *rows = arena_alloc(s->arena, s->capacity * sizeof *rows);
        if (used > 0)
            memcpy(rows, s->out->share_states, used * sizeof *rows);
        s->out->share_states = rows;
    }
    return &s->out->share_states[s->out->share_states_count++];
}

void share_state_summarize(struct shard *s, struct share_state_summary *summary)
{
    const struct hmap *entries = &share_table_of(s)->entries;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(entries, &at));) {
        const struct share_entry *e = slot->value;
        if (summary->out->share_states_count >= summary->limit) {
            summary->out->share_states_left_out++;
            continue;
        }
        struct share_key key = share_entry__key(e);
        *add_row(summary) = (state_row){.group = printable(summary->arena, key.group),
                                        .topic_id = key.topic_id,
                                        .partition_index = key.partition,
                                        .start_offset = e->state.start,
                                        .finished = e->state.complete > 0 ? e->state.complete : 0};
    }
}
