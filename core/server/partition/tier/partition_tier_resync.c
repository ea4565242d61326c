// SPDX-License-Identifier: Apache-2.0
// The steps of a resync from the tier:
//
//  1. Have the records repaired that the replica had left to the store, if the store has dropped them.
//  2. Take the head. If only the epoch history contradicts it, ask the batches, and believe them.
//  3. Without the locks, read the manifest and the last footer, and before a restart find the local
//     records' objects.
//  4. If the log does not fit, set aside what the tier does not have, and restart the log at the remote end.
//  5. As leader, write the markers that were lost with the old end of the log.
//
// A crash between any two steps leaves a log that still does not fit, or open transactions, and the next
// attempt finds either.
#include "core/server/partition/tier/partition_tier_resync.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/partition_cut.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/partition/partition_write.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/tier/footer.h"
#include "storage/repair/log_verify.h"

struct attempt {
    struct partition *p;
    leader_epoch follow_epoch;   // see partition_tier_resync
    leader_epoch epoch;          // of the replica at the second step
    struct remote_head head;     // at the second step
    struct remote_footer footer; // of its last segment; empty if it has none
    bool restored;               // that segment is another topic's, whose producers mean nothing here
    log_offset local_start;      // at the second step
    log_offset checked_end;      // the local records below it have their objects in the store
    bool restarts;               // the log did not fit at the second step
    struct plog_anchor anchor;   // of the restart
    struct partition_cut cut;    // zeroed unless the log was restarted
    int64_t marked_producer;     // whose marker is being written
    struct wake_list wl;         // sent at the end
    struct errmsg *why;          // the caller's
};

static time_ms now_of(const struct attempt *a)
{
    return node_wall(a->p->env->node);
}

static int check_locked(const struct attempt *a)
{
    MUST_HOLD(&a->p->lock);
    const struct partition *p = a->p;
    if (p->deleted || p->log == NULL || p->loss.has_resigned || !plog_is_loaded(p->log) ||
        p->state.epoch != a->epoch)
        return err_set(a->why, ERR_AGAIN, "the replica is not ready");
    const struct remote_head *head = &p->tier->head;
    if (head->branch != a->head.branch || head->start > a->head.end || head->end < a->head.end)
        return err_set(a->why, ERR_AGAIN, "the remote tier has changed");
    return 0;
}

// ---- before the store -----------------------------------------------------------------------------------

// The replica keeps the partition's log start, so an election cannot raise it. It also stays in the ISR.
static int reclaim_locked(struct attempt *a)
{
    MUST_HOLD(&a->p->lock);
    struct partition *p = a->p;
    log_offset start = p->deleted ? -1 : partition_start_to_reclaim_locked(p);
    if (start < 0)
        return 0;
    if (!plog_is_loaded(p->log))
        return err_set(a->why, ERR_AGAIN, "the replica is not ready");
    log_offset old_start = plog_start_offset(p->log);
    int err = plog_prefix_reclaim(p->log, start, a->why);
    if (err != 0)
        return err;
    log_info(p->env->log, "tier", "copying records that have left the store from another replica",
             "log=%s-%d first_offset=%lld last_offset=%lld", plog_topic(p->log), p->index, (long long)start,
             (long long)old_start - 1);
    if (p->move != NULL)
        p->move->truncated_to = 0;
    partition_request_repair_locked(p);
    partition_wake_watches_locked(p, 0, true, &a->wl);
    return plog_prefix_settle(p->log, start, &p->lock, a->why);
}

// Whether a verified batch confirms that the log contradicts the head. Damage or compaction can leave a wrong
// epoch history, and a restart would drop a good log for it.
static bool batch_contradicts(struct partition *p, const struct remote_head *head)
{
    struct plog_read_args args = {.offset = head->end - 1, .bound = p->state.log_end, .min_one = true};
    struct slice batch;
    bool contradicts = plog_read_verified(p->log, &args, NULL, &batch, NULL) == 0 && batch.len > 0 &&
                       batch_base_offset(batch.data) < head->end && batch_leader_epoch(batch.data) >= 0;
    mem_free((void *)(uintptr_t)batch.data);
    return contradicts;
}

