// SPDX-License-Identifier: Apache-2.0
// The operator of a mirror plan, and the faults between its two clusters.
//
// The operator takes the plan's steps one after the other. Each is a list of goals. Until the committed
// metadata shows that a goal is reached, it asks for it again and again, so answers do not matter.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

#define LOOK_MS 20 // between two looks at the goal
#define ASK_MS 400 // between two requests for it

enum goal {
    GOAL_NONE,
    GOAL_CREATED, // on the site that does not have the newest mirror
    GOAL_PAUSED,  // and that for the step's time
    GOAL_RESUMED,
    GOAL_FENCED, // the source has a failback mirror, and its leaders have committed all that they took
    GOAL_PROMOTED,
    GOAL_CUT,     // no partition of the failback waits any more
    GOAL_DELETED, // the promoted mirror
};
static const enum goal goals[][6] = {
    [PLAN_MIRROR_CREATE] = {GOAL_CREATED},
    [PLAN_MIRROR_PAUSE] = {GOAL_PAUSED, GOAL_RESUMED},
    [PLAN_MIRROR_PROMOTE] = {GOAL_PROMOTED},
    [PLAN_MIRROR_FORCE] = {GOAL_PROMOTED},
    [PLAN_MIRROR_SWITCH] = {GOAL_CREATED, GOAL_FENCED, GOAL_PROMOTED, GOAL_CUT, GOAL_DELETED},
    [PLAN_MIRROR_FAILBACK] = {GOAL_CREATED, GOAL_CUT},
};

struct operator_state {
    struct sim_mirror shared; // first member
    struct run *sites[2];
    size_t next;                   // index of the event to look at after this step
    const struct plan_event *step; // NULL between steps
    const enum goal *goal;         // of it
    struct sim *copy, *source;     // when the step began; before the first mirror, as after a promotion
    unsigned mirrors;              // created so far
    uint64_t since_ms, asked_ms;   // of the goal
    char open[160];                // answer of run_mirror_open
};

static struct operator_state *operator_of(struct run *r)
{
    return (struct operator_state *)r->sim.mirror;
}

// ---- looking
static int state_of(const struct sim *s)
{
    struct mirror m;
    return mirror_find(sim_committed(s), slice_str(s->mirror->name[s->site]), &m) ? (int)m.state : -1;
}

static bool is_copy_of(struct sim *s, const struct image_topic *source)
{
    struct mirrored_topic origin;
    const struct image_topic *t = image_topic_named(sim_committed(s), topic_name(source));
    return t && mirrored_topic_of(sim_committed(s), topic_id(t), &origin) &&
           uuid_equal(origin.source_id, topic_id(source)) &&
           slice_equal_str(origin.mirror, s->mirror->name[s->site]);
}

// A partition has stopped or lost its source, or one of the source's names is taken by a topic that is no
// copy of it.
static bool cannot_catch_up(struct sim *s)
{
    const struct image *source = sim_committed(s->peer);
    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);)
        if (p.newest && (p.state.stop.len > 0 || !p.source))
            return true;
    for (const struct image_topic *t = image_topic_next(source, NULL); t; t = image_topic_next(source, t))
        if (topic_name(t).data[0] != '_' && image_topic_named(sim_committed(s), topic_name(t)) &&
            !is_copy_of(s, t))
            return true;
    return s->peer->transactions_damaged; // one may stay open
}

// Whether the old source has adopted all that was copied from it, and either rests or has been cut.
static bool has_adopted(struct sim *copy, enum mirror_mode mode)
{
    struct mirror_pair back;
    for (struct mirror_pair p = {.sim = copy}; mirror_pair_next(&p);) {
        if (!p.newest || !p.source)
            continue;
        if (!mirror_pair_named(copy->peer, p.source->topic, p.source->partition, &back) || !back.newest ||
            (back.state.mode != mode && back.state.stop.len == 0))
            return false;
        const struct partition *leader = sim_leader_of(copy->peer, p.source);
        if (mode == MIRROR_MODE_WAITING &&
            (!leader || leader->state.high_watermark != leader->state.log_end ||
             sim_node_answers_from(sim_broker(copy->peer, leader->state.self)) <
                 image_offset(sim_committed(copy->peer))))
            return false;
    }
    return true;
}

// ---- goals
static bool ask(struct operator_state *o, struct sim *s, enum mirror_action action)
{
    uint64_t now = run_now_ms(o->sites[0]);
    if (o->asked_ms == 0 || now >= o->asked_ms + ASK_MS) {
        o->asked_ms = now;
        sim_load_alter_mirror(s->load, (int)action, o->step->a != PLAN_MIRROR_CREATE);
    }
    return false;
}

