// SPDX-License-Identifier: Apache-2.0
// The goals that the planner pursues alone: spreading over racks, filling brokers and evening out traffic.
#include "core/autopilot/autopilot_goals.h"

#define FILL_PERCENT 90 // a broker is filled if it has less than this share of its due

static void run_planner(struct model *m, enum planner_scope scope)
{
    autopilot__run_planner(m, scope, m->optional_mark, m->optional_mark);
}

// Each goal returns whether the planner has set targets that are worth their moves.

static bool spread_over_racks(struct model *m)
{
    bool several = false;
    for (int32_t i = 1; i < m->brokers_count; i++)
        several = several || !slice_equal(m->plan_brokers[i].rack, m->plan_brokers[0].rack);
    for (const struct model_broker *b = m->brokers; several && b < m->brokers + m->brokers_count; b++) {
        if (!b->closed && slice_is_null(b->summary->rack)) {
            autopilot__wait(m, "rack_unset", false,
                            "replicas are spread over racks once broker %d has a broker.rack", b->watch->id);
            return false;
        }
    }
    if (several)
        run_planner(m, PLANNER_RACKS);
    return several;
}

// Small differences are left alone, or every new topic would set off copies. So are those that end
// when absent or relieved brokers get their replicas back.
static bool fill_brokers(struct model *m)
{
    run_planner(m, PLANNER_FILL);
    int64_t *due = arena_zalloc(m->context.arena, (size_t)m->brokers_count * sizeof *due + 1);
    int64_t *owed = arena_zalloc(m->context.arena, (size_t)m->brokers_count * sizeof *owed + 1);
    int64_t all = 0, lent = 0;
    for (int32_t i = 0; i < m->partitions_count; i++) {
        const struct broker_list target = m->plan_partitions[i].target;
        for (int32_t k = 0; k < target.count; k++)
            due[model_broker(m, target.ids[k]) - m->brokers]++;
        all += target.count;
        const struct broker_list home = m->partitions[i].home.replicas;
        lent += broker_list_missing(home, m->partitions[i].replicas);
        for (int32_t k = 0; k < home.count; k++)
            if (model_broker(m, home.ids[k]) && !broker_list_has(m->partitions[i].replicas, home.ids[k]))
                owed[model_broker(m, home.ids[k]) - m->brokers]++;
    }
    bool wanted = m->d->watch.unfinished == AUTOPILOT_FILL;
    for (int32_t i = 0; i < m->brokers_count; i++)
        wanted = wanted || 100 * all * (m->brokers[i].summary->replicas + owed[i]) <
                               FILL_PERCENT * due[i] * (all - lent);
    return wanted;
}

void autopilot__watch_traffic(struct model *m)
{
    int64_t sum = 0, up = 0;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        sum += b->preferred_traffic;
        up += b->watch->up;
    }
    for (struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        bool busy = up > 0 && planner_is_busy(b->preferred_traffic, sum / up);
        if (!busy)
            b->watch->even_until = m->d->watch.clock_ms;
        else if (!m->busiest || b->preferred_traffic > m->busiest->preferred_traffic)
            m->busiest = b;
    }
}

// Each broker has its own window, or leaders would chase bursts that go from broker to broker.
static bool even_out_traffic(struct model *m)
{
    const struct model_broker *busy = m->busiest;
    int64_t left = busy ? model_ms(m, AUTOPILOT_WINDOW) - model_age(m, busy->watch->even_until) : 0;
    if (busy && left > 0)
        autopilot__wait(m, "countdown", false,
                        "broker %d leads much of the traffic; if that lasts, leaders can move in %lld s",
                        busy->watch->id, model_seconds(left));
    else if (busy)
        run_planner(m, PLANNER_TRAFFIC);
    return busy && left <= 0;
}

static bool plan_goal(struct model *m, enum autopilot_goal goal)
{
    if (goal == AUTOPILOT_RACKS)
        return spread_over_racks(m);
    return goal == AUTOPILOT_FILL ? fill_brokers(m) : even_out_traffic(m);
}

static bool lacks_room(const struct model *m, const struct model_broker *b, int64_t size)
{
    return !b->closed && model_disk_room(m, b->landing, m->optional_mark) < size;
}

// Whether any partition is held back, or might not fit on a broker that takes replicas.
static bool is_hindered(const struct model *m)
{
    int64_t largest = 0;
    for (int32_t i = 0; i < m->partitions_count; i++) {
        if (m->plan_partitions[i].freedom != PLANNER_FREE)
            return true;
        largest = m->partitions[i].size > largest ? m->partitions[i].size : largest;
    }
    for (int32_t i = 0; i < m->brokers_count; i++)
        if (lacks_room(m, &m->brokers[i], largest))
            return true;
    return false;
}

// What keeps a partition from the target that the planner has given it; SKIP_NONE if nothing does.
static enum skip hindrance_of(const struct model *m, const struct model_partition *p)
{
    const struct planner_partition *plan = model_plan_of(m, p);
    struct broker_list added = broker_list_minus(m->context.arena, plan->target, plan->replicas);
    for (int32_t i = 0; i < added.count; i++)
        if (lacks_room(m, model_broker(m, added.ids[i]), p->size))
            return SKIP_NO_ROOM;
    if (p->skip < SKIP_CUTOFF)
        return p->skip;
    if (p->choice != CHOICE_NONE)
        return SKIP_CHOSEN;
    return added.count > 0 || p->has_lost ? p->skip : SKIP_NONE;
}

// The goal has no moves. Plans it again with nothing in the way, and names what stops those moves.
static void explain_idle_goal(struct model *m, enum autopilot_goal goal)
{
    if (!is_hindered(m))
        return;
    for (int32_t i = 0; i < m->partitions_count; i++)
        m->plan_partitions[i].freedom = PLANNER_FREE;
    int32_t waits_count = m->d->waits_count;
    m->unhindered = true;
    bool wanted = plan_goal(m, goal);
    m->unhindered = false;
    m->d->waits_count = waits_count; // the goal has added its own before
    struct skipped skipped = {0};
    for (int32_t i = 0; wanted && i < m->partitions_count; i++)
        if (!broker_list_equal(m->plan_partitions[i].replicas, m->plan_partitions[i].target))
            autopilot__count_skip(&skipped, hindrance_of(m, &m->partitions[i]), &m->partitions[i]);
    (void)autopilot__report_skips(m, goal, &skipped);
}

void autopilot__balance(struct model *m, enum autopilot_goal goal)
{
    if (plan_goal(m, goal))
        autopilot__offer_targets(m, goal);
    if (m->offers_count == 0)
        explain_idle_goal(m, goal);
}
