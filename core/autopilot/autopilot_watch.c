// SPDX-License-Identifier: Apache-2.0
// The autopilot's sense of time, and the snapshot that a decision works on.
#include "core/autopilot/autopilot_model.h"
#include "core/base/mem.h"

void autopilot_watch_clear(struct autopilot_watch *w)
{
    mem_free(w->brokers);
    mem_free(w->copies);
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
                                           .even_until = w->clock_ms,
                                           .displaced_since = w->clock_ms};
    return &w->brokers[at];
}

static void observe_broker(struct autopilot_watch *w, struct broker_watch *seen, const struct image *img,
                           int64_t dead_after_ms)
{
    int64_t clock_ms = w->clock_ms;
    const struct image_broker *b = image_broker(img, seen->id);
    bool up = b && !b->fenced;
    uint64_t dirs = 0;
    for (int32_t i = 0; b && i < b->log_dirs_count; i++)
        dirs += uuid_hash(b->log_dirs[i]);
    bool changed = up != seen->up || (up && b->epoch != seen->epoch);
    if (changed)
        seen->since = clock_ms;
    if (up && !seen->up && seen->missed_ms > 0)
        autopilot__excuse_companions(w, seen->missed_ms, dead_after_ms);
    if (changed || (up && (!seen->has_failed || dirs != seen->dirs)))
        seen->missed_ms = seen->excused_ms = 0;
    if (!image_broker_active(b) || image_set_count(img, IMAGE_SET_NOT_PREFERRED, seen->id) == 0 ||
        image_set_count(img, IMAGE_SET_ISR, seen->id) < image_set_count(img, IMAGE_SET_REPLICA, seen->id))
        seen->displaced_since = clock_ms;
    seen->up = up;
    seen->epoch = b ? b->epoch : -1;
    seen->dirs = dirs;
}

// The time since the last observation belongs to the state that was seen then.
static void advance_clock(struct autopilot_watch *w, int64_t step)
{
    w->clock_ms += step;
    for (struct broker_watch *b = w->brokers; b < w->brokers + w->brokers_count; b++) {
        b->missed_ms += step;
        b->excused_ms += w->held ? step : 0;
    }
}

// An unregistered broker may be among the noted ones.
static void watch_noted(struct autopilot_watch *w, const struct image *img)
{
    const struct image_config *notes = private_state_section(img, PRIVATE_ABSENT);
    for (int32_t i = 0; i < notes->entries_count; i++) {
        struct slice key = notes->entries[i].key;
        int64_t id = private_state_take_number(&key);
        if (id >= 0 && id <= INT32_MAX)
            (void)watch_of(w, (broker_id)id);
    }
}

static void observe_plan(struct autopilot_watch *w, const struct image *img, int64_t interval_ms)
{
    struct plan plan = plan_read(img);
    if (memcmp(&plan, &w->plan, sizeof plan) != 0) {
        w->plan = plan;
        w->settled_offset = image_offset(img);
        w->settled_since = w->clock_ms;
    }
    log_offset yielded = autopilot_number(img, "yielded");
    if (yielded > w->yielded)
        w->yields_until = w->clock_ms + AUTOPILOT_STALE * interval_ms;
    w->yielded = yielded;
}

void autopilot_observe(struct autopilot_watch *w, const struct image *img,
                       const struct autopilot_settings *settings, mono_us now)
{
    bool first = w->observed == 0;
    int64_t step = first ? 0 : (int64_t)(now / 1000 - w->observed / 1000);
    advance_clock(w, step < settings->step_ms_max ? step : settings->step_ms_max);
    w->observed = now;
    if (first) {
        watch_noted(w, img);
        w->planned_offset = w->yielded = image_offset(img);
    }
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        (void)watch_of(w, b->id);
    for (int32_t i = 0; i < w->brokers_count; i++)
        observe_broker(w, &w->brokers[i], img, settings->dead_after_ms);
    if (first)
        autopilot__resume_absences(w, img, settings->dead_after_ms);
    int32_t kept = 0;
    for (int32_t i = 0; i < w->brokers_count; i++) {
        if (w->brokers[i].epoch >= 0 || image_set_count(img, IMAGE_SET_REPLICA, w->brokers[i].id) > 0)
            w->brokers[kept++] = w->brokers[i];
    }
    w->brokers_count = kept;
    w->held = autopilot__hold(img).reason != NULL;
    observe_plan(w, img, settings->interval_ms);
}

void autopilot_prepare(struct autopilot_decision *d, const struct controller *c,
                       const struct autopilot_watch *w, const struct autopilot_settings *settings)
{
    *d = (struct autopilot_decision){.opts = c->opts,
                                     .image = image_ref(c->image),
                                     .settings = *settings,
                                     .now = c->now,
                                     .wall = c->wall,
                                     .watch = *w,
                                     .loads_count = w->brokers_count};
    arena_init(&d->arena);
    d->watch.brokers = arena_alloc(&d->arena, ((size_t)w->brokers_count + 1) * sizeof *w->brokers);
    if (w->copies_count > 0)
        d->watch.copies = arena_dup(&d->arena, w->copies, (size_t)w->copies_count * sizeof *w->copies);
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
        to->even_until = from->even_until;
    }
    w->copies = mem_realloc(w->copies, ((size_t)d->watch.copies_count + 1) * sizeof *w->copies);
    for (w->copies_count = 0; w->copies_count < d->watch.copies_count; w->copies_count++)
        w->copies[w->copies_count] = d->watch.copies[w->copies_count];
    if (d->acts)
        w->planned_offset = image_offset(d->image);
    w->unfinished = d->watch.unfinished;
    release_loads(d);
}

void autopilot_decision_fini(struct autopilot_decision *d)
{
    release_loads(d);
    image_unref(d->image);
    arena_fini(&d->arena);
}
