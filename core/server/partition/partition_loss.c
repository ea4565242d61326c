// SPDX-License-Identifier: Apache-2.0
// The states of a replica's loss: pending, known to the controller, and made good.
#include "core/server/partition/partition_loss.h"

#include "core/controller/log_survey.h"
#include "core/metadata/metadata_version.h"
#include "core/protocol/gen/report_logs_request.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "storage/log/log_dir_losses.h"
#include "storage/log/log_witness.h"

bool partition_has_successor_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return partition_state_others_in_elr(&p->state) ||
           p->state.isr_count > (partition_state_in_isr(&p->state, p->state.self) ? 1 : 0);
}

void partition_report_loss_locked(struct partition *p, log_offset end)
{
    MUST_HOLD(&p->lock);
    const struct broker_env *env = p->env;
    if (env == NULL || env->ops == NULL || env->ops->report_loss == NULL || p->log == NULL || end <= 0 ||
        p->state.replicas_count == 1) {
        return;
    }
    p->lost_end = end > p->lost_end ? end : p->lost_end;
    p->loss.former_end = p->lost_end;
    p->loss.was_short = plog_end_offset(p->log) < p->lost_end;
    p->loss.count++;
    p->loss.unrefilled = true;
    p->resigned = p->resigned || p->state.role == REPLICA_LEADER;
    log_dir_note_loss(plog_dir(p->log), plog_topic(p->log), p->index, p->lost_end);
    if (!p->loss.pending) {
        p->loss.pending = true;
        env->ops->report_loss(env->broker, &p->topic_id, p->index);
    }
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
    return p->loss.unrefilled && s->partition_epoch > p->loss.taken_epoch + 1 && !s->recovering &&
           partition_state_in_isr(s, s->self);
}

void partition_loss_rejoined_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (!p->loss.pending && is_readmitted(p)) {
        partition_report_loss_locked(p, p->loss.former_end);
    }
}

void partition_loss_elected_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (partition_loss_is_due_locked(p)) {
        p->resigned = true;
    } else if (p->lost_end > 0 && !p->resigned && partition_has_successor_locked(p)) {
        partition_report_loss_locked(p, p->lost_end); // a directory assignment is not tied to an epoch
    } else if (!p->resigned) {
        partition_clear_loss_locked(p); // nobody is known to have more
    }
}

bool partition_loss_is_due_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->log == NULL || (p->loss.was_short && p->lost_end == 0 && !p->resigned)) {
        p->loss.pending = false;
    }
    return p->loss.pending;
}

struct loss_report partition_loss_report_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct partition_state *s = &p->state;
    return (struct loss_report){.count = p->loss.count,
                                .partition_epoch = s->partition_epoch,
                                .was_last = s->isr_count == 1 && partition_state_in_isr(s, s->self)};
}

// The controller knew of the loss in every election since. The metadata may have overtaken its response.
void partition_loss_taken_locked(struct partition *p, const struct loss_report *report)
{
    MUST_HOLD(&p->lock);
    if (report->count != p->loss.count) {
        return;
    }
    p->loss.taken_epoch = report->partition_epoch;
    p->loss.unrefilled = p->loss.unrefilled && !report->was_last;
    if (is_readmitted(p)) {
        partition_report_loss_locked(p, p->loss.former_end);
        return;
    }
    p->loss.unrefilled = p->loss.unrefilled && p->state.role != REPLICA_LEADER;
    p->loss.pending = false;
    p->lost_end = 0;
    if (p->state.partition_epoch > report->partition_epoch || p->state.replicas_count == 1) {
        p->resigned = false;
    }
}

// Any controller removes a replica that is assigned to the LOST directory, and elects another leader.
void partition_loss_assign_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    struct broker_env *env = p->env;
    struct uuid lost = UUID_DIR_LOST, dir = log_dir_id(plog_dir(p->log));
    env->ops->assign_replica_dir(env->broker, &p->topic_id, p->index, &lost);
    env->ops->assign_replica_dir(env->broker, &p->topic_id, p->index, &dir);
    p->loss.pending = p->loss.unrefilled = false;
    if (p->lost_end == LOG_LOST_WHOLE && !p->resigned) {
        p->lost_end =
            0; // no log end would ever clear it, and the broker is fenced until the controller knows
    }
}

