// SPDX-License-Identifier: Apache-2.0
// The autopilot's sense of time, and the snapshot that a decision works on.
#include "core/base/mem.h"
#include "core/autopilot/autopilot.h"

#define STEP_MS_MAX 1000 // a longer gap is a pause of the controller, which counts against no broker

void autopilot_watch_clear(struct autopilot_watch *w)
{
    mem_free(w->brokers);
    *w = (struct autopilot_watch){0};
}

static struct broker_watch *watch_of(struct autopilot_watch *w, broker_id id)
{
    int32_t at = 0;
    while (at < w->brokers_count && w->brokers[at].id < id)
        at++;
    if (at < w->brokers_count && w->brokers[at].id == id)
        return &w->brokers[at];
    w->brokers = mem_realloc(w->brokers, ((size_t)w->brokers_count + 1) * sizeof *w->brokers);
    memmove(&w->brokers[at + 1], &w->brokers[at], (size_t)(w->brokers_count++ - at) * sizeof *w->brokers);
    w->brokers[at] = (struct broker_watch){.id = id,
                                           .epoch = -1,
                                           .since = w->clock_ms,
                                           .failed_since = w->clock_ms,
                                           .even_until = w->clock_ms,
                                           .displaced_since = w->clock_ms};
    return &w->brokers[at];
}

static void observe_broker(struct broker_watch *seen, const struct image *img, int64_t clock_ms)
{
    const struct image_broker *b = image_broker(img, seen->id);
    bool up = b && !b->fenced;
    uint64_t dirs = 0;
    for (int32_t i = 0; b && i < b->log_dirs_count; i++)
        dirs += uuid_hash(b->log_dirs[i]);
    if (up != seen->up || (up && b->epoch != seen->epoch))
        seen->since = clock_ms;
    if (!seen->has_failed || dirs != seen->dirs || seen->since == clock_ms)
        seen->failed_since = clock_ms;
    if (!image_broker_active(b) || image_set_count(img, IMAGE_SET_NOT_PREFERRED, seen->id) == 0 ||
        image_set_count(img, IMAGE_SET_ISR, seen->id) < image_set_count(img, IMAGE_SET_REPLICA, seen->id))
        seen->displaced_since = clock_ms;
    seen->up = up;
    seen->epoch = b ? b->epoch : -1;
    seen->dirs = dirs;
}

void autopilot_observe(struct autopilot_watch *w, const struct image *img, mono_us now)
{
    int64_t step = w->observed ? (int64_t)(now / 1000 - w->observed / 1000) : 0;
    w->clock_ms += step < STEP_MS_MAX ? step : STEP_MS_MAX;
    w->observed = now;
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        (void)watch_of(w, b->id);
    int32_t kept = 0;
    for (int32_t i = 0; i < w->brokers_count; i++) {
        observe_broker(&w->brokers[i], img, w->clock_ms);
        if (w->brokers[i].epoch >= 0 || image_set_count(img, IMAGE_SET_REPLICA, w->brokers[i].id) > 0)
            w->brokers[kept++] = w->brokers[i];
    }
    w->brokers_count = kept;
    struct plan plan = plan_read(img);
    if (memcmp(&plan, &w->plan, sizeof plan) != 0) {
        w->plan = plan;
        w->settled_offset = image_offset(img);
        w->settled_since = w->clock_ms;
    }
}

void autopilot_prepare(struct autopilot_decision *d, const struct controller *c,
                       const struct autopilot_watch *w, const struct autopilot_settings *settings)
{
    *d = (struct autopilot_decision){.opts = c->opts,
                                     .image = image_ref(c->image),
                                     .settings = *settings,
                                     .now = c->now,
                                     .watch = *w,
                                     .loads_count = w->brokers_count};
    arena_init(&d->arena);
    d->watch.brokers = arena_alloc(&d->arena, ((size_t)w->brokers_count + 1) * sizeof *w->brokers);
    d->loads = arena_alloc(&d->arena, ((size_t)w->brokers_count + 1) * sizeof(void *));
    for (int32_t i = 0; i < w->brokers_count; i++) {
        d->watch.brokers[i] = w->brokers[i];
        d->loads[i] = broker_load_ref(broker_load_of(c->sessions, image_broker(c->image, w->brokers[i].id)));
    }
}

static void release_loads(struct autopilot_decision *d)
{
    while (d->loads_count > 0)
        broker_load_unref(d->loads[--d->loads_count]);
}

void autopilot_learn(struct autopilot_watch *w, struct autopilot_decision *d)
{
    for (int32_t i = 0; i < d->watch.brokers_count; i++) {
        const struct broker_watch *from = &d->watch.brokers[i];
        struct broker_watch *to = watch_of(w, from->id);
        to->has_failed = from->has_failed;
        to->backlog = from->backlog;
        to->gained = from->gained;
        to->even_until = from->even_until;
        to->shunned_until = from->shunned_until;
    }
    w->unfinished = d->watch.unfinished;
    release_loads(d);
}

void autopilot_decision_fini(struct autopilot_decision *d)
{
    release_loads(d);
    image_unref(d->image);
    arena_fini(&d->arena);
}
