// SPDX-License-Identifier: Apache-2.0
// Expands and shrinks a leader's ISR.
#include "core/server/partition/partition_isr.h"

#include "core/server/partition/replica_internal.h"

static void send_proposal(struct partition *p)
{
    struct broker *b = p->manager != NULL ? p->manager->broker : NULL;
    if (b != NULL && b->ops != NULL && b->ops->propose_isr != NULL)
        b->ops->propose_isr(b, p);
}

static bool leads_others(const struct partition *p)
{
    return p->state.others_count > 0 && partition_check_locked(p, -1, true) == KE_NONE;
}

// Only a fetch lets a replica join, because its recorded position may be old. A fetch session does not read
// an idle partition again by itself, so the sessions are woken.
static void reconsider(struct partition *p, time_ms now, struct wake_list *wl)
{
    struct partition_state *s = &p->state;
    if (partition_state_refresh(s, now))
        partition_high_watermark_moved_locked(p, 0, wl);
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
    struct partition_state *s = &p->state;
    if (partition_state_is_stale_broker(s, args->replica, args->replica_epoch))
        return KE_NOT_LEADER_OR_FOLLOWER;
    if (partition_state_fetched(s, args->replica, args->replica_epoch, args->offset, args->replica_log_start,
                                now))
        partition_high_watermark_moved_locked(p, 0, wl);
    if (partition_state_may_expand(s, args->replica)) {
        partition_state_propose_expand(s, args->replica);
        send_proposal(p);
    }
    return KE_NONE;
}

void partition_set_brokers(struct partition *p, const struct image *image, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    const struct image_partition *assigned =
        leads_others(p) ? image_partition(image, p->topic_id, p->index) : NULL;
    if (assigned != NULL) {
        for (int32_t i = 0; i < p->state.others_count; i++) {
            broker_id id = p->state.others[i].id;
            const struct image_broker *b = image_broker(image, id);
            bool eligible =
                image_broker_active(b) && image_broker_dir_online(b, partition_directory_of(assigned, id));
            partition_state_set_broker(&p->state, id, eligible, b != NULL ? b->epoch : -1);
        }
        reconsider(p, now, wl);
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
        int32_t count = partition_state_shrunk_isr(s, now, s->lag_ms_max, isr);
        if (count < s->isr_count) {
            partition_state_propose_shrink(s, isr, count);
            send_proposal(p);
        }
    }
    mutex_unlock(&p->lock);
}

// It travels as a proposal to shrink the ISR to the successor, so the high watermark keeps waiting for all
// members.
bool partition_hand_over_locked(struct partition *p, broker_id successor)
{
    struct partition_state *s = &p->state;
    if (!leads_others(p) || s->isr_change != ISR_SETTLED || successor == s->self ||
        !partition_state_in_isr(s, successor))
        return false;
    partition_state_propose_shrink(s, &successor, 1);
    send_proposal(p);
    return true;
}

void partition_isr_refused(struct partition *p, int32_t partition_epoch, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    if (leads_others(p) && p->state.partition_epoch == partition_epoch) {
        partition_state_drop_proposal(&p->state);
        reconsider(p, now, wl);
    }
    mutex_unlock(&p->lock);
}
