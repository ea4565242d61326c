// SPDX-License-Identifier: Apache-2.0
// Keeps a replica's log start and role in line with the head of its remote tier.
//
// A leader's log start tells the tier to delete the objects below it. So where the log start is in doubt,
// after a crash or with a damaged file, it is the head's and never the local start.
#include "core/server/partition/tier/partition_tier.h"

#include "core/base/mem.h"
#include "core/recovery/founding.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_query.h"
#include "storage/log/tier/log_prefix.h"

static log_offset higher(log_offset a, log_offset b)
{
    return a > b ? a : b;
}

static log_offset lower(log_offset a, log_offset b)
{
    return a < b ? a : b;
}

static bool has_store(const struct partition *p)
{
    return p->env != NULL && p->env->store != NULL;
}

static bool is_tiered(const struct partition *p)
{
    return p->rules->tier.enabled && has_store(p);
}

static bool has_objects(const struct partition *p)
{
    return p->tier != NULL && p->tier->head.objects > 0;
}

// After a recovery of the metadata, the store may have a newer head until a leader has looked.
static bool head_is_current(const struct partition *p)
{
    return p->env == NULL || p->tier->head.generation >= atomic_load(&p->env->generation);
}

// A recovery that went without some broker may have made a stale replica the leader. If that served at once,
// it would give out offsets that the store has used, and its followers and readers would go back to its end.
// So it waits until its claim is committed. Only such a recovery, and a restore, make the leader epochs jump,
// so the leaders of any other do not wait.
bool partition_awaits_claim_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct remote_head *head = partition_head_locked(p);
    return head != NULL && !head_is_current(p) && !remote_head_is_off(head) && is_tiered(p) &&
           p->state.role == REPLICA_LEADER && p->state.epoch - FOUNDING_EPOCH_JUMP >= head->last_epoch &&
           p->tier->failed_generation < atomic_load(&p->env->generation);
}

// A prefix may reach beyond the head's end: the head is outdated, or the records are to be copied back.
bool partition_starts_remotely_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->tier == NULL || p->log == NULL)
        return false;
    return (has_objects(p) && p->state.log_start < p->tier->head.end) ||
           (plog_has_prefix(p->log) && p->state.log_start < plog_start_offset(p->log));
}

log_offset partition_start_to_reclaim_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct remote_head *head = partition_head_locked(p);
    if (head == NULL || p->log == NULL || !plog_has_prefix(p->log) ||
        !(remote_head_is_off(head) || head_is_current(p)))
        return -1;
    log_offset needed = higher(p->state.log_start, head->end);
    return needed < plog_start_offset(p->log) && partition_fit_locked(p, head) != REMOTE_CUT_OFF ? needed
                                                                                                 : -1;
}

static bool precedes_cut(const struct partition *p, const struct remote_head *head)
{
    return p->mirror != NULL && plog_is_loaded(p->log) && !remote_head_is_off(head) && head_is_current(p) &&
           partition_mirror_precedes_cut_locked(p, head->end);
}

static struct local_log describe(const struct partition *p, const struct remote_head *head)
{
    bool has_epoch = plog_is_loaded(p->log) && head->end > 0 && head->end != p->tier->verified_end;
    return (struct local_log){.log_start = p->state.log_start,
                              .local_start = partition_local_start_locked(p),
                              .log_end = p->state.log_end,
                              .epoch = has_epoch ? plog_epoch_of(p->log, head->end - 1) : -1,
                              .has_prefix = plog_has_prefix(p->log),
                              .precedes_cut = precedes_cut(p, head),
                              .bytes = (int64_t)plog_size(p->log),
                              .segment_bytes = p->rules->log->segment_bytes};
}

enum remote_fit partition_fit_locked(const struct partition *p, const struct remote_head *head)
{
    MUST_HOLD(&p->lock);
    struct local_log log = describe(p, head);
    return remote_fit_of(&log, head);
}

enum remote_restart partition_restart_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct remote_head *head = partition_head_locked(p);
    if (head == NULL)
        return REMOTE_RESTART_NO;
    struct local_log log = describe(p, head);
    // A follower can hear of a failback's records before it hears that the tier was cut for them.
    if (p->mirror != NULL && partition_mirror_is_cut_between_locked(p, head->last_epoch, log.epoch))
        return REMOTE_RESTART_NO;
    return remote_restart_of(&log, head, partition_state_in_isr(&p->state, p->state.self));
}

// Whether segments are missing that were never uploaded.
static bool has_gap(const struct partition *p)
{
    return has_objects(p) && plog_start_offset(p->log) > higher(p->tier->head.end, p->state.log_start) &&
           !plog_has_prefix(p->log);
}

