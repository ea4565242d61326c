// SPDX-License-Identifier: Apache-2.0
// The operator of a mirror plan, and the faults between its two clusters.
//
// The operator takes the plan's steps one after the other. Each is a list of goals. Until the committed
// metadata shows that a goal is reached, it asks for it again and again, so answers do not matter.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/mirror_operator.h"
#include "tests/sim/share.h"

#define LOOK_MS 20 // between two looks at the goal
#define ASK_MS 400 // between two requests for it

static const enum goal goals[][6] = {
    [PLAN_MIRROR_CREATE] = {GOAL_CREATED},
    [PLAN_MIRROR_PAUSE] = {GOAL_PAUSED, GOAL_RESUMED},
    [PLAN_MIRROR_PROMOTE] = {GOAL_PROMOTED},
    [PLAN_MIRROR_FORCE] = {GOAL_PROMOTED},
    [PLAN_MIRROR_SWITCH] = {GOAL_CREATED, GOAL_FENCED, GOAL_PROMOTED, GOAL_CUT, GOAL_DELETED},
    [PLAN_MIRROR_FAILBACK] = {GOAL_CREATED, GOAL_CUT},
    [PLAN_MIRROR_REVERSE] = {GOAL_REVERSED},
    [PLAN_MIRROR_DRILL] = {GOAL_DRILLED, GOAL_DISCARDED, GOAL_FORCED},
};

static struct operator_state *operator_of(struct run *r)
{
    return (struct operator_state *)r->sim.mirror;
}

// ---- looking
int operator_state_of(const struct sim *s)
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

// A topic with a partition that has stopped or lost its source, or one that has a source's name and is no
// copy of it; NULL: none. A topic that was created on the standby, and that a failback mirror has copied
// since, is the original.
static const struct image_topic *topic_in_the_way(struct sim *s)
{
    const struct image *source = sim_committed(s->peer);
    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);)
        if (p.newest && (p.state.stop.len > 0 || !p.source))
            return p.topic;
    for (const struct image_topic *t = image_topic_next(source, NULL); t; t = image_topic_next(source, t)) {
        const struct image_topic *here = image_topic_named(sim_committed(s), topic_name(t));
        if (sim_mirror_selects(topic_name(t)) && here && !is_copy_of(s, t) && !is_copy_of(s->peer, here))
            return here;
    }
    return NULL;
}

bool operator_cannot_catch_up(struct sim *s)
{
    return topic_in_the_way(s) != NULL;
}

// A partition that only the old source has is cut once the other site has it too, as the mirror advises.
static bool adds_partitions(struct sim *copy)
{
    for (struct mirror_pair p = {.sim = copy}; mirror_pair_next(&p);) {
        const struct image_topic *source = image_topic(sim_committed(copy->peer), p.origin.source_id);
        if (!p.newest || !p.origin.promoted || !source ||
            topic_partition_count(source) <= topic_partition_count(p.topic))
            continue;
        if (world_now(copy->world) / 1000 % ASK_MS < LOOK_MS)
            sim_load_operate(copy->load, &(struct plan_event){.kind = PLAN_PARTITIONS_ADD,
                                                              .a = p.copy->topic[1] - '0',
                                                              .b = topic_partition_count(source)});
        return true;
    }
    return false;
}

bool operator_has_adopted(struct sim *copy, enum mirror_mode mode)
{
    struct mirror_pair back;
    if (mode == MIRROR_MODE_COPY && adds_partitions(copy))
        return false;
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
bool operator_ask(struct operator_state *o, struct sim *s, enum mirror_action action)
{
    uint64_t now = run_now_ms(o->sites[0]);
    if (o->asked_ms[s->site] == 0 || now >= o->asked_ms[s->site] + ASK_MS) {
        o->asked_ms[s->site] = now;
        sim_load_alter_mirror(s->load, (int)action, o->step->a != PLAN_MIRROR_CREATE);
    }
    return false;
}

bool operator_force(struct operator_state *o, struct sim *s)
{
    o->shared.planned = -1;
    return operator_ask(o, s, MIRROR_FORCE);
}

bool operator_clear_the_way(struct operator_state *o)
{
    if (!o->copy->plan->keeps_promises)
        return operator_force(o, o->copy);
    char name[PLAN_NAME_BYTES];
    (void)snprintf(name, sizeof name, SLICE_FMT, SLICE_ARG(topic_name(topic_in_the_way(o->copy))));
    if (run_now_ms(o->sites[0]) % ASK_MS < LOOK_MS)
        sim_load_delete_topic(o->copy->load, name);
    return false;
}

bool operator_awaits_workers(struct sim *copy)
{
    return copy->mirror->has_workers[copy->site] && sim_share_era(copy) == 0;
}

static bool is_in_drill(struct sim *s)
{
    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);)
        if (p.origin.promotion == PROMOTION_DRILL)
            return true;
    return false;
}

