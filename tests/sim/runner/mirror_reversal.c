// SPDX-License-Identifier: Apache-2.0
// The operator reverses a mirror by a stored switch, interrupts that, and cleans up after it.
//
// Once both halves are stored it asks for nothing, so the sites must end the switch by themselves.
#include "tests/sim/runner/mirror_operator.h"

#define DEADLINE_MS 4000      // of the first attempt; each further one gets as much more
#define DEADLINE_MS_MAX 24000 // a switch that cannot end otherwise must do so within the time to settle
#define BUSY_ATTEMPTS 2 // after which the source's writers rest, in case the throttle is too low for them

struct mirror_switch operator_switch_of(const struct sim *s)
{
    struct mirror m = {.name = slice_str(s->mirror->name[s->site])};
    (void)mirror_find(sim_committed(s), m.name, &m);
    return mirror_switch_of(sim_committed(s), &m);
}

static bool is_switching(const struct sim *s)
{
    struct mirror_switch last = operator_switch_of(s);
    return mirror_switch_is_open(&last);
}

static void begin_attempt(struct operator_state *o)
{
    struct sim_mirror *m = &o->shared;
    struct reversal *r = &o->reversal;
    r->id = -1;
    r->last_id = operator_switch_of(o->copy).kind == SWITCH_TAKE ? operator_switch_of(o->copy).id : -1;
    r->told = r->forces_source = false;
    m->deadline_ms = (int32_t)(DEADLINE_MS * ++r->attempts);
    if (m->deadline_ms > DEADLINE_MS_MAX)
        m->deadline_ms = DEADLINE_MS_MAX;
    memcpy(m->name[o->source->site], m->name[o->copy->site], sizeof m->name[0]);
    if (!m->copying)
        return;
    m->planned = o->source_was_forced ? -1 : (int)o->copy->site;
    m->planned_ms = world_now(o->copy->world) / 1000;
    m->fenced = true;
    if (r->attempts > BUSY_ATTEMPTS)
        m->writers[o->source->site] = WRITERS_NONE;
}

void operator_begin_reversal(struct operator_state *o)
{
    o->reversal = (struct reversal){0};
    memcpy(o->reversal.source_name, o->shared.name[o->source->site], sizeof o->reversal.source_name);
    begin_attempt(o);
}

// ---- the switch
static enum plan_interruption interruption_of(const struct operator_state *o)
{
    return o->reversal.attempts == 1 ? (enum plan_interruption)o->step->b : PLAN_UNINTERRUPTED;
}

// Half of the reversals that nobody interrupts begin with one topic.
static bool begins_by_topic(const struct operator_state *o)
{
    struct mirror_pair p;
    return o->reversal.attempts == 1 && o->step->b == PLAN_UNINTERRUPTED && o->step->for_ms % 2 == 1 &&
           mirror_pair_named(o->copy, SIM_FIRST_WAVE, 0, &p) && p.newest && !p.origin.promoted;
}

// False while a promotion that it has asked for is outstanding.
static bool interrupt(struct operator_state *o)
{
    struct reversal *r = &o->reversal;
    enum plan_interruption how = interruption_of(o);
    if (run_now_ms(o->sites[0]) < r->begun_ms + o->step->for_ms)
        return true;
    struct sim *canceler = how == PLAN_CANCEL_AT_SOURCE ? o->source : o->copy;
    struct mirror_switch half = operator_switch_of(canceler);
    if ((how == PLAN_CANCEL_AT_STANDBY || how == PLAN_CANCEL_AT_SOURCE) && mirror_switch_can_be_undone(&half))
        (void)operator_ask(o, canceler, MIRROR_RESUME);
    bool done = true;
    r->forces_source |= (how == PLAN_FORCE_SOURCE || how == PLAN_FORCE_BOTH) && is_switching(o->source);
    o->source_was_forced |= r->forces_source;
    if (r->forces_source && operator_state_of(o->source) >= 0 &&
        operator_state_of(o->source) != MIRROR_PROMOTED)
        done = operator_force(o, o->source);
    if ((how == PLAN_FORCE_STANDBY || how == PLAN_FORCE_BOTH) &&
        operator_state_of(o->copy) != MIRROR_PROMOTED)
        done = operator_force(o, o->copy);
    return done;
}

