// SPDX-License-Identifier: Apache-2.0
// Loads a replica into a struct partition_state, lets the decider act, and stores the result.
#include "tests/unit/core/search/real_replica.h"

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/replica/divergence.h"
#include "core/replica/follower.h"
#include "core/replica/partition_state.h"

#define NOW_MS 1
#define LATER_MS 10000000 // by then the high watermark has stopped waiting for followers outside the ISR
#define BROKER_EPOCH 1    // of all brokers; `restarted` tells the processes apart
#define PARTITION_EPOCH 1 // of a leader, whether it is current or not

static broker_id *list_of(broker_set set, int32_t *count)
{
    broker_id *ids = mem_alloc(BROKERS_MAX * sizeof *ids);
    *count = set_to_list(set, 0, ids);
    return ids;
}

static void load_proposal(const struct leadership *l, struct partition_state *p)
{
    broker_id joining[BROKERS_MAX];
    if (set_to_list(set_minus(l->proposed, l->isr), 0, joining) > 0) {
        p->isr_change = ISR_EXPANDING;
        p->pending_member = joining[0];
    } else if (l->proposed != 0) {
        p->isr_change = ISR_SHRINKING;
        p->pending_isr = list_of(l->proposed, &p->pending_isr_count);
    }
}

// Any follower passes for eligible, since the leader may have missed its fencing. A leader that is not
// current proposes nobody: the controller would refuse, and meanwhile the proposal would only delay commits.
static void load_followers(const struct leadership *l, struct partition_state *p)
{
    p->others = mem_alloc(BROKERS_MAX * sizeof *p->others);
    FOR_EACH_BROKER (id)
        if (id != p->self && set_has(l->replicas, id))
            p->others[p->others_count++] = (struct replica_progress){.id = id,
                                                                     .eligible = l->is_current,
                                                                     .epoch = BROKER_EPOCH,
                                                                     .registered_epoch = BROKER_EPOCH,
                                                                     .log_end = l->follower_ends[id],
                                                                     .log_start = -1,
                                                                     .leader_end_at_fetch = -1};
}

static void load(const struct state *s, broker_id id, struct partition_state *p)
{
    const struct replica *r = &s->replicas[id];
    const struct leadership *l = &r->leadership;
    partition_state_init(p, id, 0, r->log.end, r->high_watermark);
    if (bound.synced)
        p->unsynced_from = r->synced_end;
    if (!l->leads)
        return;
    p->role = REPLICA_LEADER;
    p->leader = id;
    p->epoch = r->epoch;
    p->partition_epoch = PARTITION_EPOCH;
    p->recovering = l->recovering;
    p->min_isr = l->min_isr;
    p->uncounted = l->uncounted;
    p->epoch_start = l->epoch_start;
    p->replicas = list_of(l->replicas, &p->replicas_count);
    p->isr = list_of(l->isr, &p->isr_count);
    load_proposal(l, p);
    load_followers(l, p);
}

static broker_set proposed_isr(const struct partition_state *p)
{
    struct isr_member members[BROKERS_MAX + 1];
    int32_t count = p->isr_change == ISR_SETTLED ? 0 : partition_state_proposed_isr(p, BROKER_EPOCH, members);
    broker_set isr = 0;
    for (int32_t i = 0; i < count; i++)
        isr |= set_of(members[i].id);
    return isr;
}

// Frees `p`, and notes what the leader has committed. Records that contradict earlier ones are left for the
// properties to find.
static void store_leader(struct state *s, struct partition_state *p)
{
    MUST(p->role == REPLICA_LEADER);
    (void)partition_state_refresh(p, LATER_MS);
    struct replica *r = &s->replicas[p->self];
    struct leadership *l = &r->leadership;
    r->high_watermark = (uint8_t)p->high_watermark;
    *l = (struct leadership){.leads = true,
                             .is_current = l->is_current,
                             .recovering = p->recovering,
                             .min_isr = (uint8_t)p->min_isr,
                             .uncounted = (uint8_t)p->uncounted,
                             .epoch_start = (uint8_t)p->epoch_start,
                             .replicas = set_of_list(p->replicas, p->replicas_count),
                             .isr = set_of_list(p->isr, p->isr_count),
                             .proposed = proposed_isr(p),
                             .restarted = p->isr_change == ISR_SETTLED ? 0 : l->restarted};
    for (const struct replica_progress *o = p->others; o < p->others + p->others_count; o++)
        l->follower_ends[o->id] = o->log_end < 0 ? 0 : (uint8_t)o->log_end;
    partition_state_fini(p);
    struct log_copy committed = log_copy_prefix(r->log, r->high_watermark);
    if (log_copy_begins_with(committed, s->history.committed))
        s->history.committed = committed;
}

// ---- a leader ---------------------------------------------------------------------------------------------
// As in replica_apply.c, a higher minimum takes effect before the assignment, and a lower one after it.
void leader_apply_metadata(struct state *s, broker_id id)
{
    const struct metadata *m = &s->metadata;
    struct replica *r = &s->replicas[id];
    broker_id replicas[BROKERS_MAX], isr[BROKERS_MAX];
    struct partition_assignment assignment = {.leader = id,
                                              .epoch = s->epoch,
                                              .partition_epoch = PARTITION_EPOCH + !r->leadership.is_current,
                                              .recovering = m->recovering,
                                              .replicas = replicas,
                                              .replicas_count = set_to_list(m->replicas, 0, replicas),
                                              .uncounted = m->uncounted,
                                              .isr = isr,
                                              .isr_count = set_to_list(m->isr, 0, isr)};
    struct partition_state p;
    load(s, id, &p);
    if (m->min_isr > p.min_isr)
        (void)partition_state_set_min_isr(&p, m->min_isr, LATER_MS);
    (void)partition_state_apply(&p, &assignment, LATER_MS);
    (void)partition_state_set_min_isr(&p, m->min_isr, LATER_MS);
    r->epoch = s->epoch;
    r->leadership.is_current = true;
    store_leader(s, &p);
}

