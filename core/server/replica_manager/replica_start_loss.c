// SPDX-License-Identifier: Apache-2.0
// Finds what a replica's log has lost while its broker was away, and reports it.
#include <stdio.h>
#include "core/server/partition/partition_loss.h"
#include "core/server/replica_manager/replica_applying.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/log_synced.h"
#include "storage/dir/shm_checkpoint.h"
#include "storage/format/known_dirs.h"
#include "storage/journal/journal_replay.h"
#include "storage/undo/kept_log.h"

// ---- finding it ----
// Whether a power failure may have taken the topic id of a log that was never flushed. The durability flags
// tell the controller at the registration whether an acknowledged record may be lost.
static bool is_left_by_power_failure(const struct stored_log *s)
{
    return plog_high_watermark(s->log) <= 0 && shm_checkpoint_intact_epoch(plog_dir(s->log)) < 0;
}

// Whether this start has found an empty directory in place of a former one.
static bool has_lost_a_disk(const struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        struct log_dir *dir = m->dirs[i].dir;
        if (replica_manager_dir_is_online(m, i) && log_dir_is_blank(dir) &&
            known_dirs_is_new_disk(log_dir_fs(dir), log_dir_path(dir))) {
            return true;
        }
    }
    return false;
}

// The logs that the start has found under a partition's name.
struct stored_logs {
    const struct stored_log *own; // the one that the replica will claim; NULL none
    bool has_unidentified;        // one has records but no topic id, and no power cut explains that
    bool has_older_topic;         // the checkpoints describe that topic's log, and say nothing of this one
};

static struct stored_logs look_at_stored(const struct replica_manager *m, const struct delta_partition *d,
                                         const char *name, unsigned dir)
{
    char key[300];
    (void)snprintf(key, sizeof key, "%s-%d", name, d->index);
    struct stored_logs found = {.own = NULL};
    for (const struct stored_log *s = hmap_get(&m->stored, slice_str(key)); s != NULL; s = s->twin) {
        bool anonymous = uuid_is_zero(plog_topic_id(s->log));
        if (anonymous && plog_adoption(s->log).kind != PLOG_COPIED_IN) { // its records, if any, go aside
            found.has_unidentified |= plog_end_offset(s->log) > 0 && !is_left_by_power_failure(s);
        } else if (!anonymous && !uuid_equal(plog_topic_id(s->log), topic_id(d->topic))) {
            found.has_older_topic = true;
        } else if (found.own == NULL || s->dir == dir) {
            found.own = s;
        }
    }
    return found;
}

// A log that was never written has no directory, so a missing log is no evidence by itself. It counts as lost
// only if the checkpoints knew records of it, if its files cannot be identified, or if its log directory was
// found empty. `dir` is the log directory that the image names; dirs_count if this broker has none such.
static struct log_loss loss_of_empty_log(const struct replica_manager *m, const struct delta_partition *d,
                                         const char *name, unsigned dir, const struct stored_logs *found)
{
    if (found->has_older_topic || dir == m->dirs_count || !replica_manager_dir_is_online(m, dir)) {
        return log_loss_none();
    }
    return found->has_unidentified || log_dir_is_blank(m->dirs[dir].dir)
               ? log_loss_whole()
               : log_dir_loss(m->dirs[dir].dir, name, d->index);
}

struct start_loss replica_find_start_loss(struct replica_manager *m, const struct delta_partition *d,
                                          const char *name, struct uuid wanted)
{
    struct start_loss out = {.loss = log_loss_none()};
    // A new broker may be given replicas before it has seen any metadata, and its directories are blank.
    bool was_never_in_sync =
        d->after->partition_epoch == 0 && !partition_in_isr(d->after, m->env->settings->id);
    if (m->seen_image || was_never_in_sync) {
        return out;
    }
    unsigned dir = uuid_is_reserved(wanted) ? m->dirs_count : replica_find_dir(m, wanted);
    const struct stored_logs found = look_at_stored(m, d, name, dir);
    const struct stored_log *own = found.own;
    out.cut_end = own != NULL ? journal_replay_missed_end(own->log) : 0;
    if (own != NULL && plog_end_offset(own->log) > 0) {
        out.loss = log_dir_loss(m->dirs[own->dir].dir, name, d->index);
    } else if (own == NULL && uuid_is_reserved(wanted) && d->after->replicas_count == 1 &&
               has_lost_a_disk(m)) {
        // The controller never learned where this log was. It deals with such replicas unless they are alone.
        out.loss = log_loss_whole();
    } else {
        out.loss = loss_of_empty_log(m, d, name, dir, &found);
    }
    return out;
}

