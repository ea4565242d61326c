// SPDX-License-Identifier: Apache-2.0
// The goal of replacing lost replicas, and the lost targets of operators' moves.
//
// A lost replica goes, in this order: where an operator's pending move would take it; to another disk of its
// broker; to another broker. Only if nothing else has room, it fills a disk up to the urgent mark.
#include "core/autopilot/autopilot_goals.h"
#include "core/controller/moves/plan_runner.h"

#define SETBACKS_TO_PAUSE 3 // before that, a broker that has not been tried may be at once
#define FULL_PERCENT 99

static struct broker_list lost_among(const struct model *m, const struct model_partition *p,
                                     struct broker_list brokers)
{
    struct broker_list lost = broker_list_create(m->context.arena, brokers.count);
    for (int32_t i = 0; i < brokers.count; i++)
        if (model_is_lost(m, p->state, brokers.ids[i]))
            lost.ids[lost.count++] = brokers.ids[i];
    return lost;
}

static struct broker_list shunned_by(const struct model_partition *p)
{
    return p->backoff_ms > 0 ? p->setback.targets : (struct broker_list){0};
}

static enum skip backoff_of(const struct model_partition *p)
{
    return p->setback.count > 1 ? SKIP_FAILING : SKIP_BACKING_OFF;
}

// Offers an operator's pending move if all that it does is replace lost replicas.
static bool offer_asked(struct model *m, struct model_partition *p, struct broker_list lost)
{
    const struct plan_move *asked = p->asked;
    if (!asked || p->backoff_ms > 0 || !broker_list_equal(asked->from, p->replicas) ||
        asked->to.count != asked->from.count || plan_move_copies(asked) == 0 ||
        broker_list_missing(broker_list_minus(m->context.arena, asked->from, asked->to), lost) > 0)
        return false;
    for (int32_t i = 0; i < asked->to.count; i++)
        if (plan_move_copies_to(asked, asked->to.ids[i]) && model_broker(m, asked->to.ids[i])->closed)
            return false;
    (void)autopilot__offer(m, p, AUTOPILOT_REPLACE, asked->to);
    return true;
}

// Offers to make a replica of a failed directory anew on another disk of its broker. The urgent `mark` says
// that no other broker can take it.
static bool offer_renewal(struct model *m, struct model_partition *p, struct broker_list lost, int32_t mark)
{
    for (int32_t i = 0; !partition_reassigning(p->state) && i < lost.count; i++) {
        const struct model_broker *b = model_broker(m, lost.ids[i]);
        bool takes = !b->closed || (b->last_resort && mark == AUTOPILOT_DISK_URGENT);
        int32_t dir = !takes || model_report(b, p) ? -1 : model_roomiest_dir(m, b, p->size, mark);
        if (dir < 0 || broker_list_has(shunned_by(p), lost.ids[i]) ||
            !image_broker_dir_online(b->info, b->load->dirs[dir].id))
            continue;
        struct plan_move *move = autopilot__offer(m, p, AUTOPILOT_REPLACE, p->replicas);
        move->renewed = lost.ids[i];
        move->dir = b->load->dirs[dir].id;
        b->disks[dir]->arriving += p->size;
        return true;
    }
    return false;
}

// The target of an operator's move or reassignment, if it has a lost broker. Such a move would never end, or
// would delay healing for as long as its copy takes.
static struct broker_list stuck_target(const struct model *m, const struct model_partition *p)
{
    struct broker_list none = {0};
    if (p->skip == SKIP_COPYING)
        return p->has_lost ? p->replicas : none;
    if (!p->asked || p->skip < SKIP_COPYING)
        return none;
    if (p->asked_runs)
        return p->has_lost && broker_list_equal(p->asked->to, p->replicas) ? p->replicas : none;
    // A lost replica that a pending move would keep is healed, and the move then follows.
    struct broker_list receivers = plan_move_receivers(p->asked, m->context.arena);
    return !p->has_lost && lost_among(m, p, receivers).count > 0 ? p->asked->to : none;
}

// Whether a reassignment that is to remove a lost replica copies to a disk that takes no more.
static bool is_stuck_on_full_disk(const struct model *m, const struct model_partition *p)
{
    if (p->skip != SKIP_COPYING || lost_among(m, p, PARTITION_LIST(p->state, removing)).count == 0)
        return false;
    for (int32_t i = 0; i < p->replicas.count; i++) {
        const struct model_broker *b = model_broker(m, p->replicas.ids[i]);
        const replica_load *copy = model_report(b, p);
        const struct model_disk *disk = copy && b->disks ? b->disks[copy->dir] : b->landing;
        if (disk && !partition_in_isr(p->state, b->watch->id) && model_disk_percent(disk) >= FULL_PERCENT)
            return true;
    }
    return false;
}

