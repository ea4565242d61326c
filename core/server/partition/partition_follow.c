// SPDX-License-Identifier: Apache-2.0
// A follower's appends and truncations. Each checks the leader epoch under the partition's lock, so a late
// response of a former leader changes nothing.
#include "core/server/partition/partition_follow.h"

#include "core/base/prefetch.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_mirror.h"
#include "core/server/partition/partition_tier.h"
#include "core/server/partition/traffic.h"
#include "storage/log/log_damage.h"
#include "storage/log/log_purge.h"
#include "storage/log/log_keep.h"
#include "storage/log/log_prepare.h"
#include "storage/log/log_synced.h"

// Needs no lock: a thread that is stuck on a stalled disk may hold it for ever.
static bool is_offline(const struct partition *p, struct errmsg *why)
{
    const struct log_dir *dir = atomic_load(&p->dir);
    return dir != NULL && log_dir_is_offline(dir) &&
           err_set(why, ERR_OFFLINE, "%s", err_text(ERR_OFFLINE)) != 0;
}

static enum follow_result check(const struct partition *p, const struct follower_position *at,
                                struct errmsg *why)
{
    if (p->deleted || p->state.role != REPLICA_FOLLOWER || p->state.epoch != at->epoch)
        return FOLLOW_STALE;
    if (partition_awaits_decision(p) || (partition_is_apart_locked(p) && !partition_must_empty_locked(p))) {
        (void)err_set(why, ERR_AGAIN, "the controller has yet to store a restore of the partition");
        return FOLLOW_FAILED;
    }
    if (partition_check_locked(p, -1, false) == KE_NONE)
        return FOLLOW_READY;
    (void)err_set(why, ERR_OFFLINE, "%s", err_text(ERR_OFFLINE));
    return FOLLOW_FAILED;
}

// A log that holds all that retention.bytes asks for lacks nothing.
static bool start_is_unchecked(const struct partition *p)
{
    const struct log_config *c = p->rules->log;
    bool is_whole =
        c->cleanup_delete && c->retention_bytes >= 0 && plog_size(p->log) >= (uint64_t)c->retention_bytes;
    return p->state.unchecked_start > 0 && partition_start_to_check_locked(p) == p->state.unchecked_start &&
           !is_whole;
}

static enum follow_result read_position(struct partition *p, struct follower_position *at)
{
    at->last_epoch = plog_last_epoch(p->log);
    at->log_end = p->state.log_end;
    at->high_watermark = p->state.high_watermark;
    at->apart = partition_is_apart_locked(p);
    at->start_unchecked = at->apart || start_is_unchecked(p);
    if (!at->start_unchecked)
        p->state.unchecked_start = 0;
    at->log_start = at->start_unchecked && !at->apart ? p->state.unchecked_start : p->state.log_start;
    at->all_remote = partition_starts_remotely_locked(p) && plog_start_offset(p->log) == p->state.log_end;
    at->restart = partition_restart_locked(p);
    at->retention_ms = p->rules->log->cleanup_delete ? p->rules->log->retention_ms : -1;
    at->in_isr = partition_state_in_isr(&p->state, p->state.self);
    at->synced = p->rules->log->flush_messages == 1;
    at->throttled = !at->in_isr && throttled_partitions_has(&p->rules->throttled_followers, p->index);
    if (!plog_is_loaded(p->log))
        return FOLLOW_READY;
    log_offset synced = plog_durable_offset(p->log);
    bool is_due = plog_flush_due(p->log) || (synced < p->sync_below && synced < at->log_end);
    return is_due ? FOLLOW_UNFLUSHED : FOLLOW_READY;
}

enum follow_result partition_follow_position(struct partition *p, struct follower_position *at,
                                             struct errmsg *why)
{
    if (is_offline(p, why))
        return FOLLOW_FAILED;
    mutex_lock(&p->lock);
    enum follow_result result = check(p, at, why);
    if (result == FOLLOW_READY)
        result = read_position(p, at);
    mutex_unlock(&p->lock);
    return result;
}

void partition_follow_accept_start(struct partition *p)
{
    mutex_lock(&p->lock);
    p->state.unchecked_start = 0;
    mutex_unlock(&p->lock);
}