// The controller cannot be told in any way, so the replica goes on with what it has.
static void partition_loss_abandon_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    p->loss.pending = false;
    partition_clear_loss_locked(p);
    p->resigned = false;
}

void partition_loss_unstore_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct broker_env *env = p->env;
    for (unsigned i = 0; i < env->settings->log_dirs_count && p->log != NULL && !p->loss.pending; i++) {
        if (env->dirs[i].dir != NULL) {
            log_dir_clear_loss(env->dirs[i].dir, plog_topic(p->log), p->index);
        }
    }
}

static enum loss_state advance_locked(struct partition *p, enum loss_state state, struct loss_report *report,
                                      int version, bool assigning)
{
    MUST_HOLD(&p->lock);
    if (state == LOSS_TAKEN)
        partition_loss_taken_locked(p, report);
    if (version > 0 && version < METADATA_VERSION_DIRECTORIES)
        partition_loss_abandon_locked(p);
    if (!partition_loss_is_due_locked(p)) {
        if (assigning)
            return LOSS_ASSIGNED;
        partition_loss_unstore_locked(p);
        return LOSS_ENDED;
    }
    if (version > 0) {
        partition_loss_assign_locked(p);
        return LOSS_ASSIGNED;
    }
    *report = partition_loss_report_locked(p);
    return LOSS_DUE;
}

enum loss_state partition_loss_advance(struct partition *p, enum loss_state state, struct loss_report *report,
                                       int version, bool assigning)
{
    mutex_lock(&p->lock);
    state = advance_locked(p, state, report, version, assigning);
    mutex_unlock(&p->lock);
    return state;
}

static void report_removal(const struct partition *p, bool truncated, log_offset from, log_offset to)
{
    const struct broker_env *env = p->env;
    struct removal removal = {.truncated = truncated, .from = from, .to = to};
    if (env != NULL && env->ops != NULL && env->ops->report_removal != NULL)
        env->ops->report_removal(env->broker, &p->topic_id, p->index, &removal);
}

void partition_report_only_loss_locked(struct partition *p, log_offset end)
{
    MUST_HOLD(&p->lock);
    log_dir_note_loss(plog_dir(p->log), plog_topic(p->log), p->index, end);
    report_removal(p, false, plog_end_offset(p->log), end == LOG_LOST_WHOLE ? -1 : end);
}

void partition_report_doubt(struct partition *p)
{
    mutex_lock(&p->lock);
    report_removal(p, false, plog_end_offset(p->log), plog_end_offset(p->log));
    mutex_unlock(&p->lock);
}

void partition_report_truncation_locked(const struct partition *p, log_offset high_watermark)
{
    MUST_HOLD(&p->lock);
    report_removal(p, true, plog_end_offset(p->log), high_watermark);
}

void partition_report_missing_locked(const struct partition *p, log_offset from, log_offset to)
{
    MUST_HOLD(&p->lock);
    if (from < to)
        report_removal(p, false, from, to);
}

void partition_removal_reported(struct partition *p)
{
    mutex_lock(&p->lock);
    partition_loss_unstore_locked(p);
    mutex_unlock(&p->lock);
}

// `out` has room for LOG_SURVEY_EPOCHS_MAX epochs.
static void describe_locked(struct partition *p, struct kp_report_logs_request_log *out)
{
    MUST_HOLD(&p->lock);
    out->end_offset = plog_end_offset(p->log);
    out->high_watermark = p->state.high_watermark;
    out->former_end = p->loss.former_end;
    out->exact_former_end = out->former_end > 0 && log_witness_intact_epoch(plog_dir(p->log)) >= 0;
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

// A log stands still only while the partition has no leader, and the controller must know of a loss first.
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