static int begin_locked(struct attempt *a)
{
    MUST_HOLD(&a->p->lock);
    struct partition *p = a->p;
    if (partition_head_locked(p) == NULL)
        return err_set(a->why, ERR_AGAIN, "the leader has a remote tier that this broker does not know");
    a->head = p->tier->head;
    a->epoch = a->follow_epoch >= 0 ? a->follow_epoch : p->state.epoch;
    int err = check_locked(a);
    if (err != 0)
        return err;
    if (partition_fit_locked(p, &a->head) == REMOTE_DIVERGED && !batch_contradicts(p, &a->head)) {
        p->tier->verified_end = a->head.end;
        partition_tier_review_locked(p, &a->wl);
    }
    if (a->follow_epoch >= 0 && partition_fit_locked(p, &a->head) == REMOTE_FITS)
        return err_set(a->why, ERR_AGAIN, "the leader's log starts above the remote end known here");
    a->restarts =
        (p->tier_resyncing || a->follow_epoch >= 0) && partition_fit_locked(p, &a->head) != REMOTE_FITS;
    a->local_start = partition_local_start_locked(p);
    a->checked_end = p->state.log_end;
    return 0;
}

static int read_footer(struct attempt *a)
{
    struct object_store *store = a->p->env->store;
    if (a->head.objects == 0)
        return 0;
    if (store == NULL)
        return err_set(a->why, ERR_STATE, "the topic is tiered, but this broker has no store configured");
    struct remote_manifest manifest = {0};
    int err = remote_manifest_load(store, &a->head, a->p->index, &manifest, NULL, a->why);
    const struct remote_entry *last =
        err == 0 && manifest.segments_count > 0 ? &manifest.segments[manifest.segments_count - 1] : NULL;
    if (last != NULL && last->end == a->head.end) {
        a->restored = !uuid_equal(last->ref.place.topic, a->p->topic_id);
        err = remote_footer_load(store, last, a->p->index, &a->footer, NULL, a->why);
    } else if (err == 0) {
        err = err_set(a->why, ERR_CORRUPT, "the manifest does not end at the remote end");
    }
    remote_manifest_fini(&manifest);
    return err;
}

// ERR_EXISTS ends the walk.
static int check_object_cb(void *data, const struct remote_entry *segment)
{
    struct attempt *a = data;
    struct remote_footer footer;
    if (segment->base >= a->checked_end)
        return ERR_EXISTS;
    int err = remote_footer_load(a->p->env->store, segment, a->p->index, &footer, NULL, a->why);
    remote_footer_fini(&footer);
    if (err != ERR_NOTFOUND && err != ERR_CORRUPT)
        return err;
    a->checked_end = segment->base > a->local_start ? segment->base : a->local_start;
    return ERR_EXISTS;
}

// Finds the local records' objects before a restart, since the log may have records that the store has lost.
static int check_objects(struct attempt *a)
{
    if (!a->restarts || a->local_start >= a->checked_end)
        return 0;
    int err = remote_segments_each(a->p->env->store, &a->head, a->p->index, a->local_start, check_object_cb,
                                   a, NULL, a->why);
    return err == ERR_EXISTS ? 0 : err;
}

// ---- the restart ----------------------------------------------------------------------------------------

static struct plog_anchor anchor_of(const struct attempt *a)
{
    const struct partition *p = a->p;
    log_offset start = p->state.log_start > p->tier->head.start ? p->state.log_start : p->tier->head.start;
    return (struct plog_anchor){
        .log_start = start < a->head.end ? start : a->head.end,
        .offset = a->head.end,
        .epochs = {.list = a->footer.epochs, .count = a->footer.epochs_count},
        .producers = slice_of(a->footer.producers, a->restored ? 0 : a->footer.producers_bytes),
        .recent_batches = slice_of(a->footer.recent_batches, a->footer.recent_batches_bytes)};
}

// Below this offset the log has only records that the tier has too, or has deleted.
static log_offset shared_end(struct partition *p, const struct plog_anchor *anchor)
{
    log_offset end = p->state.log_end < anchor->offset ? p->state.log_end : anchor->offset;
    log_offset start = partition_local_start_locked(p);
    while (end > start && end > anchor->log_start) {
        leader_epoch own = plog_epoch_of(p->log, end - 1), remote = epoch_cache_at(&anchor->epochs, end - 1);
        if (own >= 0 && own == remote)
            return end;
        log_offset own_start = own >= 0 ? plog_start_after_epoch(p->log, own - 1) : 0;
        log_offset remote_start = remote >= 0 ? epoch_cache_start_after(&anchor->epochs, remote - 1) : 0;
        end = own_start > remote_start ? own_start : remote_start;
    }
    return end > start ? end : start;
}

