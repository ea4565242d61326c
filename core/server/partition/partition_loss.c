// SPDX-License-Identifier: Apache-2.0
// The states of a replica's loss: due, known to the controller, and made good.
#include "core/server/partition/partition_loss.h"

#include "core/controller/log_survey.h"
#include "core/metadata/metadata_version.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/shm_checkpoint.h"

// Whether another replica is known to hold every committed record.
static bool has_successor(const struct partition *p)
{
    return partition_state_others_in_elr(&p->state) ||
           p->state.isr_count > (partition_state_in_isr(&p->state, p->state.self) ? 1 : 0);
}

void partition_report_loss_locked(struct partition *p, log_offset end)
{
    MUST_HOLD(&p->lock);
    if (!partition_can_report(p) || end <= 0 || p->state.replicas_count == 1) {
        return;
    }
    p->lost_end = end > p->lost_end ? end : p->lost_end;
    p->loss.former_end = p->lost_end;
    p->loss.was_short = plog_end_offset(p->log) < p->lost_end;
    p->loss.count++;
    p->loss.unrefilled = true;
    p->resigned = p->resigned || p->state.role == REPLICA_LEADER;
    log_dir_note_loss(plog_dir(p->log), plog_topic(p->log), p->index, p->lost_end);
    partition_report_move_locked(p, REPORT_LOSS, REPORT_DUE);
    partition_report_queue_locked(p);
}

void partition_clear_loss_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    p->lost_end = 0;
    p->loss.unrefilled = false;
}

// The report took the replica out of the ISR, and no unclean election has put it back. So a leader has, for a
// fetch from before the loss. That leader may be gone already.
static bool is_readmitted(const struct partition *p)
{
    const struct partition_state *s = &p->state;
    return p->loss.unrefilled && s->partition_epoch > p->report.taken_epoch + 1 && !s->recovering &&
           partition_state_in_isr(s, s->self);
}

void partition_review_loss_locked(struct partition *p, bool is_elected)
{
    MUST_HOLD(&p->lock);
    if (!partition_must_report(p, REPORT_LOSS) && is_readmitted(p)) {
        partition_report_loss_locked(p, p->loss.former_end);
    }
    if (!is_elected) {
        return;
    }
    if (partition_loss_is_due_locked(p)) {
        p->resigned = true;
    } else if (p->lost_end > 0 && !p->resigned && has_successor(p)) {
        partition_report_loss_locked(p, p->lost_end); // a directory assignment is not tied to an epoch
    } else if (!p->resigned) {
        partition_clear_loss_locked(p); // nobody is known to have more
    }
}

bool partition_loss_is_due_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->log == NULL || (p->loss.was_short && p->lost_end == 0 && !p->resigned)) {
        partition_report_move_locked(p, REPORT_LOSS, REPORT_NONE);
    }
    return partition_must_report(p, REPORT_LOSS);
}

// The controller knew of the loss in every election since. The metadata may have overtaken its response.
void partition_loss_taken_locked(struct partition *p, const struct log_report *sent)
{
    MUST_HOLD(&p->lock);
    if (sent->loss_count != p->loss.count) {
        return;
    }
    p->report.taken_epoch = sent->facts.partition_epoch;
    p->loss.unrefilled = p->loss.unrefilled && !sent->was_last;
    if (is_readmitted(p)) {
        partition_report_loss_locked(p, p->loss.former_end);
        return;
    }
    p->loss.unrefilled = p->loss.unrefilled && p->state.role != REPLICA_LEADER;
    partition_report_move_locked(p, REPORT_LOSS, REPORT_NONE);
    p->lost_end = 0;
    if (p->state.partition_epoch > p->report.taken_epoch || p->state.replicas_count == 1) {
        p->resigned = false;
    }
}

// Any controller removes a replica that is assigned to the LOST directory, and elects another leader.
bool partition_loss_assign_locked(struct partition *p, int version)
{
    MUST_HOLD(&p->lock);
    if (version == 0) {
        return false;
    }
    partition_report_move_locked(p, REPORT_LOSS, REPORT_NONE);
    p->loss.unrefilled = false;
    if (version < METADATA_VERSION_DIRECTORIES) { // nobody can be told, so it goes on with what it has
        p->lost_end = 0;
        p->resigned = false;
        return false;
    }
    struct broker_env *env = p->env;
    struct uuid lost = UUID_DIR_LOST, dir = log_dir_id(plog_dir(p->log));
    env->ops->assign_replica_dir(env->broker, &p->topic_id, p->index, &lost);
    env->ops->assign_replica_dir(env->broker, &p->topic_id, p->index, &dir);
    // No log end would ever clear a whole loss, and the broker is fenced until the controller knows.
    if (p->lost_end == LOG_LOST_WHOLE && !p->resigned) {
        p->lost_end = 0;
    }
    return true;
}

void partition_report_only_loss_locked(struct partition *p, log_offset end)
{
    MUST_HOLD(&p->lock);
    log_dir_note_loss(plog_dir(p->log), plog_topic(p->log), p->index, end);
    partition_report_removal_locked(p, REPORT_MISSING, plog_end_offset(p->log), end);
}

// `out` has room for LOG_SURVEY_EPOCHS_MAX epochs.
static void describe_locked(struct partition *p, struct kp_report_logs_request_log *out)
{
    MUST_HOLD(&p->lock);
    out->end_offset = plog_end_offset(p->log);
    out->high_watermark = p->state.high_watermark;
    out->former_end = p->loss.former_end;
    out->exact_former_end =
        out->former_end > p->loss.inexact_end && shm_checkpoint_intact_epoch(plog_dir(p->log)) >= 0;
    out->damaged_offsets = partition_damaged_offsets_locked(p);
    for (log_offset end = out->end_offset;
         end > p->state.log_start && out->epochs_count < LOG_SURVEY_EPOCHS_MAX;) {
        leader_epoch epoch = plog_epoch_of(p->log, end - 1);
        if (epoch < 0)
            break;
        end = plog_start_after_epoch(p->log, epoch - 1);
        out->epochs[out->epochs_count++] =
            (struct kp_report_logs_request_epoch){.epoch = epoch, .start_offset = end};
    }
}

// Describes the log for a comparison, once it stands still for lack of a leader and no loss is unreported.
bool partition_loss_survey(struct partition *p, struct kp_report_logs_request_log *out)
{
    mutex_lock(&p->lock);
    bool answers = p->log && p->state.epoch == out->leader_epoch && p->state.leader < 0 &&
                   !partition_loss_is_due_locked(p) && !partition_awaits_decision(p);
    if (answers && partition_needs_load(p))
        out->error_code = KE_KAFKA_STORAGE_ERROR;
    else if (answers)
        describe_locked(p, out);
    mutex_unlock(&p->lock);
    return answers;
}