// The offsets are taken over even if the write fails: a higher log start may free a full disk.
static int append(struct partition *p, const struct follower_action *a, time_ms now, struct wake_list *wl,
                  struct errmsg *why)
{
    struct partition_state *s = &p->state;
    p->damage.start_over = NULL;
    plog_purge_inherit(p->log, a->purged_below, a->records);
    plog_inherit_epoch_limit(p->log, a->epoch_limit);
    int err = plog_append_copied(p->log, a->records, now, why);
    if (err == 0) {
        partition_extend_tail_locked(p, &a->records, 1);
        partition_appended_locked(p, a->records.len);
        log_synced_follows(p->log);
    }
    if (err == ERR_NOSPACE) // a full disk refuses without a message
        (void)err_set(why, err, "%s", err_text(err));
    bool moved = partition_state_learned(s, plog_end_offset(p->log), a->high_watermark, a->stock_leader);
    bool caught_up = s->log_end >= p->lost_end || (a->records.len == 0 && s->log_end >= a->high_watermark);
    if (a->step == FOLLOWER_APPEND && s->log_end >= a->high_watermark)
        p->loss.unrefilled = false;
    if (p->copying && (a->step == FOLLOWER_APPEND || a->records.len > 0) && s->log_end >= a->high_watermark) {
        p->sync_below = s->log_end;
        p->copying = false;
    }
    if (p->lost_end > 0 && caught_up && a->step == FOLLOWER_APPEND)
        partition_clear_loss_locked(p);
    traffic_add(p, TRAFFIC_REPLICATION_IN, (int64_t)a->records.len);
    p->follower_lag = a->high_watermark > s->log_end ? a->high_watermark - s->log_end : 0;
    log_offset start = a->log_start < s->high_watermark ? a->log_start : s->high_watermark;
    if (start > s->log_start && partition_advance_start_locked(p, start) == 0) {
        (void)partition_state_log_start(s, start);
        moved = true;
    }
    if (moved)
        partition_high_watermark_moved_locked(p, 0, wl);
    return err;
}

// A leader that has copied a compacted log does not know the epochs of which no record was left. It takes a
// follower's records of those for diverging, although later ones have only superseded them.
static bool is_compacted_away(const struct partition *p, const struct follower_action *a)
{
    return a->step == FOLLOWER_TRUNCATE && p->rules->log->cleanup_compact && a->epoch >= 0 &&
           a->epoch >= p->loss.whole_since && a->offset >= p->state.high_watermark;
}

static bool removes_committed(const struct partition_state *s, log_offset from)
{
    return from < s->high_watermark && s->log_start < s->high_watermark;
}

static void report_truncation(const struct partition *p, const struct follower_action *a)
{
    const struct partition_state *s = &p->state;
    log_offset end = plog_end_offset(p->log);
    if (p->env == NULL || end == s->log_end)
        return;
    bool committed = removes_committed(s, end) && !is_compacted_away(p, a);
    const char *message = "truncated the log to match the leader";
    if (committed)
        message = "truncated committed records that the leader does not have";
    else if (end > s->log_end)
        message = "restarted the log at the leader's log start";
    log_write(p->env->log, committed ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "replica", message,
              "log=%s-%d leader=%d epoch=%d old_end=%lld new_end=%lld high_watermark=%lld",
              plog_topic(p->log), p->index, s->leader, s->epoch, (long long)s->log_end, (long long)end,
              (long long)s->high_watermark);
    if (committed)
        partition_report_truncation_locked(p);
}

// Whether the records from `offset` on must be kept, and as what. The high watermark lags, so only membership
// of the ISR proves that the leader has every committed record.
static bool must_keep(const struct partition *p, const struct follower_action *a, log_offset offset,
                      enum aside_reason *reason)
{
    const struct partition_state *s = &p->state;
    if (a->step == FOLLOWER_RESTART) {
        // Before the first fetch, the leader has not said whether it has the end of this log.
        *reason = s->unchecked_start > 0 ? ASIDE_UNCONFIRMED : ASIDE_REPLACED;
        return a->start_over != NULL;
    }
    bool committed = removes_committed(s, offset);
    *reason = committed && !is_compacted_away(p, a) ? ASIDE_COMMITTED : ASIDE_UNCONFIRMED;
    return offset < s->log_end && (committed || !partition_state_in_isr(s, s->self));
}

