// SPDX-License-Identifier: Apache-2.0
// One decision of the autopilot: what holds it back, the first goal that has moves, and whether they may
// start.
//
// Why it does not oscillate:
// - Disks shed above the high mark and down to the low one. Optional moves fill them only up to the low mark.
// - Evening out leader counts makes no broker busy, and evening out traffic copies nothing.
// - Nothing is planned on reports from before the last round, and a partition rests after a move.
// - A copy that was withdrawn is tried again only elsewhere, or after a pause.
#include "core/autopilot/autopilot_goals.h"
#include "core/controller/controller_priv.h"

// A voter that has been removed stays in this list until its successor is one.
static void report_voters(struct model *m)
{
    const struct image_config *voters = private_state_section(m->d->image, PRIVATE_VOTERS);
    for (int32_t i = 0; i < voters->entries_count; i++)
        autopilot__wait(m, "voter", true,
                        "voter " SLICE_FMT
                        " is being replaced, and its new directory has not joined yet. Start "
                        "that controller, or give it up with 'kraft-admin quorum remove " SLICE_FMT "'",
                        SLICE_ARG(voters->entries[i].key), SLICE_ARG(voters->entries[i].key));
}

// Why optional moves wait; NULL if they need not.
static const char *why_unsettled(const struct model *m)
{
    const struct model_broker *restarting = autopilot__find_restarting(m, AUTOPILOT_SETTLE);
    struct arena *arena = m->context.arena;
    for (const struct model_broker *b = m->brokers; m->out_of_sync > 0 && b < m->brokers + m->brokers_count;
         b++)
        if (b->last_resort)
            return arena_printf(arena, "every partition is in sync; broker %d %s", b->watch->id, b->closed);
    if (m->out_of_sync > 0)
        return "every partition is in sync";
    if (restarting)
        return arena_printf(arena, "broker %d has been up for %lld s", restarting->watch->id,
                            model_seconds(model_ms(m, AUTOPILOT_SETTLE)));
    // A plan that leaves a broker out would have to be corrected by further copies.
    bool running = m->own_moves[AUTOPILOT_NO_GOAL] > 0;
    for (const struct model_broker *b = m->brokers; !running && b < m->brokers + m->brokers_count; b++)
        if (b->watch->up && !b->fresh)
            return arena_printf(arena, "broker %d has reported its load", b->watch->id);
    return NULL;
}

// After a round that was cancelled it leaves time for the operator's own plan, too.
static bool is_early(const struct model *m)
{
    if (m->plan_active || model_age(m, m->d->watch.settled_since) >= model_ms(m, AUTOPILOT_STALE))
        return false;
    bool early = m->d->watch.plan.state == MOVE_PLAN_CANCELLED;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++)
        early = early || (b->watch->up && !b->fresh);
    return early;
}

static void pursue(struct model *m, enum autopilot_goal goal)
{
    m->offers_count = 0;
    autopilot__reset_planner(m);
    if (goal == AUTOPILOT_REPLACE)
        autopilot__replace_lost(m);
    else if (goal == AUTOPILOT_RELIEVE)
        autopilot__relieve_disks(m);
    else if (goal == AUTOPILOT_GROW)
        autopilot__grow(m);
    else if (goal == AUTOPILOT_RETURN)
        autopilot__give_back(m);
    else
        autopilot__balance(m, goal);
}

// Tries the goals, without the optional ones unless the cluster is settled. Returns whether the round holds
// all the moves of its goal. Mere advice must not keep a topic from growing, so that comes first in the mode
// advise.
static bool choose_goal(struct model *m, bool is_settled)
{
    static const enum autopilot_goal advising[] = {AUTOPILOT_GROW, AUTOPILOT_REPLACE, AUTOPILOT_RELIEVE},
                                     acting[] = {AUTOPILOT_REPLACE, AUTOPILOT_RELIEVE, AUTOPILOT_GROW},
                                     optional[] = {AUTOPILOT_RETURN, AUTOPILOT_RACKS, AUTOPILOT_FILL,
                                                   AUTOPILOT_TRAFFIC};
    struct autopilot_decision *d = m->d;
    const enum autopilot_goal *healing = autopilot_mode(d->image) == AUTOPILOT_ADVISE ? advising : acting;
    size_t first = sizeof acting / sizeof *acting,
           all = first + (is_settled ? sizeof optional / sizeof *optional : 0);
    bool whole = true;
    for (size_t i = 0; i < all && !d->goal; i++) {
        enum autopilot_goal goal = i < first ? healing[i] : optional[i - first];
        pursue(m, goal);
        whole = autopilot__make_round(m) && d->transfers_count == 0;
        d->goal = d->moves.count + d->transfers_count > 0 ? goal : AUTOPILOT_NO_GOAL;
    }
    if (d->goal)
        d->summary = autopilot__summarize(m);
    return whole;
}