// True once neither site has it open.
static bool run_switch(struct operator_state *o)
{
    struct reversal *r = &o->reversal;
    struct mirror_switch take = operator_switch_of(o->copy), give = operator_switch_of(o->source);
    if (r->id < 0 && take.kind == SWITCH_TAKE && take.id > r->last_id) {
        r->id = o->shared.switch_id = take.id;
        r->begun_ms = run_now_ms(o->sites[0]);
    }
    o->shared.by_topic = r->id < 0 ? begins_by_topic(o) : take.topics_count > 0;
    r->in_waves |= r->id >= 0 && o->shared.by_topic;
    if (r->id < 0 && operator_state_of(o->copy) != MIRROR_PROMOTED && operator_cannot_catch_up(o->copy))
        return operator_clear_the_way(o);
    if (r->id < 0)
        return !operator_awaits_workers(o->copy) && operator_ask(o, o->copy, MIRROR_TAKE);
    r->told |= give.kind == SWITCH_GIVE && give.id == r->id;
    if (!r->told && is_switching(o->copy) && interruption_of(o) != PLAN_SOURCE_IS_NOT_TOLD)
        (void)operator_ask(o, o->source, MIRROR_GIVE);
    return interrupt(o) && !is_switching(o->copy) && !is_switching(o->source);
}

// ---- its outcome
// Whether the other site's newest mirror has all topics of this one's, promoted or not as asked.
static bool peer_has_all(struct sim *s, bool promoted)
{
    struct mirror_pair back;
    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);)
        if (p.newest && p.source &&
            (!mirror_pair_named(s->peer, p.source->topic, p.source->partition, &back) || !back.newest ||
             back.origin.promoted != promoted))
            return false;
    return true;
}

static bool leave_as_it_was(struct operator_state *o)
{
    struct sim_mirror *m = &o->shared;
    if (operator_state_of(o->source) >= 0)
        return operator_ask(o, o->source, MIRROR_DELETE);
    if (interruption_of(o) == PLAN_UNINTERRUPTED) {
        begin_attempt(o);
        return false;
    }
    memcpy(m->name[o->source->site], o->reversal.source_name, sizeof m->name[0]);
    m->planned = -1;
    return true;
}

// Whether the plan of a reversal here refuses, because the other site has promoted its copy of a topic that
// is no copy of it.
static bool is_refused(struct sim *s)
{
    struct mirror_pair own;
    for (struct mirror_pair p = {.sim = s->peer}; mirror_pair_next(&p);)
        if (p.newest && p.source && p.origin.promoted &&
            !(mirror_pair_named(s, p.source->topic, 0, &own) && own.source))
            return true;
    return false;
}

// Where both sites were promoted, either may win.
static void try_again(struct operator_state *o)
{
    if (operator_state_of(o->source) == MIRROR_PROMOTED && peer_has_all(o->copy, true) &&
        !is_refused(o->source) && (o->step->id % 2 || is_refused(o->copy))) {
        o->copy = o->source;
        o->source = o->copy->peer;
        o->shared.copy = (int)o->copy->site;
    }
    begin_attempt(o);
}

bool operator_reverse(struct operator_state *o)
{
    struct sim_mirror *m = &o->shared;
    struct reversal *r = &o->reversal;
    if (r->swapped) // a mirror that is left makes the next switch take it up
        return operator_state_of(o->copy) < 0 || o->step->id % 3 == 0 ||
               operator_ask(o, o->copy, MIRROR_RETIRE);
    bool is_over = run_switch(o), promoted = operator_state_of(o->copy) == MIRROR_PROMOTED;
    if (promoted) {
        m->copying = false;
        m->writers[o->copy->site] = WRITERS_ALL;
    }
    if (!is_over)
        return false;
    if (!promoted && r->in_waves) {
        begin_attempt(o);
        return false;
    }
    if (!promoted)
        return leave_as_it_was(o);
    int state = operator_state_of(o->source);
    if (state < 0 || state == MIRROR_PROMOTED || !peer_has_all(o->copy, false)) {
        try_again(o);
    } else if (operator_has_adopted(o->copy, MIRROR_MODE_COPY)) {
        r->swapped = m->copying = true;
        m->copy = (int)o->source->site;
        m->writers[m->copy] = WRITERS_SOME;
    }
    return false;
}
