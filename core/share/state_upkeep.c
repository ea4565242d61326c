// SPDX-License-Identifier: Apache-2.0
// Keeps the share coordinator's log short, and drops the state of deleted topics.
//
// Both are done by a pass over all entries. A pass that prunes takes a snapshot of each, after which the log
// before the pass is obsolete. It runs only when more than half of the log would go, so an idle shard writes
// nothing.
//
// The state of a deleted topic stays until the history has its start offset for an undo.
#include "core/config/resolve.h"
#include "core/controller/undo/positions.h"
#include "core/metadata/delta.h"
#include "core/share/state_table.h"

#define ENTRIES_PER_STEP 256
#define BYTES_PER_STEP (1U << 20) // of the scratch arena, which holds the snapshots' batches
#define STEP_PAUSE_MS 1           // lets requests in between
// A log with this many records more than it needs is pruned at once, which bounds the time of a failover.
#define SURPLUS_RECORDS_MAX 200000

// The history's events, which a step lists when it first needs them.
struct step_events {
    struct arena arena;
    const struct event *items;
    int32_t count; // -1: not listed yet
};

static bool is_awaited(struct shard *s, const struct share_key *key, struct step_events *events)
{
    if (events->count < 0)
        events->items = events_list(s->image, &events->arena, &events->count);
    for (int32_t i = 0; i < events->count; i++) {
        const struct event *e = &events->items[i];
        if (positions_may_be_in(s->image, e, key->topic_id) &&
            positions_await_share_groups(s->image, e, positions_shard_of(s->image, key->group)))
            return true;
    }
    return false;
}

static void visit(struct shard *s, struct share_entry *e, struct step_events *events)
{
    struct share_table *t = share_table_of(s);
    struct share_key key = share_entry__key(e);
    // Whoever wrote the entry knew its topic before this broker was elected, so a missing topic was deleted.
    bool is_deleted = !image_topic(s->image, key.topic_id);
    if (is_deleted && !is_awaited(s, &key, events)) {
        share_records__delete(s, e);
    } else {
        t->awaited += is_deleted;
        list_add_tail(&t->order, &e->link);
        if (t->pass.horizon != 0)
            share_records__snapshot(s, e);
    }
    journal_boundary(&s->journal);
}

static void continue_pass(struct shard *s, struct shard_timer *timer)
{
    struct share_table *t = share_table_of(s);
    struct step_events events = {.count = -1};
    arena_init(&events.arena);
    for (int i = 0; i < ENTRIES_PER_STEP && s->scratch.used < BYTES_PER_STEP && t->pass.left > 0; i++) {
        struct list_node *n = list_pop(&t->order);
        t->pass.left = n ? t->pass.left - 1 : 0;
        if (n)
            visit(s, LIST_ENTRY(n, struct share_entry, link), &events);
    }
    arena_fini(&events.arena);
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
    t->awaited = 0;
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

static bool changes_history(const struct image_delta *delta)
{
    log_offset id;
    for (int64_t i = 0; i < delta->configs_count; i++)
        if (event_of_resource(delta->configs[i].type, delta->configs[i].name, &id))
            return true;
    return false;
}

void share_upkeep__image_changed(struct shard *s, const struct image_delta *delta)
{
    const struct share_table *t = share_table_of(s);
    bool topic_deleted = delta->topics_count > 0 && !delta->topics[0].after;
    if ((topic_deleted && hmap_count(&t->entries) > 0) || (t->awaited > 0 && changes_history(delta)))
        start_pass(s);
}