static bool promote(struct operator_state *o)
{
    struct sim_mirror *m = &o->shared;
    int state = state_of(o->copy);
    if (state == MIRROR_PROMOTED) {
        m->writers[o->copy->site] = WRITERS_ALL;
        if (o->step->b)
            m->writers[o->source->site] = WRITERS_ALL;
        m->copying = false;
        return true;
    }
    if (o->step->a == PLAN_MIRROR_FORCE || cannot_catch_up(o->copy)) {
        m->was_forced = true;
        m->planned = -1;
        return ask(o, o->copy, MIRROR_FORCE);
    }
    return state == MIRROR_MIRRORING && ask(o, o->copy, MIRROR_PROMOTE);
}

static bool reach(struct operator_state *o)
{
    switch (*o->goal) {
    case GOAL_CREATED:
        return state_of(o->source) >= 0 || ask(o, o->source, MIRROR_CREATE);
    case GOAL_PAUSED:
        if (state_of(o->copy) != MIRROR_PAUSED)
            return ask(o, o->copy, MIRROR_PAUSE);
        return run_now_ms(o->sites[0]) >= o->since_ms + o->step->for_ms;
    case GOAL_RESUMED:
        return state_of(o->copy) != MIRROR_PAUSED || ask(o, o->copy, MIRROR_RESUME);
    case GOAL_FENCED:
        return has_adopted(o->copy, MIRROR_MODE_WAITING);
    case GOAL_PROMOTED:
        return promote(o);
    case GOAL_CUT:
        return has_adopted(o->copy, MIRROR_MODE_COPY);
    case GOAL_DELETED:
        return state_of(o->copy) < 0 || ask(o, o->copy, MIRROR_DELETE);
    default:
        return true;
    }
}

static void begin_goal(struct operator_state *o)
{
    struct sim_mirror *m = &o->shared;
    o->since_ms = run_now_ms(o->sites[0]);
    o->asked_ms = 0;
    sim_trace(&o->sites[0]->sim, "mirror", "step %u, goal %d", o->step->id, *o->goal);
    if (*o->goal == GOAL_CREATED)
        (void)snprintf(m->name[o->source->site], sizeof m->name[0], "dr%u", ++o->mirrors % 1000);
    if (*o->goal == GOAL_PROMOTED) {
        m->planned = o->step->a == PLAN_MIRROR_FORCE ? -1 : (int)o->copy->site;
        m->fenced = o->step->a == PLAN_MIRROR_SWITCH;
        m->was_unfenced |= o->step->a == PLAN_MIRROR_PROMOTE;
        if (o->step->a == PLAN_MIRROR_PROMOTE)
            m->writers[o->source->site] = WRITERS_NONE;
    }
    if (*o->goal != GOAL_NONE)
        return;
    if (o->step->a == PLAN_MIRROR_CREATE || o->step->a >= PLAN_MIRROR_SWITCH) {
        m->copy = (int)o->source->site;
        m->copying = true;
        m->writers[m->copy] = WRITERS_SOME;
    }
    o->step = NULL;
}

// A step that does not fit what the earlier ones have left is skipped.
static void begin_step(struct operator_state *o)
{
    const struct plan *p = o->sites[0]->sim.plan;
    const struct sim_mirror *m = &o->shared;
    for (; !o->step && o->next < p->events_count && p->events[o->next].at_ms <= run_now_ms(o->sites[0]);
         o->next++) {
        const struct plan_event *e = &p->events[o->next];
        bool fits = e->a == PLAN_MIRROR_CREATE     ? m->copy < 0
                    : e->a == PLAN_MIRROR_FAILBACK ? m->copy >= 0 && !m->copying
                                                   : m->copying && e->a > 0 && e->a < PLAN_MIRROR_FAILBACK;
        if (e->kind != PLAN_MIRROR || !fits)
            continue;
        o->step = e;
        o->goal = goals[e->a];
        o->copy = &o->sites[m->copy == 1]->sim;
        o->source = o->copy->peer;
        begin_goal(o);
    }
}

static void on_look(struct run *r, void *data, uint64_t number)
{
    struct operator_state *o = data;
    if (r->sim.quiet)
        return;
    begin_step(o);
    while (o->step && reach(o)) {
        o->goal++;
        begin_goal(o);
    }
    // A pause without an answer may take effect late.
    if (!o->step && o->shared.copying && state_of(&o->sites[o->shared.copy]->sim) == MIRROR_PAUSED)
        sim_load_alter_mirror(o->sites[o->shared.copy]->sim.load, MIRROR_RESUME, false);
    run_after(r, LOOK_MS, on_look, o, 0);
}

