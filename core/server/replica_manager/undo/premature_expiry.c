// SPDX-License-Identifier: Apache-2.0
// The queue between the passes of retention and the task that reports to the history.
#include "core/server/replica_manager/undo/premature_expiry.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_removed.h"

#define WAITING_MAX 16384 // the passes go on while no controller answers

struct waiting_range {
    struct list_node link;
    struct uuid topic;
    partition_id index;
    struct removed_range range;
};

struct premature_expiries {
    struct mutex lock;   // guards the rest
    struct list waiting; // a pass adds the partitions of a topic in a row
    int32_t count;
};

struct premature_expiries *premature_expiries_create(void)
{
    struct premature_expiries *all = mem_zalloc(sizeof *all);
    mutex_init(&all->lock, LOCK_LEAF);
    list_init(&all->waiting);
    return all;
}

void premature_expiries_destroy(struct premature_expiries *all)
{
    for (struct list_node *n; (n = list_pop(&all->waiting)) != NULL;)
        mem_free(LIST_ENTRY(n, struct waiting_range, link));
    mutex_fini(&all->lock);
    mem_free(all);
}

// A lowered retention has an entry of its own, which keeps all that it deletes.
static log_offset limit_in(const struct removals *all, const struct partition *p, time_ms now,
                           int64_t undo_ms)
{
    const struct image_topic *t = all->image != NULL ? image_topic(all->image, p->topic_id) : NULL;
    if (t == NULL || !removal_is_possible(all->image, t) || removals_in_force(all) != NULL)
        return INT64_MAX;
    const struct event *joined = removals_to_join(all, EVENT_BY_RETENTION, now, undo_ms);
    log_offset limit = 0;
    for (const struct event *e = all->events; e < all->events + all->count; e++) {
        if (!slice_equal(e->by, EVENT_BY_RETENTION) || !removal_is_of_present_round(all->image, e))
            continue;
        struct removed_ranges ranges = removal_of_partition(all->image, e->id, p->index).ranges;
        // An open range must not take more once its entry is about to expire.
        if (removed_ranges_are_open(&ranges) &&
            (e != joined || replica_removed_range_end(p->env, e->id, p->index) >= 0))
            continue;
        limit = removed_ranges_end(&ranges) > limit ? removed_ranges_end(&ranges) : limit;
    }
    return limit;
}

log_offset premature_expiry_limit_locked(const struct partition *p, time_ms now)
{
    MUST_HOLD(&p->lock);
    int64_t undo_ms = replica_removed_undo_ms(p->env);
    if (undo_ms == 0 || p->env->ops == NULL || p->env->ops->report_history == NULL ||
        log_dir_is_full(plog_dir(p->log)))
        return INT64_MAX;
    struct removals all = replica_removals_of(p->env, p->topic_id);
    log_offset limit = limit_in(&all, p, now, undo_ms);
    replica_removals_fini(&all);
    return limit;
}

void premature_expiry_add_locked(struct premature_expiries *all, const struct partition *p, log_offset to)
{
    MUST_HOLD(&p->lock);
    struct waiting_range w = {.topic = p->topic_id, .index = p->index, .range = {p->state.log_start, to}};
    mutex_lock(&all->lock);
    if (all->count < WAITING_MAX) {
        list_add_tail(&all->waiting, &((struct waiting_range *)mem_dup(&w, sizeof w))->link);
        all->count++;
    }
    mutex_unlock(&all->lock);
    replica_removed_wake(p->env);
}

bool premature_expiry_take(struct premature_expiries *all, struct kp_report_history_request *out,
                           struct arena *arena)
{
    mutex_lock(&all->lock);
    int32_t room = all->count < REMOVAL_DETAILS_MAX ? all->count : REMOVAL_DETAILS_MAX;
    *out = (struct kp_report_history_request){
        .id = -1,
        .type = slice_str(event_type_name(EVENT_RECORDS_REMOVED)),
        .subject = SLICE_LIT(""),
        .principal = EVENT_BY_RETENTION,
        .details = room > 0 ? arena_zalloc(arena, (size_t)room * sizeof *out->details) : NULL};
    while (out->details_count < room) {
        struct waiting_range *w = LIST_ENTRY(list_first(&all->waiting), struct waiting_range, link);
        if (out->details_count > 0 && !uuid_equal(w->topic, out->topic_id))
            break;
        out->topic_id = w->topic;
        out->details[out->details_count].key = SLICE_LIT(REMOVAL_TRIM);
        out->details[out->details_count++].value = slice_str(
            arena_printf(arena, "%d %lld %lld", w->index, (long long)w->range.from, (long long)w->range.to));
        list_remove(&w->link);
        all->count--;
        mem_free(w);
    }
    mutex_unlock(&all->lock);
    return out->details_count > 0;
}