// The log start may have risen while the records were copied.
static int recheck_restart(void *data, struct errmsg *why)
{
    struct attempt *a = data;
    a->anchor = anchor_of(a);
    return check_locked(a);
}

// What a failback has cut off is a tail, however the replica comes to lose it, and the rest is copied again.
// Neither is a loss of committed records.
static void describe_mirror_cut(struct attempt *a)
{
    struct partition *p = a->p;
    struct plog_cutoff *cutoff = &a->cut.cutoff;
    struct mirror_cut cut = partition_mirror_cut_locked(p);
    if (partition_fit_locked(p, &a->head) == REMOTE_CUT_OFF) {
        cutoff->reason = ASIDE_REPLACED;
        cutoff->offset = a->head.end;
    } else if (!cut.is_due || partition_mirror_head_precedes_cut_locked(p, &a->head)) {
        return;
    }
    a->cut.saves_cutoff = partition_local_start_locked(p) < p->state.log_end;
    if (!cut.is_due)
        return;
    partition_mirror_name_cutoff_locked(p, cutoff);
    cutoff->offset = cutoff->offset < cut.offset ? cutoff->offset : cut.offset;
    cutoff->needs_room = p->state.role == REPLICA_LEADER && !cut.ends_drill;
}

// Whether the tier has other records at `offset`, where this log has committed ones. An unclean election is
// listed as a loss, but a recovery of the metadata is not, so after one the replica must report that itself.
static bool loses_committed(const struct attempt *a, log_offset offset)
{
    struct partition *p = a->p;
    if (a->head.generation == 0 || p->mirror != NULL || offset >= p->state.high_watermark ||
        offset < a->anchor.log_start)
        return false;
    leader_epoch own = plog_epoch_of(p->log, offset), remote = epoch_cache_at(&a->anchor.epochs, offset);
    return own >= 0 && remote >= 0 && own != remote;
}

static int restart_locked(struct attempt *a)
{
    MUST_HOLD(&a->p->lock);
    struct partition *p = a->p;
    log_offset old_end = p->state.log_end;
    a->anchor = anchor_of(a);
    log_offset shared = shared_end(p, &a->anchor);
    log_offset start = partition_local_start_locked(p);
    log_offset lost_from = loses_committed(a, shared) ? shared : -1;
    if (lost_from >= 0) // before the cut, as in partition_truncate.c
        partition_store_removal_locked(p, REPORT_TRUNCATED, lost_from, p->state.high_watermark);
    bool store_lacks_some = a->checked_end < shared;
    if (store_lacks_some)
        shared = a->checked_end > start ? a->checked_end : start;
    a->cut = (struct partition_cut){
        .cutoff = {.reason = shared < p->state.high_watermark ? ASIDE_COMMITTED : ASIDE_UNCONFIRMED,
                   .now = now_of(a),
                   .offset = shared},
        .saves_cutoff = shared < old_end,
        .anchor = &a->anchor,
        .recheck = recheck_restart,
        .data = a};
    if (p->mirror != NULL)
        describe_mirror_cut(a);
    // These may be the last copies of their records, so a full disk makes the replica wait and not drop them.
    a->cut.cutoff.needs_room |= store_lacks_some;
    int err = partition_cut_locked(p, &a->cut, &a->wl, a->why);
    if (lost_from >= 0 && a->cut.was_tried)
        partition_report_removal_locked(p, REPORT_TRUNCATED, lost_from, a->cut.old_high_watermark);
    else if (lost_from >= 0)
        partition_drop_removal_locked(p, REPORT_TRUNCATED);
    bool leads = p->state.role == REPLICA_LEADER;
    if (err == 0)
        log_write(p->env->log, leads && !a->restored ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "tier",
                  "restarted the log at the remote end",
                  "log=%s-%d role=%s epoch=%d old_end=%lld new_end=%lld", plog_topic(p->log), p->index,
                  leads ? "leader" : "follower", p->state.epoch, (long long)old_end, (long long)a->head.end);
    return err;
}

// ---- lost markers ---------------------------------------------------------------------------------------

static bool was_aborted(const struct attempt *a, const struct producer_entry *e)
{
    for (uint32_t i = 0; i < a->footer.aborted_count; i++)
        if (a->footer.aborted[i].producer_id == e->producer_id &&
            a->footer.aborted[i].last_offset >= a->head.end)
            return true;
    return false;
}

