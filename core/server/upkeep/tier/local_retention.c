// SPDX-License-Identifier: Apache-2.0
// Every replica applies local retention by itself and by its own clock, as the store keeps the records.
//
// A segment goes only if:
//  - it ends at or below the committed remote end and the high watermark;
//  - it does not hold the last batch of a mirror's copy, unless a copy waits for room;
//  - the log fits the head, so that the store has the same records;
//  - the producer snapshot at its end is on disk;
//  - this broker has just found its objects in the store, and the manifest that lists them.
//
// The last step waits for the store, so it runs on the tier resyncer's pool. Its result is never kept.
//
// A replay skips a damaged range, and only the repair of that range corrects the producer state. If the range
// simply went with its segment, the replica would keep a transaction open that has ended, or take a
// producer's batch for a retry or a retry for a new batch. So the replica first replays the store's copy.
//
// The restore of a backup writes months of records between two retention checks. So a topic from a backup is
// checked after each upload too. If a restore still finds no room, such topics yield all that they have on
// that disk: their active segments alone could fill it, and would stay until they were full.
#include "core/server/upkeep/tier/local_retention.h"

#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/partition/tier/remote_objects.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/tier/producer_replay.h"

#define FLUSHES_MAX 8 // for one run; each covers a limited number of segments
#define CHECKS_MAX 32 // objects for one deletion, so that the first check is still fresh then

static bool is_usable(const struct partition *p)
{
    return p->tier != NULL && p->log != NULL && !p->deleted && p->env->store != NULL;
}

// The end of the last range below `bound` that no other replica can repair; 0 none.
static log_offset damage_below(const struct partition *p, log_offset bound)
{
    log_offset end = 0;
    struct plog_damage d;
    while (!partition_expects_repair_locked(p) && partition_next_damage_locked(p, end, &d) && d.to <= bound)
        end = d.to;
    return end;
}

// A copy notices by its last batch that the source has lost records and given their offsets to others. That
// batch stays here, so that a new leader does not have to wait for the store. But a copy that waits for room
// appends nothing, so it would wait for ever for the room of its own last segment.
static bool keeps_last_batch(const struct partition *p)
{
    return p->mirror != NULL && !plog_is_damaged(p->log) && partition_mirror_ends_in_copy_locked(p) &&
           !atomic_load(&replica_dir_of(p->env, plog_dir(p->log))->copy_lacks_room);
}

// The offset below which local segments may go. None may while the tier is being turned off and deleted.
static log_offset bound_of(const struct partition *p)
{
    const struct remote_head *head = &p->tier->head;
    if (p->rules->tier.delete_on_disable)
        return 0;
    log_offset uploaded = head->objects > 0 ? head->end : 0;
    if (uploaded > 0 && uploaded >= p->state.log_end && keeps_last_batch(p))
        uploaded = p->state.log_end - 1;
    return uploaded < p->state.high_watermark ? uploaded : p->state.high_watermark;
}

static struct plog_local_retention rules_of(const struct partition *p, time_ms now)
{
    log_offset bound = bound_of(p);
    return (struct plog_local_retention){.now = now,
                                         .keep_ms = p->rules->tier.local_retention_ms,
                                         .keep_bytes = p->rules->tier.local_retention_bytes,
                                         .bound = bound,
                                         .damaged = damage_below(p, bound),
                                         .yielded = p->tier->yield_end};
}

// Asked again whenever the lock was released, because the tier may have been turned off meanwhile.
static bool may_drop_below(struct partition *p, log_offset offset)
{
    return partition_may_locked(p, WORK_CLEAN) && offset > partition_local_start_locked(p) &&
           offset <= bound_of(p) && partition_fit_locked(p, &p->tier->head) == REMOTE_FITS;
}

// `below` is 0 unless segments may go.
static struct plog_local_expiry expire_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    time_ms now = node_wall(p->env->node);
    struct plog_local_expiry expiry = {0};
    bool uploads = p->rules->tier.enabled && !p->rules->tier.frozen;
    if (!is_usable(p) || (!uploads && !partition_starts_remotely_locked(p)) ||
        (!plog_is_loaded(p->log) && now <= p->tier->rests_until))
        return expiry;
    struct plog_local_retention rules = rules_of(p, now);
    int err = plog_local_expire(p->log, &rules, &p->lock, &expiry, NULL);
    p->tier->rests_until = expiry.rests_until;
    if (err != 0 || !may_drop_below(p, expiry.below))
        expiry.below = 0;
    return expiry;
}

