// SPDX-License-Identifier: Apache-2.0
// Collects the figures of a broker's share partitions and sessions.
#include "core/server/share/share_figures.h"

#include "core/server/share/share_partition_priv.h"
#include "core/server/share/share_session.h"

// Holder -> the member id as a slice in the arena.
static void list_members(struct share_leader *leader, struct hmap *members, struct arena *arena)
{
    for (struct share_session_stripe *stripe = leader->stripes;
         stripe < leader->stripes + SHARE_SESSION_STRIPES; stripe++) {
        size_t at = 0;
        mutex_lock(&stripe->lock);
        for (const struct hmap_slot *slot; (slot = hmap_next(&stripe->sessions, &at));) {
            const struct share_session *s = slot->value;
            struct slice member = arena_dup_slice(arena, s->member);
            (void)hmap_put_u64(members, s->holder, arena_dup(arena, &member, sizeof member));
        }
        mutex_unlock(&stripe->lock);
    }
}

static void describe(struct share_partition *sp, const struct hmap *members, mono_us now, struct arena *arena,
                     struct share_partition_figures *out)
{
    const struct window *w = &sp->window;
    struct window_summary summary = window_summarize(w);
    int64_t lag = sp->high_watermark - w->start - summary.finished;
    *out = (struct share_partition_figures){
        .group = arena_dup_slice(arena, sp->key.group),
        .topic_id = sp->key.topic_id,
        .partition = sp->key.partition,
        .start_offset = w->start,
        .lag = lag > 0 ? lag : 0,
        .read_per_hour = progress_gauge_read(&sp->read, w->start + summary.finished, now),
        .window = w->end - w->start,
        .window_max = sp->rules.locks_max,
        .acquired = summary.acquired,
        .archiving = summary.archiving,
        .dead_letter_error = sp->letter_error,
        .oldest_offset = -1,
        .oldest_member = SLICE_LIT(""),
        .stuck_offset = -1,
        .counters = w->counters};
    if (summary.stuck && sp->rules.delivery_limit == 0) {
        out->stuck_offset = summary.stuck->first;
        out->stuck_delivery_count = summary.stuck->count;
    }
    if (!summary.oldest)
        return;
    const struct slice *member = hmap_get_u64(members, summary.oldest->holder);
    out->oldest_offset = summary.oldest->first;
    out->oldest_member = member ? *member : SLICE_LIT("");
    out->oldest_delivery_count = summary.oldest->count;
    out->oldest_lock_left_ms =
        summary.oldest->deadline > now ? (int64_t)(summary.oldest->deadline - now) / 1000 : 0;
}

// Waiters keep the share partitions alive. The counters of each are either in the table or in `unloaded`.
static struct fetch_waiter *take_waiters(struct share_leader *leader, struct arena *arena, size_t *count,
                                         struct share_counters *unloaded)
{
    size_t at = 0;
    mutex_lock(&leader->lock);
    struct fetch_waiter *waiters =
        arena_zalloc(arena, (hmap_count(&leader->partitions) + 1) * sizeof *waiters);
    for (const struct hmap_slot *slot; (slot = hmap_next(&leader->partitions, &at));) {
        struct share_partition *sp = slot->value;
        atomic_fetch_add(&sp->waiters, 1);
        waiters[(*count)++].partition = sp;
    }
    *unloaded = leader->unloaded;
    mutex_unlock(&leader->lock);
    return waiters;
}

struct share_figures share_figures_collect(struct broker *b, struct arena *arena)
{
    struct share_leader *leader = b->share_leader;
    struct share_figures out = {.sessions = atomic_load(&leader->sessions_count)};
    struct hmap members;
    size_t count = 0;
    hmap_init(&members, HMAP_U64);
    list_members(leader, &members, arena);
    struct fetch_waiter *waiters = take_waiters(leader, arena, &count, &out.counters);
    out.partitions = arena_alloc(arena, (count + 1) * sizeof *out.partitions);
    for (size_t i = 0; i < count; i++) {
        struct share_partition *sp = waiters[i].partition;
        struct wake_list wl = {.count = 0};
        mutex_lock(&sp->lock);
        share_partition__look(sp, false, &wl);
        if (!sp->retired && share_partition__is_ready(sp))
            describe(sp, &members, node_clock(b->node), arena, &out.partitions[out.partitions_count++]);
        share_counters_add(&out.counters, &sp->window.counters);
        share_partition__unlock(sp, &wl);
        share_partition_detach(&waiters[i]);
    }
    hmap_fini(&members);
    return out;
}
