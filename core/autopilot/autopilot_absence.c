// SPDX-License-Identifier: Apache-2.0
// How long a broker's replicas have been missed, which part of that counts, and its note in the metadata.
#include <stdio.h>
#include <stdlib.h>

#include "core/autopilot/autopilot_model.h"
#include "core/metadata/release.h"

#define TOGETHER_SHARE 4      // brokers left together if they did so within this fraction of the dead timer
#define NOTES_PER_TIMEOUT 100 // at most; a change of controller loses the time since the last one
#define HELD_NOTES_PER_TIMEOUT 8 // under a long hold, so that it stays known who left together

// An unregistered broker is gone by the operator's word, and an empty one is missed by nobody.
static bool is_missed(const struct image *img, const struct image_broker *b)
{
    return b->fenced && image_set_count(img, IMAGE_SET_REPLICA, b->id) > 0 &&
           !autopilot_confirmed(img, b->id);
}

// Only a rack that looks like a zone counts: a quarter of the brokers, or a third if it has just one.
static bool is_rack_away(const struct image *img, struct slice rack)
{
    int32_t inside = 0, up = 0, all = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;) {
        if (!b->fenced && slice_equal(b->rack, rack))
            return false;
        up += !b->fenced;
        inside += is_missed(img, b) && slice_equal(b->rack, rack);
        all += is_missed(img, b) || !b->fenced;
    }
    return up > 0 && !slice_is_null(rack) && (inside > 1 ? 4 : 3) * inside >= all;
}

struct hold autopilot__hold(const struct image *img)
{
    struct hold hold = {0};
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;) {
        bool missed = is_missed(img, b);
        if (missed && is_rack_away(img, b->rack))
            return (struct hold){.reason = "rack_away", .rack = b->rack};
        hold.missed += missed;
        hold.all += missed || !b->fenced;
    }
    hold.reason = 3 * hold.missed > hold.all ? "brokers_away" : NULL;
    return hold;
}

void autopilot__excuse_companions(struct autopilot_watch *w, int64_t missed_ms, int64_t dead_after_ms)
{
    for (struct broker_watch *b = w->brokers; b < w->brokers + w->brokers_count; b++)
        if (!b->up && llabs(b->missed_ms - missed_ms) <= dead_after_ms / TOGETHER_SHARE)
            b->excused_ms = b->missed_ms;
}

struct absence {
    int64_t state; // 0 away; else it stands for the registration and directories of a broker that is up
    int64_t missed_ms, excused_ms;
};

static int64_t state_of(const struct broker_watch *b)
{
    return b->up ? (int64_t)((b->dirs + (uint64_t)b->epoch) >> 2 | 1) : 0;
}

// Zero times unless the note is about that state.
static struct absence read_absence(const struct image *img, broker_id id, int64_t state)
{
    char key[12];
    (void)snprintf(key, sizeof key, "%d", id);
    struct slice text = private_state_get(img, PRIVATE_ABSENT, slice_str(key));
    struct absence a = {.state = private_state_take_number(&text)};
    a.missed_ms = private_state_take_number(&text);
    a.excused_ms = private_state_take_number(&text);
    bool valid =
        a.state == state && a.excused_ms >= 0 && a.excused_ms <= a.missed_ms && a.missed_ms < INT64_MAX / 4;
    return valid ? a : (struct absence){0};
}

static void resume_absence(struct broker_watch *b, const struct image *img)
{
    struct absence a = read_absence(img, b->id, state_of(b));
    if (a.missed_ms == 0 || cluster_runs_kafka(img))
        return;
    b->missed_ms = a.missed_ms;
    b->excused_ms = a.excused_ms;
    b->has_failed = b->up;
}

void autopilot__resume_absences(struct autopilot_watch *w, const struct image *img, int64_t dead_after_ms)
{
    for (struct broker_watch *b = w->brokers; b < w->brokers + w->brokers_count; b++)
        resume_absence(b, img);
    // A broker may have returned while the controller changed.
    for (const struct broker_watch *b = w->brokers; b < w->brokers + w->brokers_count; b++) {
        struct absence before = read_absence(img, b->id, AUTOPILOT_RETURNED);
        if (before.missed_ms > 0)
            autopilot__excuse_companions(w, before.missed_ms, dead_after_ms);
    }
}

// Time beyond the dead timer makes no difference.
static bool has_changed(int64_t stored, int64_t now, int64_t dead_after_ms)
{
    if (now >= dead_after_ms)
        return stored < dead_after_ms;
    return now < stored || now - stored >= dead_after_ms / NOTES_PER_TIMEOUT;
}

static bool is_news(struct absence stored, const struct broker_watch *b, int64_t dead_after_ms)
{
    int64_t counted = b->missed_ms - b->excused_ms;
    return has_changed(stored.missed_ms, b->missed_ms, dead_after_ms) ||
           has_changed(stored.missed_ms - stored.excused_ms, counted, dead_after_ms) ||
           (counted < dead_after_ms &&
            b->missed_ms - stored.missed_ms >= dead_after_ms / HELD_NOTES_PER_TIMEOUT);
}

static bool is_noted(const struct autopilot_decision *d, struct slice key)
{
    int64_t id = private_state_take_number(&key);
    for (const struct broker_watch *b = d->watch.brokers; b < d->watch.brokers + d->watch.brokers_count; b++)
        if (b->id == id)
            return !b->up || b->has_failed;
    return false;
}

void autopilot__note_absences(struct controller *c, const struct autopilot_decision *d,
                              struct record_list *records)
{
    bool keeps_notes = autopilot_mode(c->image) != AUTOPILOT_ADVISE && !cluster_runs_kafka(c->image);
    const struct image_config *notes = private_state_section(c->image, PRIVATE_ABSENT);
    for (int32_t i = 0; i < notes->entries_count; i++)
        if (!keeps_notes || !is_noted(d, notes->entries[i].key))
            private_state_set(records, PRIVATE_ABSENT, notes->entries[i].key, SLICE_NULL);
    for (int32_t i = 0; keeps_notes && i < d->watch.brokers_count; i++) {
        const struct broker_watch *b = &d->watch.brokers[i];
        if ((b->up && !b->has_failed) || image_broker(c->image, b->id) != image_broker(d->image, b->id))
            continue;
        if (is_news(read_absence(c->image, b->id, state_of(b)), b, d->settings.dead_after_ms))
            private_state_set(records, PRIVATE_ABSENT, slice_str(arena_printf(c->arena, "%d", b->id)),
                              slice_str(arena_printf(c->arena, "%lld %lld %lld", (long long)state_of(b),
                                                     (long long)b->missed_ms, (long long)b->excused_ms)));
    }
}
