// SPDX-License-Identifier: Apache-2.0
// What a cluster must survive: which faults may come together, and which never.
//
// A crash, a cut, a pause, a full disk, a failed write or sync may come in any number at any time: nothing
// that was promised hangs on them. Three faults take away what a voter has promised to keep: a wiped disk, an
// old disk under the same id, and wrong bytes on read (a start takes damage in the last second for a torn
// write). They hit one voter of three or more at a time, and the next one comes when that voter can be whole
// again. While a voter reads wrong bytes no other voter may lag behind, since what it forgets must be in the
// logs of all others. A broker's disk may go at any time: the checkers work out what may be lost with it.
#include "tests/sim/plan/plan.h"

#define WHOLE_MS 10000 // in which a voter that lost its disk gets it filled again
#define ROT_MS 4000    // in which damage of the last second becomes damage of what is known to be there

static uint64_t event_end(const struct plan *p, const struct plan_event *e)
{
    return e->for_ms == 0 ? p->faults_ms : e->at_ms + e->for_ms;
}

static bool takes_promises(const struct plan_event *e)
{
    return e->kind == PLAN_WIPE || e->kind == PLAN_VOTER_DAMAGE || e->kind == PLAN_READ_ROT ||
           (e->kind == PLAN_RESTORE_OLD && e->b == 0);
}

// May it keep a node from having what the others have?
static bool holds_back(const struct plan_event *e)
{
    switch (e->kind) {
    case PLAN_CLOCK_JUMP:
    case PLAN_CLOCK_DRIFT:
    case PLAN_CLOCK_WRONG:
    case PLAN_LEADER_MOVE:
        return false;
    case PLAN_VOTER_ADD:
    case PLAN_VOTER_REMOVE:
        return true;
    default:
        return plan_kind_is_fault(e->kind);
    }
}

static bool touches_controller_but(const struct plan *p, const struct plan_event *e, int node)
{
    if (e->node < 0) // the active one, all of them
        return true;
    if (plan_is_controller(p, e->node) && e->node != node)
        return true;
    bool link = e->kind == PLAN_CUT || e->kind == PLAN_CUT_ONE_WAY || e->kind == PLAN_RESET ||
                e->kind == PLAN_LINK_DELAY || e->kind == PLAN_CLOSE_PORT;
    return link && (e->other < 0 || (plan_is_controller(p, e->other) && e->other != node));
}

static const char *pair_broken(const struct plan *p, const struct plan_event *serious,
                               const struct plan_event *e)
{
    if (takes_promises(e) && plan_is_controller(p, e->node) && e->at_ms <= event_end(p, serious) + WHOLE_MS &&
        serious->at_ms <= event_end(p, e) + WHOLE_MS)
        return "two voters lose what they promised at a time";
    if (serious->kind == PLAN_READ_ROT && holds_back(e) && touches_controller_but(p, e, serious->node) &&
        e->at_ms <= event_end(p, serious) + ROT_MS && serious->at_ms <= event_end(p, e))
        return "a voter lags behind while another one reads wrong bytes";
    return NULL;
}

static bool loses_files(const struct plan *p)
{
    return plan_has_event(p, PLAN_WIPE) || plan_has_event(p, PLAN_RESTORE_OLD) ||
           plan_has_event(p, PLAN_READ_ROT) || plan_has_event(p, PLAN_DAMAGE);
}

const char *plan_limits_broken(const struct plan *p, ssize_t *event)
{
    ssize_t ignored;
    event = event ? event : &ignored;
    *event = -1;
    if (p->observers > 0 && !p->dynamic)
        return "observers of a static quorum";
    for (size_t i = 0; i < p->events_count; i++) {
        const struct plan_event *e = &p->events[i];
        *event = (ssize_t)i;
        if (e->at_ms >= p->faults_ms)
            return "an event after the end of the faults";
        if (e->kind == PLAN_RECOVER && (e->node < 0 || (uint32_t)e->node >= p->controllers))
            return "a quorum is founded by a node that is not one of the first voters";
        if (e->kind == PLAN_RECOVER &&
            (plan_has_event(p, PLAN_WIPE) || plan_has_event(p, PLAN_RESTORE_OLD) ||
             plan_has_event(p, PLAN_READ_ROT) || plan_has_event(p, PLAN_VOTER_DAMAGE)))
            return "a recovery of the quorum in a plan that loses single disks";
        if (e->kind == PLAN_COPY && loses_files(p))
            return "a restore in a plan that loses disks or files";
        if (!takes_promises(e))
            continue;
        if (e->node < 0)
            return "nobody in particular loses what it promised";
        if (!plan_is_controller(p, e->node))
            continue;
        if (p->controllers < 3)
            return "a voter that is no minority loses what it promised";
        for (size_t k = 0; k < p->events_count; k++) {
            const char *why =
                k == i || p->events[k].site != e->site ? NULL : pair_broken(p, e, &p->events[k]);
            if (why)
                return why;
        }
    }
    *event = -1;
    return NULL;
}