static void lock_both(struct partition *p)
{
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
}

static void unlock_both(struct partition *p)
{
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
}

void local_retention_run(struct partition *p, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    bool usable = is_usable(p), start_lags = usable && p->state.log_start < p->tier->head.start;
    mutex_unlock(&p->lock);
    if (start_lags)
        (void)partition_load(p);
    if (!usable)
        return;
    lock_both(p);
    p->tier->has_expired |= expire_locked(p).below > 0;
    partition_tier_review_locked(p, wl);
    unlock_both(p);
}

void local_retention_yield(struct partition *p, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    if (is_usable(p) && p->rules->is_from_backup && partition_local_start_locked(p) < p->state.log_end) {
        p->tier->yield_end = p->state.log_end;
        p->tier->rests_until = 0;
        p->tier->has_expired = true;
        partition_tier_review_locked(p, wl);
    }
    mutex_unlock(&p->lock);
}

// ---- with the store -------------------------------------------------------------------------------------
// The producer state at the end of a segment whose damage hides producers.
enum replay_state {
    REPLAY_NONE,
    REPLAY_DONE,
    REPLAY_IMPOSSIBLE, // waiting would only fill the disk, so the replica keeps the state that it has
};

struct release {
    struct partition *p;
    struct remote_head head; // when the check began
    log_offset from, below;  // the expired offsets
    log_offset safe;         // the store has all from `from` up to here
    unsigned checks;         // so far
    enum replay_state replay;
    struct producer_states *producers; // at `safe`, after REPLAY_DONE
    struct wake_list wl;               // sent at the end
    struct errmsg *why;                // the caller's
};

static void find_expired(struct release *r)
{
    struct partition *p = r->p;
    for (unsigned flushes = 0; flushes <= FLUSHES_MAX; flushes++) {
        lock_both(p);
        struct plog_local_expiry expiry = expire_locked(p);
        r->head = p->tier->head;
        r->safe = r->from = expiry.below > 0 ? partition_local_start_locked(p) : 0;
        r->below = expiry.flushed ? expiry.below : 0;
        unlock_both(p);
        if (expiry.below == 0 || expiry.flushed)
            return;
        (void)replica_flush_partition(p, &r->wl);
    }
}

// ERR_EXISTS ends the walk. Offsets in a gap between two objects were lost before their upload.
static int check_cb(void *data, const struct remote_entry *segment)
{
    struct release *r = data;
    int err = segment->base < r->below ? remote_object_ensure(r->p, &r->head, segment, NULL, r->why) : 0;
    if (err != 0)
        return err;
    r->safe = segment->end < r->below ? segment->end : r->below;
    bool frees_a_segment = true;
    if (++r->checks >= CHECKS_MAX) {
        mutex_lock(&r->p->lock);
        frees_a_segment = !is_usable(r->p) || plog_segment_base_of(r->p->log, r->safe) > r->from;
        mutex_unlock(&r->p->lock);
    }
    return r->safe == r->below || (r->checks >= CHECKS_MAX && frees_a_segment) ? ERR_EXISTS : 0;
}

static void give_up_replay_locked(struct release *r)
{
    MUST_HOLD(&r->p->lock);
    struct partition *p = r->p;
    r->replay = REPLAY_IMPOSSIBLE;
    log_warn(p->env->log, "tier", "deleting a damaged segment without correcting the producer state",
             "log=%s-%d end_offset=%lld reason=%s", plog_topic(p->log), p->index, (long long)r->safe,
             r->why->text);
}

// A segment that hides producers goes in a run of its own, so that a failure keeps no older segment. Returns
// the offset from which to replay, with the state there in `producers`; -1 if no such segment goes in this
// run.
static log_offset begin_replay_locked(struct release *r, int *err)
{
    MUST_HOLD(&r->p->lock);
    struct partition *p = r->p;
    struct plog_hiding_segment hiding;
    if (!is_usable(p) || !plog_first_hiding_segment(p->log, &hiding) || hiding.end > r->safe)
        return -1;
    r->safe = hiding.base > r->from ? hiding.base : hiding.end;
    if (hiding.base > r->from)
        return -1;
    // The whole segment is taken from the store, as far as it is there, since more of it may have rotted
    // unseen.
    log_offset from = r->head.start > hiding.base ? r->head.start : hiding.base;
    r->producers = producer_states_new();
    *err = plog_prefix_producers_at(p->log, from < hiding.end ? from : hiding.end, r->producers, r->why);
    partition_note_damage_locked(p);
    return from;
}