// Plans the healing that the hold prevents, and drops it. The hold blocks only if there is some, since
// otherwise a confirmation would change nothing.
static void report_hold(struct model *m)
{
    struct autopilot_decision *d = m->d;
    const struct hold *hold = &m->hold;
    const char *absent =
        slice_is_null(hold->rack)
            ? arena_printf(m->context.arena, "%d of %d brokers", hold->missed, hold->all)
            : arena_printf(m->context.arena, "all brokers of rack " SLICE_FMT, SLICE_ARG(hold->rack));
    int32_t first = d->waits_count;
    if (!is_early(m))
        (void)choose_goal(m, false);
    for (int32_t i = first; i < d->waits_count; i++)
        d->waits[i].blocked = false;
    if (d->goal && autopilot_mode(d->image) >= AUTOPILOT_HEAL)
        autopilot__wait(
            m, hold->reason, true,
            "%s are down, so nothing moves. If they are lost for good, run 'kraft-admin autopilot confirm'",
            absent);
    else
        autopilot__wait(m, hold->reason, false, "%s are down, so nothing moves until they return", absent);
    d->goal = AUTOPILOT_NO_GOAL;
    d->moves.count = d->transfers_count = 0;
}

static bool is_own_plan_paused(const struct model *m)
{
    return m->d->watch.plan.state == MOVE_PLAN_PAUSED && autopilot_sole_goal(m->d->image);
}

// Whether an operator's plan keeps the round from starting.
static bool waits_for_plan(const struct model *m)
{
    const struct autopilot_decision *d = m->d;
    if (!m->plan_active || autopilot_sole_goal(d->image))
        return false;
    return !autopilot_goal_heals(d->goal);
}

// Whether the operator's settings and plans let the round start; says why not.
static bool is_allowed(struct model *m)
{
    const struct autopilot_decision *d = m->d;
    const char *goal = autopilot_goal_name(d->goal);
    enum autopilot_mode needed = autopilot_goal_mode(d->goal);
    bool urgent = autopilot_goal_heals(d->goal);
    struct errmsg why;
    if (cluster_require_kraft(d->image, "work with the autopilot", &why) != 0) // it refuses a new mode too
        autopilot__wait(m, "upgrade", urgent && autopilot_mode(d->image) >= needed, "%s", why.text);
    else if (autopilot_mode(d->image) < needed)
        autopilot__wait(m, "mode", false, "to let it %s, run 'kraft-admin autopilot mode %s'", goal,
                        autopilot_mode_name((int)needed));
    else if (autopilot_paused(d->image))
        autopilot__wait(m, "paused", urgent, "to let it %s, run 'kraft-admin autopilot resume'", goal);
    else if (waits_for_plan(m))
        autopilot__wait(m, "operator", urgent,
                        "it will %s after the running plan. See 'kraft-admin rebalance --status'", goal);
    else if (!urgent && image_reassigning_count(d->image) > 0)
        autopilot__wait(m, "operator", false, "it will %s after the running reassignments", goal);
    else if (m->plan_active && model_age(m, d->watch.yields_until) < 0)
        autopilot__wait(m, "operator", false, "it will %s once an operator's command has had its turn", goal);
    else
        return !is_own_plan_paused(m);
    return false;
}

// Names the optional goals that could find work in this cluster and mode.
static void report_unsettled(struct model *m, const char *until)
{
    bool has_racks = false, has_loans = false;
    for (int32_t i = 0; i < m->brokers_count; i++)
        has_racks |= m->brokers[i].summary->rack.len > 0;
    for (int32_t i = 0; i < m->partitions_count; i++)
        has_loans |= m->partitions[i].home.replicas.count > 0;
    const char *goals[3];
    int count = 0;
    if (has_loans)
        goals[count++] = "replicas to give back";
    if (has_racks)
        goals[count++] = "racks";
    if (autopilot_mode(m->d->image) != AUTOPILOT_HEAL)
        goals[count++] = "balance";
    const char *text = "";
    for (int i = 0; i < count; i++)
        text = arena_printf(m->context.arena, "%s%s%s", text,
                            i == 0          ? ""
                            : i + 1 < count ? ", "
                                            : " and ",
                            goals[i]);
    if (count > 0)
        autopilot__wait(m, "unsettled", false, "it looks at %s once %s", text, until);
}

static void decide(struct model *m)
{
    struct autopilot_decision *d = m->d;
    bool held = m->hold.reason != NULL, running = m->own_moves[AUTOPILOT_NO_GOAL] > 0;
    const char *unsettled = why_unsettled(m);
    if (held)
        report_hold(m);
    report_voters(m);
    autopilot__report_brokers(m);
    autopilot__watch_traffic(m);
    d->early = !held && is_early(m);
    bool whole = true;
    if (!d->early && !held)
        whole = choose_goal(m, !running && !unsettled);
    autopilot__review(m, unsettled != NULL, d->goal == AUTOPILOT_REPLACE && autopilot_engaged(d->image));
    if (is_own_plan_paused(m))
        autopilot__wait(m, "paused", d->goal || autopilot_goal_heals(autopilot_sole_goal(d->image)),
                        "its plan is paused. Run 'kraft-admin rebalance --resume'");
    if (d->early || held)
        return;
    if (!d->goal && !running && unsettled && m->brokers_count > 1)
        report_unsettled(m, unsettled);
    d->acts = d->goal && is_allowed(m);
    bool has_ended = !running && ((!d->goal && !unsettled) || d->watch.unfinished == AUTOPILOT_RELIEVE);
    if (d->acts || has_ended)
        d->watch.unfinished = d->acts && !whole ? d->goal : AUTOPILOT_NO_GOAL;
}

void autopilot_decide(struct autopilot_decision *d)
{
    struct arena scratch;
    struct model m;
    arena_init(&scratch);
    model_build(&m, d, &scratch);
    decide(&m);
    model_fini(&m);
    arena_fini(&scratch);
}
