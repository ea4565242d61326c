// SPDX-License-Identifier: Apache-2.0
// Tracks damaged replicas through ISR changes and judges each election.
#include "tests/sim/check/replica_set.h"

#include "core/base/assert.h"
#include "core/controller/undo/kept_topic.h"

static uint32_t bit(broker_id id)
{
    MUST(id >= 0 && id < REPLICA_SET_IDS);
    return 1u << id;
}

static uint32_t bits(const broker_id *ids, unsigned count)
{
    uint32_t all = 0;
    for (unsigned i = 0; i < count; i++)
        all |= bit(ids[i]);
    return all;
}

static broker_epoch epoch_of(const struct image *img, broker_id id)
{
    const struct image_broker *b = image_broker(img, id);
    return b ? b->epoch : -1;
}

// Until the broker registers again, records that name it are about the process from before the damage.
static bool is_back_damaged(const struct replica_set *r, const struct image *img, broker_id id)
{
    return r->of[id].damage != DAMAGE_NONE && r->of[id].epoch != epoch_of(img, id);
}

// What the broker's registered process lacks.
static enum replica_damage damage_at_start(const struct replica_set *r, const struct image *img, broker_id id)
{
    return is_back_damaged(r, img, id) ? r->of[id].damage : r->of[id].earlier;
}

void replica_set_damage(struct replica_set *r, const struct image *img, broker_id id, enum replica_damage how)
{
    r->of[id].kept_to = 0;
    r->of[id].earlier = damage_at_start(r, img, id);
    if (how > r->of[id].latest || r->of[id].damage == DAMAGE_NONE || is_back_damaged(r, img, id))
        r->of[id].latest = how;
    if (how > r->of[id].damage)
        r->of[id].damage = how;
    r->of[id].epoch = epoch_of(img, id);
}

void replica_set_restore(struct replica_set *r, broker_id id)
{
    if (r->of[id].damage == DAMAGE_WIPED)
        r->of[id].damage = r->of[id].latest = DAMAGE_OLD_DISK;
}

void replica_set_found_whole(struct replica_set *r, const struct image *img, broker_id id)
{
    if (r->of[id].damage < DAMAGE_OLD_DISK && is_back_damaged(r, img, id))
        r->of[id].damage = r->of[id].earlier = DAMAGE_NONE;
}

void replica_set_report_missing(struct replica_set *r, broker_id id)
{
    if (r->of[id].damage != DAMAGE_NONE && r->of[id].damage < DAMAGE_OLD_DISK)
        r->of[id].damage = DAMAGE_OLD_DISK;
}

bool replica_set_awaits_kept_logs(const struct image *img, struct uuid topic)
{
    struct topic_origin origin;
    struct event e;
    return topic_origin_find(img, topic, &origin) && event_find(img, origin.event, &e) &&
           e.state == EVENT_UNDOING;
}

bool replica_set_must_hold(const struct replica_set *r, broker_id id)
{
    return ((r->isr | r->elr) & bit(id)) && r->of[id].damage == DAMAGE_NONE;
}

bool replica_set_lost_a_disk(const struct replica_set *r)
{
    for (broker_id id = 0; id < REPLICA_SET_IDS; id++)
        if (r->of[id].damage >= DAMAGE_OLD_DISK)
            return true;
    return false;
}

bool replica_set_has_old_disk(const struct replica_set *r)
{
    for (broker_id id = 0; id < REPLICA_SET_IDS; id++)
        if (r->of[id].damage == DAMAGE_OLD_DISK || r->of[id].earlier == DAMAGE_OLD_DISK)
            return true;
    return false;
}

// Without ELR the last member stays in the ISR even after an unclean stop.
static bool has_eligible_replica(const struct replica_set *r, const struct image_partition *p)
{
    for (unsigned i = 0; i < p->replicas_count; i++)
        if (replica_set_must_hold(r, partition_replicas(p)[i]) && (r->leader >= 0 || r->elr != 0))
            return true;
    return false;
}

