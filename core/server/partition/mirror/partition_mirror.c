// SPDX-License-Identifier: Apache-2.0
// The leader's work on a mirrored log: appends, and the fork of a promotion.
//
// The metadata names an epoch for the cut and one for the fork. Every leader compares its own log with them,
// so neither depends on how far an earlier leader has come.
#include "core/server/partition/mirror/partition_mirror.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/replica_rules/mirror/mirror_rules.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/mirror/partition_mirror_priv.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_write.h"
#include "storage/log/log_damage.h"
#include "storage/log/log_indexes.h"
#include "storage/log/log_prepare.h"
#include "storage/repair/log_verify.h"

const char *mirror_phase_name(enum mirror_phase phase)
{
    static const char *const names[] = {"unknown", "checking", "copying",   "retrying", "paused",
                                        "stopped", "waiting",  "promoting", "promoted"};
    return names[phase];
}

void partition_set_mirror(struct partition *p, const struct mirrored_partition *role)
{
    mutex_lock(&p->lock);
    if (!p->mirror || (p->mirror->role.mode != role->mode && role->mode != MIRROR_MODE_PROMOTED)) {
        mem_free(p->mirror);
        p->mirror = mem_alloc(sizeof *p->mirror);
        *p->mirror =
            (struct partition_mirror){.progress = {.phase = MIRROR_PHASE_CHECKING, .source_end = -1}};
    }
    p->mirror->forked &= p->mirror->role.fork_epoch == role->fork_epoch;
    p->mirror->role = *role;
    p->mirror->role.stop = SLICE_NULL;
    mutex_unlock(&p->lock);
}

void partition_mirror_resign_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    p->mirror->forked = false;
    p->mirror->progress = (struct mirror_progress){.phase = MIRROR_PHASE_CHECKING, .source_end = -1};
}

log_offset partition_mirror__start_of_epoch(const struct partition *p, leader_epoch epoch)
{
    log_offset start = plog_start_after_epoch(p->log, epoch - 1);
    return start >= 0 && start < p->state.log_end ? start : p->state.log_end;
}

static int check_role_locked(struct partition *p, leader_epoch epoch, enum mirror_mode mode,
                             struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    int16_t error = partition_check_locked(p, epoch, WORK_WRITE);
    if (error == KE_NONE && (!p->mirror || p->mirror->role.mode != mode))
        error = KE_NOT_LEADER_OR_FOLLOWER;
    return error == KE_NONE ? 0
                            : err_set(why, ERR_NOTLEADER, "the local replica: %s", kafka_error_name(error));
}

int partition_mirror__recheck(void *op, struct errmsg *why)
{
    const struct mirror_op *o = op;
    return check_role_locked(o->p, o->epoch, o->mode, why);
}

int partition_mirror__begin(struct mirror_op *op, struct errmsg *why)
{
    struct partition *p = op->p;
    int16_t error = partition_load(p);
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (error != KE_NONE && partition_check_locked(p, op->epoch, WORK_LEAD) == KE_NONE)
        return err_set(why, ERR_IO, "the local log cannot be loaded");
    return partition_mirror__recheck(op, why);
}

// Unlocks and asks for a due flush, because no producer waits for what a mirror appends.
static int unlock(struct partition *p, int err, struct wake_list *wl)
{
    bool is_due = p->log != NULL && plog_flush_due(p->log);
    mutex_unlock(&p->lock);
    if (is_due)
        partition_want_flush(p);
    wake_list_send(wl);
    return err;
}

int partition_mirror__end(struct mirror_op *op, int err)
{
    mutex_unlock(&op->p->io_lock);
    err = unlock(op->p, err, &op->wl);
    partition_cut_checkpoint(&op->cut);
    return err;
}

// ---- appends

static int append_locked(struct partition *p, struct slice batches, time_ms now, struct wake_list *wl,
                         struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    int err = partition_lead_batches_locked(p, batches, now, wl, why);
    if (err == 0)
        p->mirror->copied_bytes += (int64_t)batches.len;
    return err;
}

static int append_step(void *data, struct slice batches, struct errmsg *why)
{
    struct mirror_op *op = data;
    int err = partition_mirror__recheck(op, why);
    return err ? err : append_locked(op->p, batches, op->now, &op->wl, why);
}

static int check_end_locked(struct partition *p, log_offset log_end, struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    return p->state.log_end == log_end ? 0 : err_set(why, ERR_RANGE, "the local log has changed");
}