// Sets what the planner is to do for the partition, unless it is skipped or has an offer at once.
static void examine(struct model *m, struct model_partition *p, struct skipped *skipped)
{
    struct planner_partition *plan = model_plan_of(m, p);
    struct broker_list stuck = stuck_target(m, p);
    if (stuck.count > 0) {
        plan->replicas = plan->target = stuck;
        plan->leaving = lost_among(m, p, stuck);
        plan->avoided = broker_list_minus(m->context.arena, PARTITION_LIST(p->state, replicas), stuck);
        return;
    }
    if (is_stuck_on_full_disk(m, p))
        autopilot__count_skip(skipped, SKIP_FULL_TARGET, p);
    if (!p->has_lost)
        return;
    if (p->skip < SKIP_SHRINKING || (p->backoff_ms > 0 && p->setback.count >= SETBACKS_TO_PAUSE)) {
        autopilot__count_skip(skipped, p->skip < SKIP_SHRINKING ? p->skip : backoff_of(p), p);
        return;
    }
    struct broker_list lost = lost_among(m, p, p->replicas);
    // A renewal ends the replica's claim to lead, which a partition at risk may still need.
    plan->urgent = plan_is_at_risk(&m->context, p->topic, p->state);
    if (offer_asked(m, p, lost) || (!plan->urgent && offer_renewal(m, p, lost, AUTOPILOT_DISK_LIMIT)))
        return;
    plan->leaving = lost;
    plan->avoided = shunned_by(p);
    plan->disliked = p->asked ? p->asked->to : plan->disliked;
}

static void take_result(struct model *m, struct model_partition *p, struct skipped *skipped)
{
    const struct planner_partition *plan = model_plan_of(m, p);
    bool retargets = stuck_target(m, p).count > 0;
    if (plan->obstacle == PLANNER_FEASIBLE) {
        struct plan_move *move = autopilot__offer(m, p, AUTOPILOT_REPLACE, plan->target);
        move->from = plan->replicas;
        move->goal = retargets ? AUTOPILOT_NO_GOAL : AUTOPILOT_REPLACE;
    } else if (retargets) {
        autopilot__count_skip(skipped, SKIP_LOST_TARGET, p);
    } else if (!offer_renewal(m, p, plan->leaving, AUTOPILOT_DISK_URGENT)) {
        autopilot__count_skip(skipped,
                              p->backoff_ms > 0 ? backoff_of(p) : autopilot__skip_for(plan->obstacle), p);
    }
}

// The renewals that are tried after the planner must see the room that it has taken.
static void book_targets(struct model *m)
{
    for (const struct planner_partition *p = m->plan_partitions; p < m->plan_partitions + m->partitions_count;
         p++)
        for (int32_t i = 0; p->leaving.count > 0 && i < p->target.count; i++)
            if (!broker_list_has(p->replicas, p->target.ids[i]))
                model_broker(m, p->target.ids[i])->landing->arriving += p->size;
}

// New targets for operators' moves make a round of their own, which takes no time.
static void keep_one_kind(struct model *m)
{
    int32_t retargets = 0;
    for (int32_t i = 0; i < m->offers_count; i++)
        if (!m->offers[i].move.goal)
            m->offers[retargets++] = m->offers[i];
    if (retargets > 0)
        m->offers_count = retargets;
}

void autopilot__replace_lost(struct model *m)
{
    struct skipped skipped = {0};
    bool plans = false;
    for (int32_t i = 0; i < m->partitions_count; i++) {
        examine(m, &m->partitions[i], &skipped);
        plans = plans || m->plan_partitions[i].leaving.count > 0;
    }
    if (plans) {
        autopilot__run_planner(m, PLANNER_REPLACE, AUTOPILOT_DISK_LIMIT, AUTOPILOT_DISK_URGENT);
        book_targets(m);
    }
    for (int32_t i = 0; plans && i < m->partitions_count; i++)
        if (m->plan_partitions[i].leaving.count > 0)
            take_result(m, &m->partitions[i], &skipped);
    keep_one_kind(m);
    (void)autopilot__report_skips(m, AUTOPILOT_REPLACE, &skipped);
}
