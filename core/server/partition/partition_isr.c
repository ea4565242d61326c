// SPDX-License-Identifier: Apache-2.0
// Expands and shrinks a leader's ISR.
#include "core/server/partition/partition_isr.h"

#include "core/replica_rules/fetch_pipeline.h"
#include "core/metadata/demotion.h"
#include "core/metadata/image.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_usage.h"

#define STOP_LOCK_WAIT_MS 1000

static void send_proposal(struct partition *p)
{
    const struct broker_env *env = p->env;
    if (env != NULL && env->ops != NULL && env->ops->propose_isr != NULL)
        env->ops->propose_isr(env->broker, p);
}

static bool leads_others(const struct partition *p)
{
    return p->state.others_count > 0 && partition_may_locked(p, WORK_LEAD);
}

static void update_standings(struct partition *p)
{
    struct partition_state *s = &p->state;
    const struct broker_env *env = p->env;
    if (env == NULL || env->ops == NULL || env->ops->follower_standing == NULL)
        return;
    for (int32_t i = 0; i < s->others_count; i++)
        partition_state_set_standing(s, s->others[i].id,
                                     env->ops->follower_standing(env->broker, s->others[i].id));
}

static bool has_suspect_follower(const struct partition_state *s)
{
    for (int32_t i = 0; i < s->others_count; i++)
        if (s->others[i].standing.silent || s->others[i].standing.barred || s->others[i].standing.absent ||
            s->others[i].disk_full)
            return true;
    return false;
}

static void shrink(struct partition *p, const broker_id *isr, int32_t count, enum isr_removal_reason reason,
                   time_ms now)
{
    if (count == p->state.isr_count)
        return;
    partition_state_propose_shrink(&p->state, isr, count);
    partition_state_note_removal(&p->state, reason, now);
    send_proposal(p);
}

// A hand-over is a proposal to shrink the ISR to the successor, so the high watermark waits for all members.
static bool propose_successor(struct partition *p, broker_id successor)
{
    struct partition_state *s = &p->state;
    if (s->isr_change != ISR_SETTLED || successor == s->self || !partition_state_in_isr(s, successor))
        return false;
    partition_state_propose_shrink(s, &successor, 1);
    send_proposal(p);
    return true;
}

// Nobody can copy from a leader that may not serve, so it has nothing to wait for.
static void give_way_if_asked(struct partition *p)
{
    const struct partition_state *s = &p->state;
    if (s->hand_over.successor >= 0)
        (void)propose_successor(p, leads_others(p) ? hand_over_named_successor(s) : s->hand_over.successor);
}

static void remove_stuck(struct partition *p, time_ms now)
{
    broker_id isr[PARTITION_STATE_REPLICAS_MAX];
    shrink(p, isr, isr_without_full(&p->state, isr), ISR_REMOVAL_DISK_FULL, now);
    shrink(p, isr, isr_without_silent(&p->state, isr), ISR_REMOVAL_SILENT, now);
    shrink(p, isr, isr_without_demoted(&p->state, isr), ISR_REMOVAL_DEMOTED, now);
}

// Every proposal tells the controller that the leader has recovered from its unclean election. A leader that
// no follower can join has to make one for that purpose.
static void report_recovery(struct partition *p)
{
    struct partition_state *s = &p->state;
    if (!s->recovering || s->isr_change != ISR_SETTLED || !partition_may_locked(p, WORK_LEAD))
        return;
    for (int32_t i = 0; i < s->others_count; i++)
        if (s->others[i].eligible)
            return;
    partition_state_propose_shrink(s, s->isr, s->isr_count);
    send_proposal(p);
}

// Reviews the ISR, and wakes the fetch sessions if a replica may join. Only a fetch lets a replica join, as
// its recorded position may be old, and a session does not read an idle partition again by itself.
static void reconsider(struct partition *p, time_ms now, struct wake_list *wl)
{
    struct partition_state *s = &p->state;
    update_standings(p);
    if (partition_state_refresh(s, now))
        partition_high_watermark_moved_locked(p, 0, wl);
    give_way_if_asked(p);
    remove_stuck(p, now);
    for (int32_t i = 0; i < s->others_count; i++) {
        if (s->others[i].eligible && !partition_state_in_maximal_isr(s, s->others[i].id)) {
            partition_wake_watches_locked(p, 0, true, wl);
            return;
        }
    }
}