int partition_mirror_try_append(struct partition *p, leader_epoch epoch, log_offset log_end,
                                struct slice batches, time_ms now, struct errmsg *why)
{
    struct wake_list wl = {.count = 0};
    const struct log_dir *dir = partition_log_dir(p);
    if (!dir || log_dir_is_offline(dir)) // a thread that is stuck on that disk may hold the lock
        return err_set(why, ERR_OFFLINE, "%s", err_text(ERR_OFFLINE));
    mutex_lock(&p->lock);
    int err = check_role_locked(p, epoch, MIRROR_MODE_COPY, why);
    err = err ? err : check_end_locked(p, log_end, why);
    if (err == 0)
        err = plog_ready_bytes(p->log, batches, now) < batches.len ? ERR_AGAIN
                                                                   : append_locked(p, batches, now, &wl, why);
    return unlock(p, err, &wl);
}

int partition_mirror_append(struct partition *p, leader_epoch epoch, log_offset log_end,
                            const struct mirror_move *move, time_ms now, struct errmsg *why)
{
    struct mirror_op op = {.p = p, .epoch = epoch, .mode = MIRROR_MODE_COPY, .now = now};
    int err = partition_mirror__begin(&op, why);
    err = err ? err : check_end_locked(p, log_end, why);
    if (err == 0 && move->restart >= 0) {
        MUST(p->state.log_start == log_end);
        op.cut.cutoff = (struct plog_cutoff){.now = now, .offset = move->restart, .restart = true};
        err = partition_cut_locked(p, &op.cut, &op.wl, why);
    }
    err = err ? err : partition_append_in_steps_locked(p, move->records, now, append_step, &op, why);
    return partition_mirror__end(&op, err);
}

bool partition_mirror_follow_start(struct partition *p, leader_epoch epoch, log_offset start)
{
    struct wake_list wl = {.count = 0};
    mutex_lock(&p->lock);
    log_offset to = start < p->state.high_watermark ? start : p->state.high_watermark;
    if (to > p->state.log_start && check_role_locked(p, epoch, MIRROR_MODE_COPY, NULL) == 0 &&
        plog_is_loaded(p->log) && partition_advance_start_locked(p, to) == 0) {
        (void)partition_state_log_start(&p->state, to);
        partition_wake_watches_locked(p, 0, true, &wl);
    }
    bool done = p->state.log_start >= start;
    mutex_unlock(&p->lock);
    wake_list_send(&wl);
    return done;
}

// ---- the fork

static log_offset fork_offset_of(const struct partition *p)
{
    log_offset own = partition_mirror__start_of_epoch(p, p->mirror->role.fork_epoch),
               known = p->mirror->role.fork_offset;
    return own <= p->state.log_start && known >= 0 && known < own ? known : own;
}

// The reset comes first, and clients write only after the last abort. A log that has waited needs neither.
static bool has_fork(const struct partition *p)
{
    const struct partition_mirror *m = p->mirror;
    if (m->forked || p->state.epoch < m->role.fork_epoch || !plog_is_loaded(p->log))
        return m->forked;
    const struct producer_states *producers = plog_producers(p->log);
    if (producers == NULL) // the directory has just gone offline
        return false;
    log_offset fork = fork_offset_of(p), open = producer_states_first_open(producers);
    return fork == 0 || m->role.fork_kind == FORK_OF_ORIGINAL ||
           (fork < p->state.log_end && (open < 0 || open >= fork));
}

bool partition_mirror_ends_in_copy_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct mirrored_partition *role = &p->mirror->role;
    return role->mode == MIRROR_MODE_COPY || (role->mode == MIRROR_MODE_PROMOTED && !has_fork(p));
}

static int write_marker_locked(struct mirror_op *op, int64_t producer_id, int16_t producer_epoch,
                               struct errmsg *why)
{
    MUST_HOLD(&op->p->lock);
    struct txn_marker marker = {
        .producer_id = producer_id, .producer_epoch = producer_epoch, .coordinator_epoch = MARKER_FORK_EPOCH};
    return partition_append_marker_locked(op->p, &marker, op->now, partition_mirror__recheck, op, &op->wl,
                                          why);
}

static void note_abort_locked(struct partition *p, struct plog_aborted txn)
{
    MUST_HOLD(&p->lock);
    if (p->mirror->aborted_count == 0)
        p->mirror = mem_realloc(p->mirror, sizeof *p->mirror + MIRROR_TRANSACTIONS_MAX * sizeof txn);
    if (p->mirror->aborted_count < MIRROR_TRANSACTIONS_MAX)
        p->mirror->aborted[p->mirror->aborted_count++] = txn;
    if (p->env != NULL)
        log_warn(p->env->log, "mirror", "aborted a transaction that was open at the promotion",
                 "log=%s-%d producer_id=%lld first_offset=%lld", plog_topic(p->log), p->index,
                 (long long)txn.producer_id, (long long)txn.first_offset);
}

