// SPDX-License-Identifier: Apache-2.0
// Cuts a replica's log, and brings the partition in line with it.
#include "core/server/partition/partition_cut.h"

#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/log/tier/log_prefix.h"

static int copy_removed(struct partition *p, struct partition_cut *cut, struct errmsg *why)
{
    int err = plog_cutoff_begin(p->log, &cut->cutoff, why);
    mutex_unlock(&p->lock);
    if (err == 0)
        err = plog_cutoff_run(&cut->cutoff, why);
    if (err == 0)
        log_dir_write_losses(cut->cutoff.dir);
    mutex_lock(&p->lock);
    return err != 0 ? err : cut->recheck(cut->data, why);
}

static int cut_log(struct partition_log *log, struct partition_cut *cut, struct errmsg *why)
{
    int err = 0;
    if (cut->saves_cutoff)
        err = plog_truncate_to_cutoff(log, &cut->cutoff, why);
    else if (cut->cutoff.restart)
        err = plog_truncate_fully(log, cut->cutoff.offset, why);
    else if (cut->anchor == NULL)
        err = plog_truncate_to(log, cut->cutoff.offset, why);
    return err == 0 && cut->anchor != NULL ? plog_restart(log, cut->anchor, cut->cutoff.now, why) : err;
}

// A start would report a log that ends below its stored high watermark or recovery point as lost, and let an
// empty log go on at the stored log start.
static bool outdates_checkpoints(const struct partition_cut *cut, log_offset end, bool is_empty)
{
    return end < cut->old_high_watermark || (is_empty && end < cut->old_end) ||
           (cut->saves_cutoff && cut->cutoff.reason == ASIDE_COMMITTED);
}

static void follow_log(struct partition *p, struct partition_cut *cut, struct wake_list *wl)
{
    struct partition_state *s = &p->state;
    log_offset end = plog_end_offset(p->log);
    bool is_empty = plog_start_offset(p->log) == end, leads = s->role == REPLICA_LEADER;
    bool restarted = is_empty && (cut->cutoff.restart || cut->anchor != NULL);
    log_offset unchanged_below = is_empty ? 0 : end;
    if (p->move != NULL && unchanged_below < p->move->truncated_to)
        p->move->truncated_to = unchanged_below;
    partition_state_cut(s, end, cut->cutoff.now);
    if (leads || restarted)
        s->unchecked_start = 0;
    if (is_empty)
        partition_state_committed(s, end);
    bool starts_like_leader = cut->cutoff.restart && !leads;
    if (is_empty && (starts_like_leader || !partition_starts_remotely_locked(p)))
        (void)partition_state_log_start(s, end);
    if (leads) { // its followers find that they diverge
        (void)plog_assign_epoch(p->log, s->epoch, end, NULL);
        partition_end_waits_locked(p, KE_NOT_LEADER_OR_FOLLOWER, wl);
    } else if (!restarted) {
        plog_drop_empty_epochs(p->log);
    }
    partition_note_damage_locked(p);
    partition_high_watermark_moved_locked(p, 0, wl);
    cut->needs_checkpoint = outdates_checkpoints(cut, end, is_empty);
    cut->dir = plog_dir(p->log);
}

static void report_cutoff(const struct partition *p, const struct plog_cutoff *cutoff)
{
    struct log_sink *log = p->env->log;
    p->env->aside_dropped += (int64_t)cutoff->dropped_bytes;
    p->env->aside_changed = true;
    if (cutoff->saved_bytes > 0)
        log_write(log, cutoff->reason >= ASIDE_COMMITTED ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "replica",
                  "kept the removed records in cutoff files",
                  "log=%s-%d offset=%lld bytes=%llu reason=%s dir=%s", plog_topic(p->log), p->index,
                  (long long)cutoff->offset, (unsigned long long)cutoff->saved_bytes,
                  aside_reason_name(cutoff->reason), cutoff->path);
    if (cutoff->dropped_bytes > 0)
        log_error(log, "replica", "dropped records that were to be kept, because the disk is full",
                  "log=%s-%d bytes=%llu", plog_topic(p->log), p->index,
                  (unsigned long long)cutoff->dropped_bytes);
}

int partition_cut_locked(struct partition *p, struct partition_cut *cut, struct wake_list *wl,
                         struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    int err = cut->saves_cutoff ? copy_removed(p, cut, why) : 0;
    cut->old_start = p->state.log_start;
    cut->old_high_watermark = p->state.high_watermark;
    cut->old_end = p->state.log_end;
    if (err == 0) {
        log_offset local_start = plog_start_offset(p->log);
        // A cut that empties the log would also take segments that the undo of a trim may need.
        if (p->env != NULL && p->env->keep_for_undo != NULL &&
            (cut->cutoff.restart || cut->cutoff.offset <= local_start))
            p->env->keep_for_undo(p, cut->cutoff.offset > local_start ? cut->cutoff.offset : local_start);
        err = cut_log(p->log, cut, why);
        cut->was_tried = err != ERR_AGAIN;
        if (err == 0 || plog_end_offset(p->log) != cut->old_end || plog_start_offset(p->log) != local_start)
            follow_log(p, cut, wl);
    }
    if (cut->saves_cutoff && p->env != NULL)
        report_cutoff(p, &cut->cutoff);
    plog_cutoff_fini(&cut->cutoff);
    return err;
}

void partition_cut_checkpoint(const struct partition_cut *cut)
{
    if (cut->needs_checkpoint)
        (void)log_dir_checkpoint_after_cut(cut->dir, NULL); // a failure takes the directory offline
}