// The first producer whose transaction has lost its marker; NULL none.
static const struct producer_entry *find_lost_marker(struct partition *p)
{
    const struct producer_states *producers = plog_producers(p->log);
    unsigned count = producers != NULL && !plog_is_damaged(p->log) ? producer_states_count(producers) : 0;
    for (unsigned i = 0; i < count; i++)
        if (partition_has_lost_marker_locked(p, producer_states_at(producers, i)))
            return producer_states_at(producers, i);
    return NULL;
}

// The coordinator may have written the marker meanwhile.
static int recheck_marker(void *data, struct errmsg *why)
{
    struct attempt *a = data;
    int err = check_locked(a);
    const struct producer_entry *e =
        err == 0 && a->head.end == a->p->tier->head.end ? find_lost_marker(a->p) : NULL;
    return e != NULL && e->producer_id == a->marked_producer
               ? 0
               : err_set(why, ERR_AGAIN, "the replica has changed");
}

static int end_transactions_locked(struct attempt *a)
{
    MUST_HOLD(&a->p->lock);
    struct partition *p = a->p;
    for (const struct producer_entry *e; (e = find_lost_marker(p)) != NULL;) {
        struct txn_marker marker = {.producer_id = e->producer_id,
                                    .producer_epoch = e->producer_epoch,
                                    .commit = !was_aborted(a, e),
                                    .coordinator_epoch = e->coordinator_epoch > 0 ? e->coordinator_epoch : 0};
        a->marked_producer = marker.producer_id;
        int err = partition_append_marker_locked(p, &marker, now_of(a), recheck_marker, a, &a->wl, a->why);
        if (err != 0)
            return err;
        log_warn(p->env->log, "tier", "wrote the lost marker of a tiered transaction again",
                 "log=%s-%d producer_id=%lld outcome=%s", plog_topic(p->log), p->index,
                 (long long)marker.producer_id, marker.commit ? "commit" : "abort");
    }
    return 0;
}

// ---- after the store ------------------------------------------------------------------------------------

static int finish_locked(struct attempt *a)
{
    MUST_HOLD(&a->p->lock);
    struct partition *p = a->p;
    int err = check_locked(a);
    if (err != 0)
        return err;
    if ((p->tier_resyncing || a->follow_epoch >= 0) && partition_fit_locked(p, &a->head) != REMOTE_FITS)
        err = a->restarts ? restart_locked(a) : err_set(a->why, ERR_AGAIN, "the replica has changed");
    bool fits = err == 0 && a->head.objects > 0 && partition_fit_locked(p, &a->head) == REMOTE_FITS;
    if (fits && partition_lacks_epochs_locked(p) && plog_start_offset(p->log) <= a->head.end) {
        struct plog_anchor anchor = anchor_of(a);
        err = plog_prefix_adopt(p->log, &anchor, NULL, a->why);
    }
    if (fits && p->state.role == REPLICA_LEADER && a->head.end == p->tier->head.end) {
        int failed = end_transactions_locked(a);
        err = err != 0 ? err : failed;
    }
    p->tier->sought_epochs |= a->head.objects > 0 && p->tier->head.start < a->head.end;
    partition_tier_review_locked(p, &a->wl);
    partition_wake_watches_locked(p, 0, true, &a->wl);
    return err;
}

static int lock_and_run(struct attempt *a, int (*step)(struct attempt *a))
{
    mutex_lock(&a->p->io_lock);
    mutex_lock(&a->p->lock);
    int err = step(a);
    mutex_unlock(&a->p->lock);
    mutex_unlock(&a->p->io_lock);
    wake_list_send(&a->wl);
    return err;
}

int partition_tier_resync(struct partition *p, leader_epoch follow_epoch, struct errmsg *why)
{
    struct attempt a = {.p = p, .follow_epoch = follow_epoch, .why = why};
    (void)partition_load(p); // the first steps notice a failure
    int err = lock_and_run(&a, reclaim_locked);
    if (err == 0)
        err = lock_and_run(&a, begin_locked);
    if (err == 0)
        err = read_footer(&a);
    if (err == 0)
        err = check_objects(&a);
    if (err == 0)
        err = lock_and_run(&a, finish_locked);
    partition_cut_checkpoint(&a.cut);
    remote_footer_fini(&a.footer);
    return err;
}