static int fork_locked(struct mirror_op *op, log_offset fork, struct errmsg *why)
{
    MUST_HOLD(&op->p->lock);
    struct partition *p = op->p;
    if (plog_damage_hides_producers(p->log) && partition_mirror__may_be_repaired_locked(p))
        return err_set(why, ERR_AGAIN, "the open transactions are not known until the log is repaired");
    int err = fork == p->state.log_end ? write_marker_locked(op, MARKER_FORK_PRODUCER, 0, why) : 0;
    while (err == 0) {
        const struct producer_entry *e = producer_states_oldest_open(plog_producers(p->log));
        if (e == NULL || e->txn_first_offset >= fork)
            break;
        struct plog_aborted txn = {e->producer_id, e->txn_first_offset};
        err = write_marker_locked(op, e->producer_id, e->producer_epoch, why);
        if (err == 0)
            note_abort_locked(p, txn);
    }
    return err;
}

// Makes a cut that a promotion has overtaken. Records that were uploaded meanwhile stay, since writes must go
// on. So does a compacted log with a tail, which only the end of a drill would mirror again.
static int cut_before_fork_locked(struct mirror_op *op, struct errmsg *why)
{
    MUST_HOLD(&op->p->lock);
    struct partition *p = op->p;
    const struct mirrored_partition *role = &p->mirror->role;
    if (role->fork_offset >= 0 || p->state.log_start == p->state.log_end ||
        partition_mirror__start_of_epoch(p, role->fork_epoch) < p->state.log_end)
        return 0;
    if (p->rules->log->cleanup_compact && role->cut_kind == CUT_OF_TAIL && role->fork_kind != FORK_OF_DRILL)
        return 0;
    int err = partition_mirror__cut_locked(op, why);
    return err == ERR_STATE || err == ERR_NOSPACE ? 0 : err;
}

static struct written_fork find_fork(const struct partition *p)
{
    const struct mirrored_partition *role = &p->mirror->role;
    log_offset fork = fork_offset_of(p);
    leader_epoch last = fork > p->state.log_start ? plog_epoch_of(p->log, fork - 1) : -1;
    return (struct written_fork){.offset = fork,
                                 .newest = p->mirror->newest,
                                 .keeps_tail = fork > role->cut_offset && last >= 0 && last < role->cut_epoch,
                                 .follows_cut = role->cut_epoch >= 0 && last >= role->cut_epoch};
}

// The present time stands in for a highest timestamp that is unknown or lies ahead, since one record from a
// fast clock would hide a restore. The last copied batch always counts. Releases the lock meanwhile.
static int note_newest_locked(struct mirror_op *op, struct errmsg *why)
{
    MUST_HOLD(&op->p->lock);
    struct partition *p = op->p;
    struct slice last;
    time_ms newest = plog_cached_max_timestamp(p->log);
    if (newest <= 0 || newest > op->now)
        newest = op->now;
    (void)partition_mirror__read_before_locked(p, fork_offset_of(p), &last, why);
    if (last.len > 0 && batch_max_timestamp(last.data) > newest)
        newest = batch_max_timestamp(last.data);
    mem_free((void *)(uintptr_t)last.data);
    p->mirror->newest = newest;
    return partition_mirror__recheck(op, why);
}

static bool drill_has_tail(const struct partition *p)
{
    const struct partition_mirror *m = p->mirror;
    return m->role.fork_kind == FORK_OF_DRILL && m->role.cut_kind != CUT_OF_DRILL && plog_is_loaded(p->log) &&
           has_fork(p) && find_fork(p).keeps_tail;
}

int partition_mirror_fork(struct partition *p, leader_epoch epoch, struct written_fork *fork, time_ms now,
                          struct errmsg *why)
{
    struct mirror_op op = {.p = p, .epoch = epoch, .mode = MIRROR_MODE_PROMOTED, .now = now};
    int err = partition_mirror__begin(&op, why);
    if (err == 0 && epoch < p->mirror->role.fork_epoch)
        err = err_set(why, ERR_NOTLEADER, "the epoch of the promotion has not begun");
    err = err ? err : cut_before_fork_locked(&op, why);
    if (err == 0 && !p->mirror->forked && p->mirror->role.fork_offset < 0)
        err = note_newest_locked(&op, why);
    if (err == 0)
        *fork = find_fork(p);
    if (err == 0 && !has_fork(p))
        err = fork_locked(&op, fork->offset, why);
    if (err == 0)
        p->mirror->forked = true;
    // A failback or a discard will cut at the fork, and an election may still take what is not committed.
    if (err == 0 && p->mirror->role.fork_offset != fork->offset && p->state.high_watermark < fork->offset)
        err = err_set(why, ERR_AGAIN,
                      "it takes writes, but its last copied records are not committed; start its other "
                      "replicas, or lower min.insync.replicas");
    return partition_mirror__end(&op, err);
}