int16_t partition_fetched_by_locked(struct partition *p, const struct partition_read_args *args, time_ms now,
                                    struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    struct partition_state *s = &p->state;
    if (partition_state_refuses_fetch(s, args->replica, args->replica_epoch))
        return KE_NOT_LEADER_OR_FOLLOWER;
    if (args->cursor != NULL && !fetch_cursor_report(args->cursor, s, args->replica, args->offset))
        return KE_NONE;
    bool has_suspect = has_suspect_follower(s);
    if (has_suspect)
        update_standings(p);
    log_offset sent_end = args->cursor != NULL ? args->cursor->offset : args->offset;
    if (partition_state_fetched(s, args->replica, args->replica_epoch, args->offset, sent_end,
                                args->replica_log_start, now))
        partition_high_watermark_moved_locked(p, 0, wl);
    if (args->offset < s->high_watermark) // its backlog is measured even if nobody writes
        partition_usage_time_copies_locked(p);
    if (has_suspect) // this fetch may show that writes now wait for a silent follower alone
        remove_stuck(p, now);
    if (!list_is_empty(&p->held))
        partition_release_held_locked(p, ack_lease_replicated(s), wl);
    give_way_if_asked(p);
    if (partition_state_may_expand(s, args->replica)) {
        partition_state_propose_expand(s, args->replica);
        send_proposal(p);
    }
    return KE_NONE;
}

void partition_set_brokers(struct partition *p, const struct image *image, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    bool awaits_store = restriction_holds(partition_restrictions_locked(p), RESTRICTION_TIER_RESYNC);
    const struct image_partition *assigned =
        p->state.others_count > 0 || awaits_store ? image_partition(image, p->topic_id, p->index) : NULL;
    if (assigned != NULL && p->state.role == REPLICA_LEADER)
        hand_over_ask(&p->state, partition_successor(assigned), now);
    if (assigned != NULL && (leads_others(p) || awaits_store)) {
        const struct image_broker *self = image_broker(image, p->state.self);
        p->state.demotion = (uint8_t)demotion_of_replica(image, assigned, p->state.self);
        for (int32_t i = 0; i < p->state.others_count; i++) {
            broker_id id = p->state.others[i].id;
            const struct image_broker *b = image_broker(image, id);
            bool eligible = image_broker_serves(b, partition_directory_of(assigned, id)) &&
                            !partition_abandons(assigned, id);
            partition_state_set_broker(&p->state, id, eligible, b != NULL ? b->epoch : -1);
            p->state.others[i].demotion =
                (uint8_t)demotion_of_follower(demotion_of_replica(image, assigned, id), assigned, id);
            p->state.others[i].other_rack = brokers_differ_in_rack(self, b);
            // Until such a follower fetches from a new leader, the meter reports its backlog as unknown.
            if (leads_others(p) && demotion_leaves_isrs(p->state.others[i].demotion))
                partition_usage_time_copies_locked(p);
        }
        reconsider(p, now, wl);
    }
    give_way_if_asked(p);
    report_recovery(p);
    mutex_unlock(&p->lock);
}

void partition_follower_is_full(struct partition *p, broker_id id, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    if (leads_others(p)) {
        partition_state_set_disk_full(&p->state, id);
        if (partition_state_refresh(&p->state, now))
            partition_high_watermark_moved_locked(p, 0, wl);
        remove_stuck(p, now);
    }
    mutex_unlock(&p->lock);
}