static bool drill(struct operator_state *o)
{
    for (struct mirror_pair p = {.sim = o->copy}; mirror_pair_next(&p);) {
        if (p.state.mode == MIRROR_MODE_WAITING) // so the controller refuses it
            return true;
        if (p.state.cut_epoch >= 0 && !p.state.cut_done && operator_state_of(o->copy) == MIRROR_PAUSED)
            return operator_ask(o, o->copy, MIRROR_RESUME); // it needs the cut
    }
    struct mirror_switch last = operator_switch_of(o->copy);
    if (last.kind != SWITCH_DRILL || last.id < 0 || last.phase != SWITCH_DONE)
        return operator_ask(o, o->copy, MIRROR_DRILL);
    o->shared.writers[o->copy->site] = WRITERS_ALL;
    return run_now_ms(o->sites[0]) >= o->since_ms + o->step->for_ms;
}

// -1: the site has no mirror.
static int64_t mirror_id_of(const struct sim *s)
{
    struct mirror m;
    return mirror_find(sim_committed(s), slice_str(s->mirror->name[s->site]), &m) ? m.id : -1;
}

static bool promote(struct operator_state *o)
{
    struct sim_mirror *m = &o->shared;
    int state = operator_state_of(o->copy);
    if (state == MIRROR_PROMOTED) {
        m->writers[o->copy->site] = WRITERS_ALL;
        if (o->step->b)
            m->writers[o->source->site] = WRITERS_ALL;
        m->copying = false;
        o->promoted_id = mirror_id_of(o->copy);
        return true;
    }
    if (is_in_drill(o->copy)) // its request has taken effect twice
        return operator_ask(o, o->copy, MIRROR_DISCARD);
    if (o->step->a == PLAN_MIRROR_FORCE || o->step->a == PLAN_MIRROR_DRILL)
        return operator_force(o, o->copy);
    if (operator_cannot_catch_up(o->copy))
        return operator_clear_the_way(o);
    if (o->step->a == PLAN_MIRROR_PROMOTE && run_now_ms(o->sites[0]) >= o->since_ms + o->step->for_ms)
        m->writers[o->source->site] = WRITERS_NONE;
    return state == MIRROR_MIRRORING && !operator_awaits_workers(o->copy) &&
           operator_ask(o, o->copy, MIRROR_PROMOTE);
}

// A failback mirror that has never reached its source fences nothing, and no promotion waits for it. The
// topics cannot show that while none has been copied.
static bool has_reached_its_source(const struct sim *s)
{
    struct mirror m;
    return mirror_find(sim_committed(s), slice_str(s->mirror->name[s->site]), &m) && m.source_cluster.len > 0;
}

static bool reach(struct operator_state *o)
{
    switch (*o->goal) {
    case GOAL_CREATED:
        return operator_state_of(o->source) >= 0 || operator_ask(o, o->source, MIRROR_CREATE);
    case GOAL_PAUSED:
        if (operator_state_of(o->copy) != MIRROR_PAUSED)
            return operator_ask(o, o->copy, MIRROR_PAUSE);
        return run_now_ms(o->sites[0]) >= o->since_ms + o->step->for_ms;
    case GOAL_RESUMED:
        return operator_state_of(o->copy) != MIRROR_PAUSED || operator_ask(o, o->copy, MIRROR_RESUME);
    case GOAL_FENCED:
        return has_reached_its_source(o->source) && operator_has_adopted(o->copy, MIRROR_MODE_WAITING);
    case GOAL_PROMOTED:
        return promote(o);
    case GOAL_CUT:
        return operator_has_adopted(o->copy, MIRROR_MODE_COPY);
    case GOAL_DELETED:
        return operator_state_of(o->copy) < 0 || operator_ask(o, o->copy, MIRROR_DELETE);
    case GOAL_REVERSED:
        return is_in_drill(o->copy) ? operator_ask(o, o->copy, MIRROR_DISCARD) : operator_reverse(o);
    case GOAL_DRILLED:
        return drill(o);
    case GOAL_DISCARDED:
        o->shared.writers[o->copy->site] = WRITERS_SOME;
        return operator_switch_of(o->copy).kind == SWITCH_DISCARD || operator_ask(o, o->copy, MIRROR_DISCARD);
    case GOAL_FORCED:
        return !o->step->b || promote(o);
    default:
        return true;
    }
}