// ---- restrictions

// The restrictions of a mirror's copy. It stays readable if the mirror has stopped, to save its records.
static restriction_set restrictions_of_copy(const struct partition *p)
{
    const struct partition_mirror *m = p->mirror;
    bool is_loaded = plog_is_loaded(p->log), is_due = is_loaded && partition_mirror__is_cut_due(p);
    bool may_be_due = is_loaded ? is_due : m->role.cut_epoch >= 0 && !m->role.cut_done;
    return restriction_if(RESTRICTION_MIRROR_COPY, true) | restriction_if(RESTRICTION_CUT_DUE, is_due) |
           restriction_if(RESTRICTION_CUTTING, may_be_due && m->progress.phase != MIRROR_PHASE_STOPPED);
}

static restriction_set restrictions_of_promoted(const struct partition *p)
{
    bool leads = p->state.role == REPLICA_LEADER && plog_is_loaded(p->log);
    return restriction_if(RESTRICTION_FORK_UNWRITTEN, leads && !has_fork(p)) |
           restriction_if(RESTRICTION_FORK_UNSTORED, p->mirror->role.fork_offset < 0) |
           restriction_if(RESTRICTION_DRILL_TAIL, leads && drill_has_tail(p));
}

bool partition_mirror_has_switched_locked(const struct partition *p, leader_epoch epoch)
{
    MUST_HOLD(&p->lock);
    return p->mirror->role.cut_epoch > epoch || p->mirror->role.fork_epoch > epoch;
}

restriction_set partition_mirror_restrictions_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct mirrored_partition *role = &p->mirror->role;
    restriction_set set = restriction_if(RESTRICTION_DRILL, role->fork_kind == FORK_OF_DRILL);
    if (role->mode == MIRROR_MODE_COPY)
        return set | restrictions_of_copy(p);
    if (role->mode == MIRROR_MODE_PROMOTED)
        return set | restrictions_of_promoted(p);
    return set | restriction_if(RESTRICTION_DEMOTED, role->mode == MIRROR_MODE_WAITING);
}

// Whether a marker ends no transaction, as when a producer aborts after the switch has refused its batch. A
// marker that repeats one which is not committed yet must wait for that one, so it does not count.
static bool ends_nothing(struct partition *p, const struct txn_marker *marker, log_offset next_offset)
{
    const struct producer_states *states = next_offset >= 0 ? plog_producers(p->log) : NULL;
    if (states == NULL || plog_damage_hides_producers(p->log) || plog_flush_due(p->log) ||
        p->state.high_watermark < next_offset)
        return false;
    const struct producer_entry *e = producer_states_find(states, marker->producer_id);
    return e == NULL || e->txn_first_offset < 0;
}

// A read-only partition must not grow. But a coordinator repeats its marker until it is acknowledged, so a
// refusal would keep a transaction open for ever, and the marker is skipped where it decides nothing. During
// a switch, a producer may also repeat a batch that the old source has stored. A refusal would make it send
// that batch to the other site too, so the retry is acknowledged.
enum mirror_admission partition_mirror_admit_locked(struct partition *p, const struct txn_marker *marker,
                                                    log_offset next_offset, int16_t *error)
{
    MUST_HOLD(&p->lock);
    restriction_set set = partition_restrictions_locked(p);
    bool is_copy = restriction_holds(set, RESTRICTION_MIRROR_COPY);
    bool is_demoted = restriction_holds(set, RESTRICTION_DEMOTED);
    if (marker != NULL && (is_copy || (is_demoted && ends_nothing(p, marker, next_offset)))) {
        if (is_demoted)
            producer_states_forget_transaction(plog_producers(p->log), marker->producer_id);
        return MIRROR_SKIPS_MARKER;
    }
    const struct restriction *r = restriction_against(set, marker != NULL ? WORK_MARK : WORK_PRODUCE);
    if (r == NULL)
        return MIRROR_ADMITS;
    *error = r->error;
    return is_demoted ? MIRROR_ADMITS_RETRY : MIRROR_REFUSES;
}