void partition_review_isr(struct partition *p, time_ms now, struct wake_list *wl)
{
    struct partition_state *s = &p->state;
    broker_id isr[PARTITION_STATE_REPLICAS_MAX];
    mutex_lock(&p->lock);
    if (leads_others(p)) {
        reconsider(p, now, wl);
        // A demoted leader is the likely reason of the lag, and needs a successor.
        int64_t lag_ms = (int64_t)s->lag_ms_max * (hand_over_is_due_to_demotion(s) ? 2 : 1);
        shrink(p, isr, partition_state_shrunk_isr(s, now, lag_ms, isr), ISR_REMOVAL_LAG, now);
    }
    report_recovery(p);
    mutex_unlock(&p->lock);
}

static bool has_lease(struct partition *p, struct ack_lease_times times, time_ms now)
{
    struct partition_state *s = &p->state;
    if (hand_over_holds_acks(s, now)) {
        update_standings(p);
        return ack_lease_replicated(s) == s->log_end;
    }
    if (times.period_ms == 0 || (!has_suspect_follower(s) && ack_lease_covers(s, times, now)))
        return true;
    update_standings(p);
    return ack_lease_covers(s, times, now) || ack_lease_excuse(s, times, now);
}

bool partition_may_ack_locked(struct partition *p, time_ms now)
{
    MUST_HOLD(&p->lock);
    struct partition_state *s = &p->state;
    if (s->others_count == 0 || p->env == NULL)
        return true;
    bool may = has_lease(p, p->env->settings->ack_lease, now);
    if (may)
        s->lease.early_end = s->log_end;
    return may;
}

void partition_review_held(struct partition *p, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    if (!list_is_empty(&p->held))
        partition_release_held_locked(
            p, partition_may_ack_locked(p, now) ? p->state.log_end : ack_lease_replicated(&p->state), wl);
    mutex_unlock(&p->lock);
}

bool partition_hand_over_locked(struct partition *p, broker_id successor)
{
    MUST_HOLD(&p->lock);
    return leads_others(p) && propose_successor(p, successor);
}

void partition_leave_demoted_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    (void)partition_hand_over_locked(p, hand_over_better_successor(&p->state));
}

static void step_towards_stop(struct partition *p, struct stop_review *review)
{
    struct partition_state *s = &p->state;
    broker_id ids[PARTITION_STATE_REPLICAS_MAX];
    int32_t count;
    update_standings(p);
    switch (hand_over_stop_step(s, review->waited_ms, ids, &count)) {
    case STOP_READY:
        return;
    case STOP_WAIT:
        break;
    case STOP_HAND_OVER:
        (void)propose_successor(p, ids[0]);
        break;
    case STOP_DISQUALIFY:
        if (!review->may_disqualify) {
            review->at_risk++;
            return;
        }
        review->alone += count == 1;
        partition_state_propose_shrink(s, ids, count);
        send_proposal(p);
        break;
    }
    enum stop_progress progress = hand_over_stop_progress(s, node_wall(p->env->node));
    if (progress > review->progress)
        review->progress = progress;
}

// A hung disk holds the locks of its partitions, and must not hold up the stop.
static bool lock_for_stop(struct partition *p, struct stop_review *review)
{
    if (mutex_try_lock(&p->lock))
        return true;
    if (review->lock_deadline == 0)
        review->lock_deadline = node_wall(p->env->node) + STOP_LOCK_WAIT_MS;
    if (!mutex_lock_until(&p->lock, review->lock_deadline))
        return false;
    review->lock_deadline = 0;
    return true;
}

void partition_prepare_stop(struct partition *p, struct stop_review *review)
{
    if (!lock_for_stop(p, review)) {
        review->at_risk++;
        return;
    }
    p->state.hand_over.stopping = true;
    if (leads_others(p) && partition_state_in_isr(&p->state, p->state.self))
        step_towards_stop(p, review);
    mutex_unlock(&p->lock);
}

void partition_isr_refused(struct partition *p, int32_t partition_epoch, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    if (partition_may_locked(p, WORK_LEAD) && p->state.partition_epoch == partition_epoch) {
        partition_state_drop_proposal(&p->state);
        reconsider(p, now, wl);
    }
    mutex_unlock(&p->lock);
}
