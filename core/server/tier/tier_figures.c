// SPDX-License-Identifier: Apache-2.0
// Reads the figures of tiered storage from the image and the tasks.
#include "core/server/tier/tier_figures.h"

#include <stdio.h>

#include "core/server/tier/tier_priv.h"

static void set_backlog(const struct plog_backlog *backlog, time_ms now, struct tier_figures *out)
{
    out->pending_bytes = backlog->bytes;
    out->pending_segments = backlog->segments;
    out->lag_ms = backlog->due_since < now ? now - backlog->due_since : 0;
}

static void add_leader_figures(struct tier *t, const struct partition *p, struct tier_figures *out)
{
    struct tier_key key = {p->topic_id, p->index, 0};
    time_ms now = node_wall(t->broker->node);
    mutex_lock(&t->lock);
    const struct tier_task *task = hmap_get(&t->tasks, slice_of(&key, sizeof key));
    if (task) {
        const char *error = task->work.error ? task->work.error : task->cleanup.error;
        set_backlog(&task->backlog, now, out);
        (void)snprintf(out->error, sizeof out->error, "%s", error ? error : "");
        out->missing_segments = task->loss.segments;
        if (!error && task->loss.segments > 0)
            (void)snprintf(
                out->error, sizeof out->error,
                "the store has lost %lld of the segments between offsets %lld and %lld. Put them back. "
                "Trimming the topic would delete the intact records before them too",
                (long long)task->loss.segments, (long long)task->loss.base, (long long)task->loss.end - 1);
    }
    mutex_unlock(&t->lock);
}

// Without a store there is no task that measures it.
static void add_backlog(struct broker *b, struct partition *p, log_offset remote_end,
                        struct tier_figures *out)
{
    time_ms now = node_wall(b->node);
    struct plog_backlog backlog = {.due_since = PLOG_NOT_DUE};
    mutex_lock(&p->lock);
    if (p->log != NULL && !p->deleted && p->rules->tier.enabled && !p->rules->tier.frozen)
        backlog = plog_backlog_of(p->log, remote_end, (struct plog_copy_lag){0, 0}, now);
    mutex_unlock(&p->lock);
    set_backlog(&backlog, now, out);
}

void tier_figures_of(struct broker *b, struct partition *p, struct tier_figures *out)
{
    *out = (struct tier_figures){.remote_start = -1, .remote_end = -1};
    mutex_lock(&p->lock);
    struct tier_config config = p->rules->tier;
    bool leads = p->state.role == REPLICA_LEADER;
    mutex_unlock(&p->lock);
    struct remote_head head;
    const struct image *image = broker_image(b);
    (void)tier_head_of(image, p->topic_id, p->index, &head);
    image_unref(image);
    if (!config.enabled && remote_head_is_off(&head))
        return;
    out->status = !b->store ? TIER_NO_STORE : config.enabled && !config.frozen ? TIER_ON : TIER_FROZEN;
    if (head.objects > 0) {
        out->remote_start = head.start;
        out->remote_end = head.end;
        out->remote_bytes = head.bytes;
        out->remote_objects = head.objects;
    }
    if (leads && b->tier)
        add_leader_figures(b->tier, p, out);
    else if (leads)
        add_backlog(b, p, head.end, out);
}

bool tier_removal_error_of(struct broker *b, struct errmsg *error, int64_t *age_ms)
{
    struct tier *t = b->tier;
    const struct tier_retry *newest = NULL;
    size_t at = 0;
    if (!t)
        return false;
    mutex_lock(&t->lock);
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->tasks, &at)) != NULL;) {
        const struct tier_task *task = slot->value;
        if (task->key.deletion && task->work.error && (!newest || task->work.error_at > newest->error_at))
            newest = &task->work;
    }
    if (newest) {
        (void)err_set(error, 0, "deleted remote records stay in the store: %s", newest->error);
        *age_ms = (int64_t)((tier_now(t) - newest->error_at) / 1000);
    }
    mutex_unlock(&t->lock);
    return newest != NULL;
}

void tier_counters_of(struct broker *b, struct tier_counters *out)
{
    struct tier *t = b->tier;
    *out = (struct tier_counters){0};
    if (t)
        *out = (struct tier_counters){.copied_bytes = atomic_load(&t->copied_bytes),
                                      .copied_segments = atomic_load(&t->copied_segments),
                                      .copy_errors = atomic_load(&t->copy_errors),
                                      .deleted_objects = atomic_load(&t->deleted_objects),
                                      .orphans = atomic_load(&t->orphans),
                                      .delete_errors = atomic_load(&t->delete_errors),
                                      .delete_backlog = (uint64_t)atomic_load(&t->delete_backlog)};
}