void partition_report_kept_locked(const struct partition *p, const struct plog_keep *keep)
{
    MUST_HOLD(&p->lock);
    if (p->env == NULL)
        return;
    struct log_sink *log = p->env->log;
    p->env->aside_dropped += (int64_t)keep->dropped_bytes;
    p->env->aside_changed = true;
    if (keep->kept_bytes > 0)
        log_write(log, keep->reason >= ASIDE_COMMITTED ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "replica",
                  "kept the removed records in cutoff files",
                  "log=%s-%d offset=%lld bytes=%llu reason=%s dir=%s", plog_topic(p->log), p->index,
                  (long long)keep->offset, (unsigned long long)keep->kept_bytes,
                  aside_reason_name(keep->reason), keep->path);
    if (keep->dropped_bytes > 0)
        log_error(log, "replica", "dropped records that were to be kept, because the disk is full",
                  "log=%s-%d bytes=%llu", plog_topic(p->log), p->index,
                  (unsigned long long)keep->dropped_bytes);
}

// Releases the partition's lock while it copies and syncs. ERR_AGAIN: the replica has changed meanwhile.
static int cut_and_keep(struct partition *p, const struct follower_position *at,
                        const struct follower_action *a, struct plog_keep *keep, struct errmsg *why)
{
    int err = plog_keep_begin(p->log, keep, why);
    mutex_unlock(&p->lock);
    if (err == 0)
        err = plog_keep_run(keep, why);
    mutex_lock(&p->lock);
    if (err == 0 && check(p, at, why) != FOLLOW_READY)
        err = err_set(why, ERR_AGAIN, "the replica changed while its log was being set aside");
    if (err == 0) {
        err = plog_keep_cut(p->log, keep, why);
        // After the cut, so that a report that is still unsent ends when the log has been copied.
        if (err != ERR_AGAIN && a->start_over != NULL)
            partition_report_loss_locked(p, p->state.log_end);
    }
    if (p->env != NULL && a->start_over != NULL)
        log_warn(p->env->log, "replica", "copying the log again from the leader's log start",
                 "log=%s-%d old_start=%lld old_end=%lld new_start=%lld reason=%s", plog_topic(p->log),
                 p->index, (long long)p->state.log_start, (long long)p->state.log_end, (long long)a->offset,
                 a->start_over);
    partition_report_kept_locked(p, keep);
    plog_keep_fini(keep);
    return err;
}

static int truncate_log(struct partition *p, const struct follower_position *at,
                        const struct follower_action *a, time_ms now, struct wake_list *wl,
                        struct errmsg *why)
{
    struct plog_keep keep = {.now = now, .offset = a->offset, .restart = a->step == FOLLOWER_RESTART};
    if (!keep.restart) {
        leader_epoch found;
        log_offset own_end;
        (void)plog_end_of_epoch(p->log, a->epoch, &found, &own_end);
        keep.offset = follower_truncation_offset(at, a, own_end);
    }
    keep.whole = partition_is_apart_locked(p);
    keep.reason = ASIDE_COMMITTED;
    int err;
    if (keep.whole || (p->mirror != NULL && partition_mirror_keeps_locked(p, &keep)) ||
        must_keep(p, a, keep.offset, &keep.reason))
        err = cut_and_keep(p, at, a, &keep, why);
    else if (keep.restart)
        err = plog_truncate_fully(p->log, keep.offset, why);
    else
        err = plog_truncate_to(p->log, keep.offset, why);
    if (err == 0 && keep.whole)
        partition_emptied_locked(p, p->state.log_start, p->state.high_watermark);
    if (p->state.role != REPLICA_FOLLOWER || p->state.epoch != at->epoch)
        return err;
    if (!keep.restart)
        plog_drop_empty_epochs(p->log);
    if (a->start_over == NULL)
        report_truncation(p, a);
    log_offset copy_end = keep.restart ? 0 : plog_end_offset(p->log);
    if (p->move != NULL && copy_end < p->move->truncated_to)
        p->move->truncated_to = copy_end;
    partition_state_truncated(&p->state, plog_end_offset(p->log));
    if (keep.whole)
        p->state.unchecked_start = 0;
    if (keep.restart && plog_start_offset(p->log) == keep.offset)
        (void)partition_state_log_start(&p->state, keep.offset);
    partition_high_watermark_moved_locked(p, 0, wl);
    return err;
}