// The best log holds every committed record if a replica that holds them took part in the comparison.
static struct election_verdict judge_comparison(const struct replica_set *r, const struct image *img,
                                                const struct image_partition *p)
{
    struct election_verdict v = {DAMAGE_OLD_DISK, NULL, true};
    if (r->complete & bit(p->leader))
        v.loss = r->of[p->leader].damage;
    for (unsigned i = 0; i < p->replicas_count; i++) {
        broker_id id = partition_replicas(p)[i];
        const struct image_broker *b = image_broker(img, id);
        bool present = image_broker_active(b) && image_broker_dir_online(b, partition_directory_of(p, id));
        if (present && (r->complete & bit(id)) && r->of[id].damage == DAMAGE_NONE)
            v.loss = DAMAGE_NONE;
    }
    return v;
}

static struct election_verdict judge(const struct replica_set *r, const struct image *img,
                                     const struct image_partition *p)
{
    if (!((r->isr | r->elr) & bit(p->leader))) {
        if (!has_eligible_replica(r, p))
            return judge_comparison(r, img, p);
        return (struct election_verdict){DAMAGE_OLD_DISK, "was neither in sync nor eligible, as another is",
                                         false};
    }
    struct election_verdict v = {damage_at_start(r, img, p->leader), NULL, false};
    unsigned whole = 0;
    for (unsigned i = 0; i < p->replicas_count; i++) {
        broker_id other = partition_replicas(p)[i];
        whole += replica_set_must_hold(r, other);
        // A restored disk may be that of the last clean shutdown, which rightly keeps the replica eligible.
        if ((v.loss == DAMAGE_UNFLUSHED || v.loss == DAMAGE_WIPED) && whole > 0)
            v.unsafe = "may have lost records that another in-sync or eligible replica holds";
        else if (v.loss == DAMAGE_WIPED && r->of[other].damage < DAMAGE_OLD_DISK && (r->filled & bit(other)))
            v.unsafe = "has lost its log, while another replica has one";
    }
    return v;
}

struct election_verdict replica_set_update(struct replica_set *r, const struct image *img,
                                           const struct image_partition *p)
{
    struct election_verdict v = {DAMAGE_NONE, NULL, false};
    uint32_t isr = bits(partition_isr(p), p->isr_count),
             replicas = bits(partition_replicas(p), p->replicas_count);
    // A record may add a replica to the ISR and elect it, if it completes a reassignment or is the proposal
    // of a stopping leader. That replica has caught up, so its election excuses no loss.
    uint32_t joined = r->leader > 0 && p->recovery == RECOVERY_RECOVERED ? isr & ~r->isr : 0;
    bool elected = p->leader >= 0 && p->leader != r->leader && r->last_leader != 0;
    bool was_proposed =
        elected && (joined & bit(p->leader)) && (!(replicas & bit(r->leader)) || (isr & bit(r->leader)));
    if (elected && !was_proposed)
        v = judge(r, img, p);
    for (broker_id id = 0; id < REPLICA_SET_IDS; id++) {
        bool removed = !(replicas & bit(id)), in_sync = id == p->leader || (joined & bit(id));
        if (removed || in_sync)
            r->of[id].earlier = DAMAGE_NONE;
        if (removed || (in_sync && is_back_damaged(r, img, id)))
            r->of[id].damage = DAMAGE_NONE;
        else if (in_sync && r->of[id].damage != DAMAGE_NONE) // the process had caught up before it died
            r->of[id].damage = r->of[id].latest;
    }
    r->isr = isr;
    r->filled &= replicas;
    r->elr = bits(partition_elr(p), p->elr_count);
    r->complete = ((p->leader >= 0 ? 0 : r->complete) | r->isr | r->elr) & replicas;
    r->leader = p->leader;
    if (p->leader >= 0)
        r->last_leader = p->leader;
    return v;
}
