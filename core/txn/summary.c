// SPDX-License-Identifier: Apache-2.0
// Copies transactional ids into a DescribeBrokerStats response.
#include "core/txn/summary.h"

#include "core/base/strbuf.h"
#include "core/shard/printable.h"
#include "core/txn/state.h"

#define TOPICS_BYTES 200 // no further name is added to a list of this length

static int64_t age(time_ms since, time_ms now)
{
    return since < 0 ? -1 : now > since ? now - since : 0;
}

static void list_topics(const struct txn *t, struct arena *arena,
                        struct kp_describe_broker_stats_response_transaction *row)
{
    struct strbuf names = {0};
    int32_t named = 0;
    for (int32_t i = 0; i < t->partitions.count; i++) {
        row->partitions += t->partitions.topics[i].partition_ids_count;
        if (names.len < TOPICS_BYTES)
            strbuf_printf(&names, "%s" SLICE_FMT, named++ ? ", " : "",
                          SLICE_ARG(t->partitions.topics[i].topic));
    }
    if (named < t->partitions.count)
        strbuf_printf(&names, " and %d more", t->partitions.count - named);
    row->topics = arena_dup_slice(arena, strbuf_slice(&names));
    strbuf_fini(&names);
}

void txn_summarize(struct shard *s, time_ms now, struct txn_summary *summary)
{
    struct kp_describe_broker_stats_response *out = summary->out;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&txn_shard_of(s)->txns, &at));) {
        const struct txn *t = slot->value;
        bool is_open = t->state == TXN_ONGOING || txn_is_ending(t);
        if (summary->only_open && !is_open)
            continue;
        if (summary->listed[is_open] == TXN_SUMMARY_ROWS_MAX) {
            out->transactions_left_out++;
            continue;
        }
        summary->listed[is_open]++;
        if (!out->transactions)
            out->transactions =
                arena_alloc(summary->arena, 2 * TXN_SUMMARY_ROWS_MAX * sizeof *out->transactions);
        struct kp_describe_broker_stats_response_transaction *row =
            &out->transactions[out->transactions_count++];
        *row = (struct kp_describe_broker_stats_response_transaction){
            .name = printable(summary->arena, txn_id(t)),
            .state = slice_str(txn_state_name(t->state)),
            .producer_id = t->producer_id,
            .producer_epoch = t->epoch,
            .timeout_ms = t->timeout_ms,
            .open_ms = is_open ? age(t->started_at, now) : -1,
            .idle_ms = age(t->updated_at, now)};
        list_topics(t, summary->arena, row);
    }
}
