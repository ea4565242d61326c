// SPDX-License-Identifier: Apache-2.0
// The goal of adding replicas to the topics that follow the cluster (core/controller/default_factor.h).
//
// Nobody has to ask for these copies, so the goal is pursued in every mode. They can triple the space that a
// topic takes, so they are throttled, and fill a disk no further than the replacement of a lost replica
// would by choice.
#include "core/autopilot/autopilot_goals.h"
#include "core/controller/default_factor.h"
#include "core/metadata/release.h"

// The replicas that the partition can have on the brokers that are there now.
static int32_t reachable_factor(const struct model *m, const struct model_partition *p)
{
    int32_t factor = p->replicas.count;
    for (const struct model_broker *b = m->brokers; factor < FULL_FACTOR && b < m->brokers + m->brokers_count;
         b++)
        factor += (!b->closed || b->last_resort) && !broker_list_has(p->replicas, b->watch->id);
    return factor;
}

// A partition without a leader, or with a lost replica, is reported for that, and needs healing first.
static bool is_due(const struct model *m, const struct model_partition *p)
{
    return p->replicas.count < FULL_FACTOR && p->state->leader != LEADER_NONE && !p->has_lost &&
           reachable_factor(m, p) > p->replicas.count &&
           topic_follows_cluster(m->d->image, topic_id(p->topic));
}

static enum skip why_skipped(const struct model_partition *p)
{
    if (p->skip < SKIP_CUTOFF)
        return p->skip;
    if (p->backoff_ms > 0)
        return p->setback.count > 1 ? SKIP_FAILING : SKIP_BACKING_OFF;
    return SKIP_NONE;
}

// Offers up to `step` more replicas for each partition. The planner may also give such a partition another
// preferred leader, or the first broker would go on leading them all. Returns whether one lacked room.
static bool offer_replicas(struct model *m, int32_t step, struct skipped *skipped)
{
    bool plans = false;
    *skipped = (struct skipped){0};
    for (struct model_partition *p = m->partitions; p < m->partitions + m->partitions_count; p++) {
        struct planner_partition *plan = model_plan_of(m, p);
        plan->freedom = PLANNER_FIXED;
        if (!is_due(m, p))
            continue;
        autopilot__count_skip(skipped, why_skipped(p), p);
        if (why_skipped(p) != SKIP_NONE)
            continue;
        int32_t factor = reachable_factor(m, p);
        plan->factor = factor < p->replicas.count + step ? factor : p->replicas.count + step;
        plan->freedom = p->choice == CHOICE_NONE ? PLANNER_RESTING : PLANNER_FIXED;
        plans = true;
    }
    if (!plans)
        return false;
    autopilot__run_planner(m, PLANNER_REQUIRED, AUTOPILOT_DISK_LOW, AUTOPILOT_DISK_LIMIT);
    for (struct model_partition *p = m->partitions; p < m->partitions + m->partitions_count; p++) {
        const struct planner_partition *plan = model_plan_of(m, p);
        if (plan->factor > 0 && plan->obstacle == PLANNER_FEASIBLE)
            (void)autopilot__offer(m, p, AUTOPILOT_GROW, plan->target);
        else if (plan->factor > 0)
            autopilot__count_skip(skipped, autopilot__skip_for(plan->obstacle), p);
    }
    return skipped->counts[SKIP_NO_ROOM] > 0;
}

void autopilot__grow(struct model *m)
{
    if (m->hold.reason)
        return;
    struct skipped skipped;
    // Where two more copies do not fit, one may. A second copy of every partition is also worth more than a
    // third one of some.
    if (offer_replicas(m, FULL_FACTOR, &skipped)) {
        m->offers_count = 0;
        autopilot__reset_planner(m);
        (void)offer_replicas(m, 1, &skipped);
    }
    struct errmsg why; // a migration from Kafka calls for nobody
    if (m->offers_count > 0 && cluster_require_kraft(m->d->image, "work with the autopilot", &why) != 0) {
        autopilot__wait(m, "upgrade", false, "%s", why.text);
        m->offers_count = 0;
    }
    (void)autopilot__report_skips(m, AUTOPILOT_GROW, &skipped);
}