void run_mirror_begin(struct run *r)
{
    struct operator_state *o = calloc(1, sizeof *o);
    struct run *standby = malloc(sizeof *standby);
    MUST(o != NULL && standby != NULL);
    *o = (struct operator_state){.shared = {.copy = -1, .planned = -1, .writers[1] = WRITERS_SOME},
                                 .sites = {r, standby}};
    r->sim.mirror = &o->shared;
    *standby = *r;
    standby->random = plan_random_make(r->sim.plan->seed, "standby");
    standby->sim.site = 1;
    standby->sim.peer = &r->sim;
    r->sim.peer = &standby->sim;
    r->standby = standby;
    run_after(r, LOOK_MS, on_look, o, 0);
}

void run_mirror_free(struct run *r)
{
    free(r->sim.mirror);
    free(r->standby);
}

// ---- the end
static const char *lag_of(const struct mirror_pair *p)
{
    if (p->state.mode == MIRROR_MODE_PROMOTED)
        return p->state.fork_offset < 0 && p->state.fork_epoch >= 0 ? "has not reported its fork" : NULL;
    if (p->state.mode == MIRROR_MODE_NONE)
        return NULL;
    bool deleted = !image_topic_named(sim_committed(p->sim->peer), topic_name(p->topic));
    if (p->state.stop.len > 0 || deleted) { // a transaction may stay open there
        p->sim->transactions_damaged |= sim_topic_is_reserved(p->copy->topic);
        return NULL;
    }
    if (!p->source)
        return p->state.mode == MIRROR_MODE_WAITING ? NULL : "has lost its source and has not stopped";
    if (p->state.mode == MIRROR_MODE_WAITING)
        return "waits for its cut";
    const struct partition *copy = sim_leader_of(p->sim, p->copy),
                           *source = sim_leader_of(p->sim->peer, p->source);
    if (!copy || !source)
        return "or its source has no leader";
    // While clients write, a copy is hardly ever level with its source.
    if (!p->sim->mirror->finished)
        return NULL;
    return copy->state.high_watermark == source->state.log_end ? NULL : "has not caught up";
}

static const char *uncopied(struct operator_state *o, struct sim *s)
{
    const struct image *source = sim_committed(s->peer);
    for (const struct image_topic *t = image_topic_next(source, NULL); t; t = image_topic_next(source, t)) {
        const struct image_topic *copy = image_topic_named(sim_committed(s), topic_name(t));
        if (topic_name(t).data[0] == '_' ||
            (copy && (!is_copy_of(s, t) || topic_partition_count(copy) >= topic_partition_count(t))))
            continue;
        (void)snprintf(o->open, sizeof o->open, "site %u lacks partitions of " SLICE_FMT, s->site,
                       SLICE_ARG(topic_name(t)));
        return o->open;
    }
    return NULL;
}

const char *run_mirror_open(struct run *r)
{
    struct operator_state *o = operator_of(r);
    begin_step(o);
    if (o->step) {
        (void)snprintf(o->open, sizeof o->open, "step %u of the mirror has not reached goal %d", o->step->id,
                       *o->goal);
        return o->open;
    }
    for (struct run *x = r; x; x = x->standby) {
        for (struct mirror_pair p = {.sim = &x->sim}; mirror_pair_next(&p);) {
            const char *why = lag_of(&p);
            if (!why)
                continue;
            (void)snprintf(o->open, sizeof o->open, "%s-%d of site %u %s", p.copy->topic, p.copy->partition,
                           x->sim.site, why);
            return o->open;
        }
    }
    return o->shared.copying ? uncopied(o, &o->sites[o->shared.copy]->sim) : NULL;
}

// ---- the network between the sites
static void set_link(struct world *w, const struct plan_event *e, struct world_host *a, struct world_host *b,
                     bool on)
{
    uint32_t us = on ? (uint32_t)e->b : 0;
    if (e->a == PLAN_SITES_CUT) {
        world_cut(w, a, b, on);
    } else if (e->a == PLAN_SITES_ONE_WAY) {
        world_cut_one_way(w, a, b, on);
    } else if (e->a == PLAN_SITES_DELAY) {
        world_set_link_us(w, a, b, us, 2 * us);
        world_set_link_us(w, b, a, us, 2 * us);
    } else {
        world_reset_links(w, a, b);
    }
}

static void set_links(struct run *r, void *data, uint64_t on)
{
    const struct plan_event *e = data;
    unsigned count = plan_nodes(r->sim.plan);
    for (unsigned i = 0; i < count && !r->faults_over; i++)
        for (unsigned k = 0; k < count && (e->node < 0 || e->node == (int)i); k++)
            set_link(r->sim.world, e, sim_cluster_node(r->sim.cluster, i)->host,
                     sim_cluster_node(r->sim.peer->cluster, k)->host, on != 0);
}

void run_mirror_link(struct run *r, const struct plan_event *e)
{
    set_links(r, (void *)(uintptr_t)e, true);
    if (e->for_ms > 0)
        run_after(r, e->for_ms, set_links, (void *)(uintptr_t)e, false);
}