static void begin_goal(struct operator_state *o)
{
    struct sim_mirror *m = &o->shared;
    o->since_ms = run_now_ms(o->sites[0]);
    o->asked_ms[0] = o->asked_ms[1] = 0;
    sim_trace(&o->sites[0]->sim, "mirror", "step %u, goal %d", o->step->id, *o->goal);
    m->failing_back = *o->goal == GOAL_CUT || *o->goal == GOAL_DELETED || *o->goal == GOAL_REVERSED;
    if (*o->goal == GOAL_CREATED)
        (void)snprintf(m->name[o->source->site], sizeof m->name[0], "dr%u", ++o->mirrors % 1000);
    if (*o->goal == GOAL_PROMOTED) {
        m->planned = o->step->a == PLAN_MIRROR_FORCE || o->source_was_forced ? -1 : (int)o->copy->site;
        m->fenced = o->step->a == PLAN_MIRROR_SWITCH;
        m->planned_ms = world_now(o->copy->world) / 1000;
    }
    if (*o->goal == GOAL_REVERSED)
        operator_begin_reversal(o);
    if (*o->goal == GOAL_DRILLED)
        m->planned = -1;
    if (*o->goal != GOAL_NONE)
        return;
    if (o->step->a == PLAN_MIRROR_CREATE || o->step->a == PLAN_MIRROR_SWITCH ||
        o->step->a == PLAN_MIRROR_FAILBACK) {
        m->copy = (int)o->source->site;
        m->copying = true;
        m->writers[m->copy] = WRITERS_SOME;
    }
    o->step = NULL;
}

static bool fits(const struct sim_mirror *m, int64_t step)
{
    if (step == PLAN_MIRROR_CREATE)
        return m->copy < 0;
    if (step == PLAN_MIRROR_REVERSE || step == PLAN_MIRROR_FAILBACK)
        return m->copy >= 0 && (step == PLAN_MIRROR_REVERSE || !m->copying);
    return m->copying && step > 0 && step <= PLAN_MIRROR_DRILL;
}

// A step that does not fit what the earlier ones have left is skipped.
static void begin_step(struct operator_state *o)
{
    const struct plan *p = o->sites[0]->sim.plan;
    const struct sim_mirror *m = &o->shared;
    for (; !o->step && o->next < p->events_count && p->events[o->next].at_ms <= run_now_ms(o->sites[0]);
         o->next++) {
        const struct plan_event *e = &p->events[o->next];
        if (e->kind != PLAN_MIRROR || !fits(m, e->a))
            continue;
        o->step = e;
        o->promoted_id = 0;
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
    // A pause or a drill without an answer may take effect late.
    if (!o->step && o->shared.copying && is_in_drill(&o->sites[o->shared.copy]->sim))
        sim_load_alter_mirror(o->sites[o->shared.copy]->sim.load, MIRROR_DISCARD, false);
    if (!o->step && o->shared.copying && operator_state_of(&o->sites[o->shared.copy]->sim) == MIRROR_PAUSED)
        sim_load_alter_mirror(o->sites[o->shared.copy]->sim.load, MIRROR_RESUME, false);
    // So may a creation, which then replaces the promoted mirror of its name.
    if (!o->step && !o->shared.copying && o->promoted_id > 0 && mirror_id_of(o->copy) > o->promoted_id &&
        operator_state_of(o->copy) != MIRROR_PROMOTED) {
        o->shared.planned = -1;
        sim_load_alter_mirror(o->copy->load, MIRROR_FORCE, false);
    }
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
    for (struct mirror_split *split = r->sim.mirror ? r->sim.mirror->splits : NULL, *next; split;
         split = next) {
        next = split->next;
        free(split);
    }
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
    if (p->state.stop.len > 0 || deleted)
        return NULL;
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
        if (!sim_mirror_selects(topic_name(t)) ||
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
        struct mirror_switch last = operator_switch_of(&x->sim);
        if (mirror_switch_is_open(&last))
            return "a switch is still open";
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