// ---- reporting it ----
static void report_loss(struct replica_manager *m, struct partition *p, struct log_loss loss)
{
    if (loss.kind == LOG_LOSS_WHOLE) {
        log_warn(m->env->log, "log", "log is missing and will be copied from the leader", "log=%s-%d",
                 plog_topic(p->log), p->index);
    } else if (p->state.log_end >= loss.former_end) {
        log_warn(m->env->log, "log", "log was about to be copied again, and counts as out of sync",
                 "log=%s-%d", plog_topic(p->log), p->index);
    } else {
        log_warn(m->env->log, "log", "log is shorter than it was and will be copied from the leader",
                 "log=%s-%d end_offset=%lld former_end=%lld", plog_topic(p->log), p->index,
                 (long long)p->state.log_end, (long long)loss.former_end);
    }
    partition_report_loss_locked(p, loss);
}

static void report_only_loss(struct replica_manager *m, struct partition *p, struct log_loss loss)
{
    log_error(m->env->log, "log", "the only replica has lost records, and will give out their offsets again",
              "log=%s-%d end_offset=%lld former_end=%lld", plog_topic(p->log), p->index,
              (long long)p->state.log_end, loss.kind == LOG_LOSS_WHOLE ? -1 : (long long)loss.former_end);
    partition_report_only_loss_locked(p, loss);
}

// No other replica can give the records back, so the controller lists them as lost at once. Intact batches
// that recovery has cut off count too, since they may have been acknowledged. If the log had synced all that
// it acknowledged, they should have been unacknowledged, and the loss is only a possible one.
static void report_of_only_replica(struct replica_manager *m, struct partition *p, struct start_loss found)
{
    const struct partition_log *log = p->log;
    log_offset from = 0, end = 0;
    if (journal_replay_missed(log, &from, &end) && from < plog_end_offset(log)) {
        // Other records have taken their offsets.
        log_error(m->env->log, "log", "the only replica has lost records that its journal could not put back",
                  "log=%s-%d from=%lld to=%lld", plog_topic(log), p->index, (long long)from, (long long)end);
        partition_report_removal_locked(p, REPORT_MISSING, from, end);
    } else if (found.loss.kind == LOG_LOSS_NONE && found.cut_end > 0 && log_synced_has_valid_flag(log)) {
        partition_report_removal_locked(p, REPORT_POSSIBLE_LOSS, plog_end_offset(log), REMOVAL_END_UNKNOWN);
    } else if (found.loss.kind != LOG_LOSS_NONE || found.cut_end > 0) {
        report_only_loss(m, p, log_loss_merge(found.loss, log_loss_shortened(found.cut_end)));
    }
}

void replica_report_start_loss_locked(struct replica_manager *m, struct partition *p, bool is_alone,
                                      struct start_loss found)
{
    MUST_HOLD(&p->lock);
    log_offset end = plog_end_offset(p->log);
    if (is_alone && found.is_of_kept_log &&
        kept_log_classify_loss(found.loss, end).kind == LOG_LOSS_POSSIBLE) {
        partition_report_removal_locked(p, REPORT_POSSIBLE_LOSS, end, REMOVAL_END_UNKNOWN);
        return;
    }
    if (!m->seen_image) {
        partition_resume_removals_locked(p);
    }
    if (is_alone) {
        report_of_only_replica(m, p, found);
    } else if (found.loss.kind != LOG_LOSS_NONE) {
        report_loss(m, p, found.loss);
    }
}