log_offset partition_start_to_check_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (!partition_starts_remotely_locked(p))
        return p->state.log_start;
    return has_gap(p) ? plog_start_offset(p->log) : 0;
}

bool partition_lacks_epochs_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return has_objects(p) && plog_is_loaded(p->log) && p->state.log_start < plog_start_offset(p->log) &&
           plog_start_offset(p->log) <= p->tier->head.end && plog_epoch_of(p->log, p->state.log_start) < 0;
}

// Without the older epochs the leader cannot tell where a follower diverges. One that is at a gap skips it.
bool partition_sends_to_store_locked(struct partition *p, log_offset offset, leader_epoch last_epoch)
{
    MUST_HOLD(&p->lock);
    leader_epoch found;
    log_offset end;
    if (p->tier == NULL)
        return false;
    if (offset < plog_start_offset(p->log))
        return !has_gap(p) || offset < p->tier->head.end;
    return last_epoch >= 0 && partition_lacks_epochs_locked(p) &&
           !plog_end_of_epoch(p->log, last_epoch, &found, &end);
}

// Only records below the last stable offset are uploaded, so such a transaction has lost its marker. A
// mirror's copy gets that from its source again; one of its own would take the offset of another batch.
bool partition_has_lost_marker_locked(const struct partition *p, const struct producer_entry *e)
{
    MUST_HOLD(&p->lock);
    log_offset end = p->tier->head.end;
    if (p->mirror != NULL && partition_mirror_ends_in_copy_locked(p))
        return false;
    return e->txn_first_offset >= 0 && e->txn_first_offset < end &&
           (e->batches_count == 0 || e->batches[e->batches_count - 1].last_offset < end);
}

static bool lacks_markers(const struct partition *p)
{
    if (!plog_is_loaded(p->log) || plog_is_damaged(p->log))
        return false;
    const struct producer_states *producers = plog_producers(p->log);
    log_offset first = producers != NULL ? producer_states_first_open(producers) : -1;
    for (unsigned i = 0; first >= 0 && first < p->tier->head.end && i < producer_states_count(producers); i++)
        if (partition_has_lost_marker_locked(p, producer_states_at(producers, i)))
            return true;
    return false;
}

static bool is_online(const struct partition *p)
{
    return !p->deleted && p->log != NULL && !log_dir_is_offline(plog_dir(p->log));
}

bool partition_needs_tier_resync_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (!is_online(p))
        return false;
    if (p->tier_resyncing || partition_start_to_reclaim_locked(p) >= 0)
        return true;
    bool leads = p->state.role == REPLICA_LEADER;
    return has_objects(p) &&
           ((leads && lacks_markers(p)) ||
            ((leads || p->tier->has_expired) && !p->tier->sought_epochs && partition_lacks_epochs_locked(p)));
}

bool partition_needs_resyncer_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return partition_needs_tier_resync_locked(p) || (is_online(p) && p->tier->has_expired);
}

// An idle log is not loaded for this; the rest follows when it is.
static void raise_log_start(struct partition *p, log_offset start, struct wake_list *wl)
{
    start = lower(start, plog_is_loaded(p->log) ? p->state.log_end : plog_start_offset(p->log));
    if (start <= p->state.log_start ||
        (start > plog_start_offset(p->log) && plog_advance_start(p->log, start, NULL) != 0))
        return;
    (void)partition_state_log_start(&p->state, start);
    if (wl != NULL)
        partition_high_watermark_moved_locked(p, 0, wl);
}

void partition_tier_review_locked(struct partition *p, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    if (p->tier == NULL || p->log == NULL || p->deleted)
        return;
    const struct remote_head *head = partition_head_locked(p);
    raise_log_start(p, higher(p->tier->head.start, plog_prefix_start(p->log)), wl);
    if (!partition_starts_remotely_locked(p))
        raise_log_start(p, plog_start_offset(p->log), wl);
    partition_state_committed(&p->state, plog_start_offset(p->log));
    plog_set_high_watermark(p->log, p->state.high_watermark);
    bool served = !p->tier_resyncing;
    // A producer's next batch would join a transaction that has lost its marker.
    bool awaits_markers = !served && has_objects(p) && lacks_markers(p);
    p->tier_resyncing = p->state.role == REPLICA_LEADER && head != NULL &&
                        (awaits_markers || partition_fit_locked(p, head) != REMOTE_FITS);
    if (p->tier_resyncing && served && wl != NULL)
        partition_end_waits_locked(p, KE_NOT_LEADER_OR_FOLLOWER, wl);
    if (!p->tier->queued && p->env != NULL && partition_needs_resyncer_locked(p))
        p->env->resync_from_tier(p);
}