// A replica that is apart does nothing but start over.
static bool is_barred(const struct partition *p, const struct follower_action *a)
{
    return partition_is_apart_locked(p) && (a->step != FOLLOWER_RESTART || a->start_over == NULL);
}

// An idle follower leaves its log unloaded.
static bool would_block(struct partition *p, const struct follower_action *a, time_ms now)
{
    bool uses_log = a->records.len > 0 || a->log_start > p->state.log_start;
    return a->step != FOLLOWER_APPEND || (uses_log && partition_needs_load(p)) ||
           plog_ready_bytes(p->log, a->records, now) < a->records.len;
}

static enum follow_result carry_out(struct partition *p, struct follower_position *at,
                                    const struct follower_action *a, time_ms now, struct wake_list *wl,
                                    struct errmsg *why)
{
    if (p->state.log_end != at->log_end)
        return read_position(p, at);
    int err = a->step == FOLLOWER_APPEND ? 0 : truncate_log(p, at, a, now, wl, why);
    if (err == 0 && a->step != FOLLOWER_TRUNCATE)
        err = append(p, a, now, wl, why);
    return err == 0 ? read_position(p, at) : FOLLOW_FAILED;
}

enum follow_result partition_follow(struct partition *p, struct follower_position *at,
                                    const struct follower_action *a, time_ms now, struct wake_list *wl,
                                    struct errmsg *why)
{
    prefetch(p, sizeof *p);
    if (is_offline(p, why))
        return FOLLOW_FAILED;
    mutex_lock(&p->lock);
    if (p->log != NULL && a->records.len > 0)
        plog_prefetch(p->log);
    enum follow_result result = check(p, at, why);
    if (result == FOLLOW_READY && is_barred(p, a))
        result = read_position(p, at);
    else if (result == FOLLOW_READY)
        result = would_block(p, a, now) ? FOLLOW_WOULD_BLOCK : carry_out(p, at, a, now, wl, why);
    mutex_unlock(&p->lock);
    return result;
}

// Appends as much as the active segment takes at a time, and releases the lock for the file work in between.
static enum follow_result append_in_steps(struct partition *p, struct follower_position *at,
                                          const struct follower_action *a, time_ms now, struct wake_list *wl,
                                          struct errmsg *why)
{
    struct follower_action step = *a;
    struct slice rest = a->records;
    do {
        int err = rest.len > 0 && p->state.log_end == at->log_end
                      ? plog_prepare_append(p->log, rest.data, now, &p->lock, why)
                      : 0;
        enum follow_result result = err == 0 || err == ERR_NOSPACE ? check(p, at, why) : FOLLOW_FAILED;
        if (result != FOLLOW_READY || p->state.log_end != at->log_end)
            return result == FOLLOW_READY ? read_position(p, at) : result;
        size_t len = plog_ready_bytes(p->log, rest, now);
        if (len == 0 && rest.len > 0) // the append does the file work itself, or reports the full disk
            len = batch_size(rest.data);
        step.records = slice_of(rest.data, len);
        rest = slice_of(rest.data + len, rest.len - len);
        if (append(p, &step, now, wl, why) != 0)
            return FOLLOW_FAILED;
        at->log_end = p->state.log_end;
    } while (rest.len > 0);
    return read_position(p, at);
}

enum follow_result partition_follow_blocking(struct partition *p, struct follower_position *at,
                                             const struct follower_action *a, time_ms now,
                                             struct wake_list *wl, struct errmsg *why)
{
    int16_t load_error = partition_load(p);
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    enum follow_result result = check(p, at, why);
    if (result == FOLLOW_READY && load_error != KE_NONE) {
        (void)err_set(why, ERR_IO, "the log cannot be loaded");
        result = FOLLOW_FAILED;
    }
    if (result == FOLLOW_READY && is_barred(p, a))
        result = read_position(p, at);
    else if (result == FOLLOW_READY)
        result = (a->step == FOLLOWER_APPEND ? append_in_steps : carry_out)(p, at, a, now, wl, why);
    bool emptied = result == FOLLOW_READY && a->step == FOLLOWER_TRUNCATE && p->state.log_end == 0;
    struct log_dir *dir = emptied ? plog_dir(p->log) : NULL;
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    if (emptied)
        (void)log_dir_checkpoint_emptied(dir, NULL);
    return result;
}
