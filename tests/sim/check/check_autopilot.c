// SPDX-License-Identifier: Apache-2.0
// autopilot-does-no-harm: judges every round that the autopilot starts by the committed metadata before it.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/moves/controller_moves.h"
#include "core/metadata/topic_name.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/pending_moves.h"
#include "tests/sim/check/reference.h"

#define NAME "autopilot-does-no-harm"
#define DEAD_AFTER_MS 900000 // the default
#define CLOCK_SLACK 0.9      // the reference may see a fencing late
#define CALM_ROUNDS_MAX 12   // after the faults; each goal needs a few at most

struct rounds {
    struct sim *sim;
    size_t seen;                           // batches
    mono_us away_since[SIM_NODES_MAX + 1]; // by node id; 0: it is up
    unsigned calm_rounds;
};

static void *make(struct sim *s)
{
    struct rounds *r = calloc(1, sizeof *r);
    MUST(r != NULL);
    r->sim = s;
    return r;
}

static void check_absence(struct rounds *r, const struct image *img)
{
    int32_t missed = 0, all = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;) {
        bool is_missed = b->fenced && image_set_count(img, IMAGE_SET_REPLICA, b->id) > 0;
        missed += is_missed;
        all += is_missed || !b->fenced;
    }
    if (3 * missed > all)
        sim_fail(r->sim, NAME, "a round starts while %d of %d brokers are away", missed, all);
}

// The controller measures an absence by its own clock, which a fault may have made run fast.
static double fastest_clock(const struct plan *p)
{
    int64_t ppm = 0;
    for (const struct plan_event *e = p->events; e < p->events + p->events_count; e++)
        if (e->kind == PLAN_CLOCK_DRIFT && e->a > ppm)
            ppm = e->a;
    return 1 + (double)ppm / 1e6;
}

static bool is_lost(const struct rounds *r, const struct image *img, const struct image_partition *p,
                    broker_id id, mono_us now)
{
    const struct image_broker *b = image_broker(img, id);
    uint32_t dead_ms = r->sim->plan->dead_after_ms ? r->sim->plan->dead_after_ms : DEAD_AFTER_MS;
    if (b && !b->fenced)
        return !image_broker_dir_online(b, partition_directory_of(p, id));
    return (double)(now - r->away_since[id]) * fastest_clock(r->sim->plan) >= CLOCK_SLACK * 1000 * dead_ms;
}

// Brokers create the internal topics without a factor, and a mirror its copies. The clients name one,
// unless the plan grows.
static void check_grown_topic(struct rounds *r, const struct image *img, const struct pending_move *m)
{
    struct slice name = topic_name(image_topic(img, m->topic));
    if (!topic_name_is_internal(name) && !r->sim->plan->mirror && !r->sim->plan->grows)
        sim_fail(r->sim, NAME, SLICE_FMT " gains replicas although its factor was named", SLICE_ARG(name));
    if (broker_list_missing(m->from, m->to) > 0)
        sim_fail(r->sim, NAME, SLICE_FMT "-%d loses a replica while it grows", SLICE_ARG(name), m->index);
}

static void check_move(struct rounds *r, const struct image *img, const struct pending_move *m, mono_us now)
{
    const struct image_partition *p = image_partition(img, m->topic, m->index);
    if (!p)
        return;
    bool heals = m->goal == AUTOPILOT_REPLACE;
    if (m->renewed >= 0 && !is_lost(r, img, p, m->renewed, now))
        sim_fail(r->sim, NAME, "a replica on broker %d is renewed although its directory works", m->renewed);
    bool adds = m->to.count > m->from.count && m->to.count <= PLAN_FULL_FACTOR;
    if (m->goal == AUTOPILOT_GROW ? !adds : m->to.count != m->from.count)
        sim_fail(r->sim, NAME, "a move changes the number of replicas from %d to %d", m->from.count,
                 m->to.count);
    if (m->goal == AUTOPILOT_GROW)
        check_grown_topic(r, img, m);
    for (int32_t i = 0; i < m->to.count; i++) {
        if (!broker_list_has(m->from, m->to.ids[i]) && !image_broker_active(image_broker(img, m->to.ids[i])))
            sim_fail(r->sim, NAME, "a replica goes to broker %d, which is away", m->to.ids[i]);
        if (heals && !broker_list_has(m->to, m->from.ids[i]) && !is_lost(r, img, p, m->from.ids[i], now))
            sim_fail(r->sim, NAME, "a replica on broker %d is replaced before the timeout", m->from.ids[i]);
    }
}

static bool has_same_brokers(const struct image *before, const struct image *after)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(after, b)) != NULL;)
        if (image_broker(before, b->id) != b)
            return false;
    return true;
}

// A round is what one batch adds to the autopilot's moves, in a plan of its own or in an operator's.
static void check_round(struct rounds *r, const struct image *before, const struct reference_batch *batch)
{
    struct arena arena;
    arena_init(&arena);
    int32_t count;
    const struct pending_move *moves = pending_moves(batch->after, &arena, &count);
    // Another operation of the batch may have come before or after the round.
    bool judged = has_same_brokers(before, batch->after);
    enum autopilot_goal goal = AUTOPILOT_NO_GOAL;
    for (const struct pending_move *m = moves; m < moves + count; m++) {
        if (!m->goal || autopilot_moves_partition(before, m, &arena))
            continue;
        goal = m->goal;
        if (judged)
            check_move(r, before, m, batch->since_us);
    }
    arena_fini(&arena);
    if (goal && !autopilot_engaged(before))
        sim_fail(r->sim, NAME, "a round starts while the autopilot is paused");
    if (!goal || !judged)
        return;
    check_absence(r, before);
    // A broker may stay away beyond the plan's time for faults, while clients still assign replicas to it.
    if (r->sim->calm && ++r->calm_rounds > CALM_ROUNDS_MAX)
        sim_fail(r->sim, NAME, "the moves do not end with the faults: %s", autopilot_goal_name(goal));
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct rounds *r = state;
    const struct sim_reference *reference = sim_checks_reference(r->sim->checks);
    for (; r->seen < sim_reference_count(reference); r->seen++) {
        const struct reference_batch *batch = sim_reference_batch(reference, r->seen);
        const struct image *before = r->seen > 0 ? sim_reference_batch(reference, r->seen - 1)->after : NULL;
        if (before && !batch->founds && !slice_is_null(autopilot_running_goal(batch->after)))
            check_round(r, before, batch);
        for (broker_id id = 1; id <= SIM_NODES_MAX; id++) {
            const struct image_broker *b = image_broker(batch->after, id);
            if (b && !b->fenced)
                r->away_since[id] = 0;
            else if (r->away_since[id] == 0)
                r->away_since[id] = batch->since_us;
        }
    }
}

const struct sim_checker check_autopilot = {
    .name = NAME,
    .what = "the autopilot replaces only lost replicas, holds still while many brokers are away, and comes "
            "to rest",
    .make = make,
    .changed = changed,
    .drop = free,
};
