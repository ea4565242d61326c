// SPDX-License-Identifier: Apache-2.0
// Keeps the share coordinator's log short, and drops the state of deleted topics.
//
// Both are done by a pass over all entries. A pass that prunes takes a snapshot of each, after which the log
// before the pass is obsolete. It runs only when more than half of the log would go, so an idle shard writes
// nothing.
#include "core/config/resolve.h"
#include "core/metadata/delta.h"
#include "core/share/state_table.h"

#define ENTRIES_PER_STEP 256
#define BYTES_PER_STEP (1U << 20) // of the scratch arena, which holds the snapshots' batches
#define STEP_PAUSE_MS 1           // lets requests in between
// A log with this many records more than it needs is pruned at once, which bounds the time of a failover.
#define SURPLUS_RECORDS_MAX 200000

static void visit(struct shard *s, struct share_entry *e)
{
    struct share_table *t = share_table_of(s);
    struct share_key key = share_entry__key(e);
    // Whoever wrote the entry knew its topic before this broker was elected, so a missing topic was deleted.
    if (!image_topic(s->image, key.topic_id)) {
        share_records__delete(s, e);
    } else {
        list_add_tail(&t->order, &e->link);
        if (t->pass.horizon != 0)
            share_records__snapshot(s, e);
    }
    journal_boundary(&s->journal);
}

static void continue_pass(struct shard *s, struct shard_timer *timer)
{
    struct share_table *t = share_table_of(s);
    for (int i = 0; i < ENTRIES_PER_STEP && s->scratch.used < BYTES_PER_STEP && t->pass.left > 0; i++) {
        struct list_node *n = list_pop(&t->order);
        t->pass.left = n ? t->pass.left - 1 : 0;
        if (n)
            visit(s, LIST_ENTRY(n, struct share_entry, link));
    }
    if (t->pass.left > 0) {
        shard_timer_start(s, timer, STEP_PAUSE_MS, continue_pass);
        return;
    }
    if (t->pass.horizon != 0) {
        shard_drop_log(s, t->pass.horizon);
        t->log_records = (int64_t)(s->journal.position - t->pass.horizon);
        t->pass.horizon = 0;
    }
    share_upkeep__schedule(s);
}

// A pass that is under way goes on until it has seen every entry once more.
static void start_pass(struct shard *s)
{
    struct share_table *t = share_table_of(s);
    t->pass.left = hmap_count(&t->entries);
    if (!shard_timer_running(&t->pass.timer))
        shard_timer_start(s, &t->pass.timer, 0, continue_pass);
}

static void start_pruning(struct shard *s, struct shard_timer *timer)
{
    shard_timer_stop(s, timer);
    share_table_of(s)->pass.horizon = s->journal.position;
    start_pass(s);
}

void share_upkeep__schedule(struct shard *s)
{
    struct share_table *t = share_table_of(s);
    int64_t surplus = t->log_records - 2 * (int64_t)hmap_count(&t->entries);
    if (surplus <= 0 || t->pass.horizon != 0)
        return;
    if (surplus >= SURPLUS_RECORDS_MAX)
        start_pruning(s, &t->prune);
    else if (!shard_timer_running(&t->prune))
        shard_timer_start(s, &t->prune, t->prune_interval_ms, start_pruning);
}

void share_upkeep__activate(struct shard *s)
{
    struct share_table *t = share_table_of(s);
    struct config_chain chain = {.file = s->config};
    t->updates_per_snapshot = config_resolve_long(&chain, CONFIG_KIND_BROKER,
                                                  "share.coordinator.snapshot.update.records.per.snapshot");
    t->prune_interval_ms =
        config_resolve_long(&chain, CONFIG_KIND_BROKER, "share.coordinator.state.topic.prune.interval.ms");
    if (t->log_records > 0)
        start_pass(s);
}

void share_upkeep__image_changed(struct shard *s, const struct image_delta *delta)
{
    bool topic_deleted = delta->topics_count > 0 && !delta->topics[0].after;
    if (topic_deleted && hmap_count(&share_table_of(s)->entries) > 0)
        start_pass(s);
}