void leader_append(struct state *s, broker_id id)
{
    struct replica *r = &s->replicas[id];
    struct partition_state p;
    load(s, id, &p);
    uint8_t record = s->history.records++;
    s->record_epochs[record] = r->epoch;
    r->log.records[r->log.end++] = record;
    (void)partition_state_appended(&p, r->log.end, NOW_MS);
    store_leader(s, &p);
}

void leader_sync(struct state *s, broker_id id)
{
    struct replica *r = &s->replicas[id];
    struct partition_state p;
    load(s, id, &p);
    r->synced_end = r->log.end;
    (void)partition_state_synced(&p, r->synced_end, LATER_MS);
    store_leader(s, &p);
}

void leader_propose_shrink(struct state *s, broker_id id, broker_set isr)
{
    broker_id ids[BROKERS_MAX];
    struct partition_state p;
    load(s, id, &p);
    partition_state_propose_shrink(&p, ids, set_to_list(isr, 0, ids));
    store_leader(s, &p);
}

// A leader acts on its committed ISR while it shrinks it, so only an expansion needs to stay under way.
void leader_take_verdict(struct state *s, broker_id id, int16_t error)
{
    struct leadership *l = &s->replicas[id].leadership;
    if (partition_state_outcome(error) != ISR_OUTCOME_REFUSED && set_minus(l->proposed, l->isr) != 0)
        return;
    struct partition_state p;
    load(s, id, &p);
    partition_state_drop_proposal(&p);
    store_leader(s, &p);
}

bool leader_tells_end(const struct state *s, broker_id id)
{
    struct partition_state p;
    load(s, id, &p);
    bool tells = partition_state_knows_end(&p);
    partition_state_fini(&p);
    return tells;
}

// ---- a fetch ----------------------------------------------------------------------------------------------
static struct epoch_end end_of_epoch(const struct state *s, struct log_copy log, leader_epoch epoch)
{
    int end = log.end;
    while (end > 0 && s->record_epochs[log.records[end - 1]] > epoch)
        end--;
    return (struct epoch_end){.epoch = end > 0 ? s->record_epochs[log.records[end - 1]] : epoch,
                              .offset = end};
}

static void truncate_follower(struct state *s, broker_id id, leader_epoch last_epoch,
                              struct epoch_end leaders)
{
    struct replica *r = &s->replicas[id];
    struct follower_position at = {.epoch = r->epoch,
                                   .last_epoch = last_epoch,
                                   .log_end = r->log.end,
                                   .high_watermark = r->high_watermark};
    struct follower_response response = {
        .diverging_epoch = leaders.epoch, .diverging_end = leaders.offset, .purged_below = -1};
    struct follower_action action = follower_on_fetch(&at, &response, NULL);
    MUST(action.step == FOLLOWER_TRUNCATE);
    int end = (int)follower_truncation_offset(&at, &action, end_of_epoch(s, r->log, action.epoch).offset);
    if (bound.late_flushes && r->untruncated.end == 0)
        r->untruncated = r->log;
    r->log = log_copy_prefix(r->log, end);
    if (r->high_watermark > end)
        r->high_watermark = (uint8_t)end;
    if (r->synced_end > end)
        r->synced_end = (uint8_t)end;
}

enum fetch_result follower_fetch(struct state *s, broker_id id, broker_id leader)
{
    struct replica *r = &s->replicas[id];
    r->epoch = s->replicas[leader].epoch;
    if (bound.synced)
        r->synced_end = r->log.end;
    if (r->log.end > 0) {
        leader_epoch last_epoch = s->record_epochs[r->log.records[r->log.end - 1]];
        struct epoch_end leaders = end_of_epoch(s, s->replicas[leader].log, last_epoch);
        if (divergence_exists((struct epoch_end){last_epoch, r->log.end}, leaders)) {
            truncate_follower(s, id, last_epoch, leaders);
            return FETCH_TRUNCATED;
        }
    }
    struct partition_state p;
    load(s, leader, &p);
    (void)partition_state_fetched(&p, id, BROKER_EPOCH, r->log.end, 0, NOW_MS);
    if (partition_state_may_expand(&p, id))
        partition_state_propose_expand(&p, id);
    store_leader(s, &p);
    return FETCH_COUNTED;
}

void follower_take_response(struct state *s, broker_id id, broker_id leader, int end)
{
    struct replica *r = &s->replicas[id];
    struct partition_state p;
    load(s, id, &p);
    for (; r->log.end < end; r->log.end++)
        r->log.records[r->log.end] = s->replicas[leader].log.records[r->log.end];
    (void)partition_state_learned(&p, end, s->replicas[leader].high_watermark, false);
    r->high_watermark = (uint8_t)p.high_watermark;
    partition_state_fini(&p);
}