// A commit removes the former manifest, so an object counts as lost only while the head stays the same.
static int replay_producers(struct release *r)
{
    struct partition *p = r->p;
    int err = 0;
    lock_both(p);
    log_offset from = begin_replay_locked(r, &err);
    unlock_both(p);
    if (from < 0)
        return 0;
    if (err == 0)
        err = remote_producers_replay(p->env->store, &r->head, p->index, from, r->safe, r->producers, r->why);
    mutex_lock(&p->lock);
    if (err == 0)
        r->replay = REPLAY_DONE;
    else if ((err == ERR_NOTFOUND || err == ERR_CORRUPT || err == ERR_NOSPACE) && is_usable(p) &&
             remote_id_equal(p->tier->head.id, r->head.id))
        give_up_replay_locked(r);
    mutex_unlock(&p->lock);
    return r->replay == REPLAY_NONE ? err : 0;
}

static int adopt_producers_locked(struct release *r, log_offset below)
{
    MUST_HOLD(&r->p->lock);
    struct partition *p = r->p;
    struct plog_hiding_segment hiding;
    if (!plog_first_hiding_segment(p->log, &hiding) || hiding.end > below || r->replay == REPLAY_IMPOSSIBLE)
        return 0;
    if (r->replay == REPLAY_NONE || below != r->safe)
        return err_set(r->why, ERR_AGAIN, "the replica has changed");
    int err = plog_prefix_adopt_producers(p->log, below, r->producers, r->why);
    partition_wake_watches_locked(p, 0, true, &r->wl); // the last stable offset may have risen
    if (err != ERR_NOSPACE)
        return err;
    give_up_replay_locked(r);
    return 0;
}

// Drops the checked segments. The rules apply again, as they may have changed while the store was asked.
static int drop_locked(struct release *r, bool *dropped)
{
    MUST_HOLD(&r->p->lock);
    struct partition *p = r->p;
    struct plog_local_expiry expiry = expire_locked(p);
    if (expiry.below == 0 || p->tier->head.branch != r->head.branch ||
        partition_local_start_locked(p) < r->from)
        return 0;
    log_offset below = plog_segment_base_of(p->log, r->safe < expiry.below ? r->safe : expiry.below);
    log_offset from = partition_local_start_locked(p);
    int err = may_drop_below(p, below) ? adopt_producers_locked(r, below) : 0;
    *dropped = err == 0 && may_drop_below(p, below) &&
               plog_prefix_prepare(p->log, p->state.log_start, below, &p->lock, NULL) == 0 &&
               may_drop_below(p, below) && plog_advance_start(p->log, below, NULL) == 0;
    if (*dropped)
        log_info(p->env->log, "tier", "retention deleted local segments that the store has",
                 "log=%s-%d rule=%s from=%lld to=%lld", plog_topic(p->log), p->index, expiry.rule,
                 (long long)from, (long long)below);
    partition_note_damage_locked(p);
    partition_tier_review_locked(p, &r->wl);
    return err;
}

int local_retention_release(struct partition *p, bool *dropped, struct errmsg *why)
{
    struct release r = {.p = p, .why = why};
    find_expired(&r);
    int err = r.below > r.from
                  ? remote_segments_each(p->env->store, &r.head, p->index, r.from, check_cb, &r, NULL, why)
                  : 0;
    err = err == ERR_EXISTS ? 0 : err;
    log_offset checked = r.safe;
    int failed = r.safe > r.from ? replay_producers(&r) : 0;
    *dropped = false;
    lock_both(p);
    if (failed == 0 && r.safe > r.from)
        failed = drop_locked(&r, dropped);
    err = failed != 0 ? failed : err;
    // Damaged segments take the older epochs with them. The tier resyncer's next attempt reads the store's.
    bool needs_epochs = *dropped && partition_lacks_epochs_locked(p);
    p->tier->sought_epochs &= !needs_epochs;
    p->tier->has_expired = err != 0 || needs_epochs || (*dropped && r.safe < checked);
    unlock_both(p);
    wake_list_send(&r.wl);
    producer_states_free(r.producers);
    return err;
}