// ---- status

void partition_mirror_note(struct partition *p, leader_epoch epoch, const struct mirror_progress *progress)
{
    const struct log_dir *dir = partition_log_dir(p);
    if (dir != NULL && log_dir_is_offline(dir))
        return;
    mutex_lock(&p->lock);
    if (p->mirror != NULL && p->state.epoch == epoch) {
        struct mirror_progress *own = &p->mirror->progress;
        struct mirror_progress before = *own;
        *own = *progress;
        if (own->source_end < 0) {
            own->source_start = before.source_start;
            own->source_end = before.source_end;
        }
        own->whole_at = own->whole_at > before.whole_at ? own->whole_at : before.whole_at;
    }
    mutex_unlock(&p->lock);
}

static void list_transactions(struct partition *p, struct mirror_status *out)
{
    if (p->mirror->role.mode == MIRROR_MODE_PROMOTED) {
        out->transactions_count = p->mirror->aborted_count;
        memcpy(out->transactions, p->mirror->aborted, out->transactions_count * sizeof *out->transactions);
        return;
    }
    const struct producer_states *all = plog_is_loaded(p->log) ? plog_producers(p->log) : NULL;
    unsigned count = all != NULL && producer_states_first_open(all) >= 0 ? producer_states_count(all) : 0;
    for (unsigned i = 0; i < count && out->transactions_count < MIRROR_TRANSACTIONS_MAX; i++) {
        const struct producer_entry *e = producer_states_at(all, i);
        if (e->txn_first_offset >= 0)
            out->transactions[out->transactions_count++] =
                (struct plog_aborted){e->producer_id, e->txn_first_offset};
    }
}

// The end of the committed and durable records, which a promotion takes for an acknowledgement.
static log_offset committed_offset(const struct partition *p)
{
    log_offset durable = plog_flush_due(p->log) ? plog_durable_offset(p->log) : p->state.log_end;
    return durable < p->state.high_watermark ? durable : p->state.high_watermark;
}

static void fill_status(struct partition *p, time_ms now, struct mirror_status *out)
{
    const struct partition_mirror *m = p->mirror;
    const struct mirror_progress *progress = &m->progress;
    *out = (struct mirror_status){.phase = progress->phase,
                                  .log_start = p->state.log_start,
                                  .high_watermark = committed_offset(p),
                                  .log_end = p->state.log_end,
                                  .source_start = progress->source_end >= 0 ? progress->source_start : -1,
                                  .source_end = progress->source_end,
                                  .lag_records = -1,
                                  .lag_ms = -1,
                                  .copied_bytes = m->copied_bytes};
    list_transactions(p, out);
    log_offset have = m->role.fork_offset >= 0 ? m->role.fork_offset : out->high_watermark;
    if (out->source_end >= 0)
        out->lag_records = out->source_end > have ? out->source_end - have : 0;
    if (m->role.mode == MIRROR_MODE_COPY && progress->whole_at > 0)
        out->lag_ms = progress->is_whole || now < progress->whole_at ? 0 : now - progress->whole_at;
    if (m->role.mode == MIRROR_MODE_WAITING)
        out->phase = MIRROR_PHASE_WAITING;
    else if (m->role.mode != MIRROR_MODE_COPY)
        out->phase =
            m->role.mode == MIRROR_MODE_NONE || m->forked ? MIRROR_PHASE_PROMOTED : MIRROR_PHASE_PROMOTING;
    if (out->phase == progress->phase ||
        (m->role.mode == MIRROR_MODE_PROMOTED && progress->phase == MIRROR_PHASE_RETRYING))
        (void)snprintf(out->reason, sizeof out->reason, "%s", progress->reason);
    if (m->role.mode == MIRROR_MODE_PROMOTED && drill_has_tail(p)) {
        out->phase = MIRROR_PHASE_PROMOTING;
        (void)snprintf(out->reason, sizeof out->reason,
                       "it takes no writes of a drill while it has the tail of a failback; run 'kraft-admin "
                       "mirror discard'");
    }
}

bool partition_mirror_status(struct partition *p, time_ms now, struct mirror_status *out)
{
    const struct log_dir *dir = partition_log_dir(p);
    if (dir == NULL || log_dir_is_offline(dir))
        return false;
    mutex_lock(&p->lock);
    bool leads = p->mirror != NULL && partition_may_locked(p, WORK_LEAD);
    if (leads)
        fill_status(p, now, out);
    mutex_unlock(&p->lock);
    return leads;
}