void partition_tier_note_damage_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    struct plog_damage first;
    if (!has_objects(p) || partition_expects_repair_locked(p) ||
        !partition_next_damage_locked(p, 0, &first) || first.to > p->tier->head.end)
        return;
    p->tier->has_expired = true;
    partition_tier_review_locked(p, NULL);
}

int partition_save_log_start_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->tier == NULL || p->log == NULL || p->deleted)
        return 0;
    const struct remote_head *head = partition_head_locked(p);
    // Nothing lowers the log start to the head's unless a prefix or an upload may lie in front of it. The
    // leader may have committed one that this broker has yet to see.
    bool has_remote = head != NULL && (!remote_head_is_off(head) || plog_has_prefix(p->log));
    bool matters =
        p->state.log_start > p->tier->head.start && (has_remote || (is_tiered(p) && head_is_current(p)));
    struct partition_log *log = p->log;
    log_offset start = p->state.log_start;
    int err = plog_prefix_save_start(log, matters ? start : -1, &p->lock, NULL);
    if (err == 0 && (!matters || p->state.log_start <= start)) // else another save follows
        plog_release_start(log);
    return err;
}

int partition_save_log_start(struct partition *p)
{
    mutex_lock(&p->lock);
    bool tiered = p->tier != NULL;
    mutex_unlock(&p->lock);
    if (!tiered)
        return 0;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    int err = partition_save_log_start_locked(p);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return err;
}

// A power failure can take the end of the log although a log start above it was saved. New records would get
// offsets that count as deleted, so the log continues at that start, as it does after a checkpoint.
static void continue_at_saved_start(struct partition *p)
{
    log_offset start = plog_prefix_start(p->log);
    if (start > p->state.log_end && plog_truncate_fully(p->log, start, NULL) == 0)
        (void)partition_state_log_start(&p->state, start);
}

// After a clean stop, a log is loaded at its first use, and only then found to be a copy. Its prefix would by
// then have moved the log start, or even emptied the log. So a prefix that no head bears out is believed only
// after the load.
static int open_prefix(struct partition *p, const struct remote_head *head, struct errmsg *why)
{
    int err = plog_prefix_open(p->log, why);
    if (err != 0 || plog_is_loaded(p->log) || plog_prefix_start(p->log) <= (head != NULL ? head->start : -1))
        return err;
    (void)plog_load(p->log, NULL); // its first use reports an error
    return plog_prefix_open(p->log, why);
}

void partition_tier_open(struct partition *p, const struct remote_head *head)
{
    if (p->log == NULL || (head == NULL && !p->rules->tier.enabled && !has_store(p)))
        return;
    struct errmsg why = {""};
    if (open_prefix(p, head, &why) != 0 && p->env != NULL)
        log_warn(p->env->log, "tier", "cannot read the remote prefix; the store's is used",
                 "log=%s-%d reason=%s", plog_topic(p->log), p->index, why.text);
    if (head == NULL && !is_tiered(p) && !plog_has_prefix(p->log))
        return;
    p->tier = mem_zalloc(sizeof *p->tier);
    if (head != NULL)
        p->tier->head = *head;
    continue_at_saved_start(p);
    log_offset local_start = p->state.log_start;
    p->state.log_start = lower(local_start, higher(p->tier->head.start, plog_prefix_start(p->log)));
    if (!partition_starts_remotely_locked(p))
        p->state.log_start = local_start;
}

void partition_tier_reconfigure_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->tier == NULL && is_tiered(p))
        p->tier = mem_zalloc(sizeof *p->tier);
    if (p->tier != NULL)
        p->tier->rests_until = 0;
}

void partition_set_head(struct partition *p, const struct remote_head *head, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    if (p->tier == NULL)
        p->tier = mem_zalloc(sizeof *p->tier);
    // After the metadata was lost, a first head that has objects was found in the store.
    if (partition_head_locked(p) == NULL && head->objects > 0 && head->generation > 0 && p->log != NULL)
        p->state.log_start = lower(p->state.log_start, higher(head->start, plog_prefix_start(p->log)));
    p->tier->sought_epochs &= head->branch == p->tier->head.branch && head->start < p->tier->head.end;
    p->tier->head = *head;
    p->tier->has_expired |= p->rules->is_from_backup && head->objects > 0; // see local_retention.c
    partition_tier_review_locked(p, wl);
    partition_wake_watches_locked(p, 0, true, wl);
    mutex_unlock(&p->lock);
}
