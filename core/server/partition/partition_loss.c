// SPDX-License-Identifier: Apache-2.0
// The transitions of a replica's loss, and the description of its log for an election.
#include "core/server/partition/partition_loss.h"

#include "core/base/assert.h"
#include "core/controller/log_survey.h"
#include "core/metadata/metadata_version.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/shm_checkpoint.h"

static void enter(struct partition *p, enum lost_log_state to)
{
    enum lost_log_state from = p->loss.state;
    MUST(to == from || to == LOST_LOG_FOUND || to == LOST_LOG_NONE || from == LOST_LOG_FOUND);
    MUST(to == LOST_LOG_NONE || p->loss.last.kind != LOG_LOSS_NONE);
    p->loss.state = to;
}

// Nothing will show a wrong readmission from now on.
static void end_unrefilled(struct partition *p)
{
    enter(p, partition_loss_is_short(&p->loss) ? LOST_LOG_REFILLING : LOST_LOG_NONE);
}

void partition_loss_init_locked(struct partition *p, struct log_loss at_start, log_offset cut_end)
{
    MUST_HOLD(&p->lock);
    MUST(p->loss.state == LOST_LOG_NONE);
    p->loss.last = log_loss_shortened(cut_end);
    p->loss.at_start = at_start;
}

void partition_report_loss_locked(struct partition *p, struct log_loss loss)
{
    MUST_HOLD(&p->lock);
    if (!partition_can_report(p) || loss.kind == LOG_LOSS_NONE || p->state.replicas_count == 1) {
        return;
    }
    struct partition_loss *l = &p->loss;
    l->last = partition_loss_is_short(l) ? log_loss_merge(l->last, loss) : loss;
    enter(p, LOST_LOG_FOUND);
    l->was_cut = log_loss_reaches_beyond(l->last, plog_end_offset(p->log));
    l->count++;
    l->has_resigned = l->has_resigned || p->state.role == REPLICA_LEADER;
    log_dir_note_loss(plog_dir(p->log), plog_topic(p->log), p->index, l->last);
    partition_report_move_locked(p, REPORT_LOSS, REPORT_DUE);
    partition_report_queue_locked(p);
}

// A full resync is reported ahead of its cut, with the log end of that moment. If the leader then refutes the
// log's last records, the report and the next start would call them lost. So the former end follows the cut.
void partition_loss_truncating_locked(struct partition *p, log_offset offset)
{
    MUST_HOLD(&p->lock);
    struct partition_loss *l = &p->loss;
    if (!partition_loss_is_short(l) || l->was_cut || l->last.kind != LOG_LOSS_SHORTENED || offset <= 0 ||
        offset >= l->last.former_end) {
        return;
    }
    l->last.former_end = offset;
    log_dir_lower_loss(plog_dir(p->log), plog_topic(p->log), p->index, offset);
}

// The former end may never come back: the lost records may have been uncommitted, or the whole log is gone.
// So a log is also complete when the leader has nothing more to send.
void partition_loss_fetched_locked(struct partition *p, log_offset leader_high_watermark, bool had_records)
{
    MUST_HOLD(&p->lock);
    if (p->loss.state == LOST_LOG_NONE) {
        return;
    }
    bool has_committed = p->state.log_end >= leader_high_watermark;
    bool is_complete =
        !log_loss_reaches_beyond(p->loss.last, p->state.log_end) || (has_committed && !had_records);
    if (partition_loss_is_short(&p->loss) && is_complete) {
        enter(p, LOST_LOG_NONE);
    } else if (has_committed) {
        end_unrefilled(p);
    }
}

void partition_loss_end_resignation_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    p->loss.has_resigned = false;
}

// Whether the replica is back in the ISR without its records. The controller took the report in one partition
// epoch, and removed the replica with the next. A leader may then have proposed it again because of a fetch
// from before the loss, and may be gone by now. An unclean election puts it into the ISR too, but knowingly,
// and leaves the partition recovering.
static bool is_readmitted(const struct partition *p)
{
    const struct partition_state *s = &p->state;
    return partition_loss_is_unrefilled(&p->loss) && s->partition_epoch > p->report.taken_epoch + 1 &&
           !s->recovering && partition_state_in_isr(s, s->self);
}

// Whether another replica is known to hold every committed record.
static bool has_successor(const struct partition *p)
{
    return partition_state_others_in_elr(&p->state) ||
           p->state.isr_count > (partition_state_in_isr(&p->state, p->state.self) ? 1 : 0);
}

// An election that the controller has made without the report does not count, so the replica resigns.
void partition_review_loss_locked(struct partition *p, bool is_elected)
{
    MUST_HOLD(&p->lock);
    struct partition_loss *l = &p->loss;
    if (!partition_must_report(p, REPORT_LOSS) && is_readmitted(p)) {
        partition_report_loss_locked(p, l->last);
    }
    if (!is_elected) {
        return;
    }
    if (partition_loss_is_due_locked(p)) {
        l->has_resigned = true;
    } else if (partition_loss_is_short(l) && !l->has_resigned && has_successor(p)) {
        // The loss went to a controller of Kafka as a directory assignment, which may not have arrived yet.
        partition_report_loss_locked(p, l->last);
    } else if (!l->has_resigned) {
        enter(p, LOST_LOG_NONE); // nobody is known to have more, so it leads with what it has
    }
}

bool partition_loss_is_due_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct partition_loss *l = &p->loss;
    if (p->log == NULL || (l->was_cut && !partition_loss_is_short(l) && !l->has_resigned)) {
        partition_report_move_locked(p, REPORT_LOSS, REPORT_NONE);
    }
    return partition_must_report(p, REPORT_LOSS);
}

// The controller has known of the loss in every election since it took the report. The metadata of such an
// election may have overtaken its response, so a replica that has resigned looks at the partition epoch.
// Without the ELR, the last member stays in the ISR despite its report, and that is no readmission.
void partition_loss_taken_locked(struct partition *p, const struct log_report *sent)
{
    MUST_HOLD(&p->lock);
    if (sent->loss_count != p->loss.count) {
        return;
    }
    p->report.taken_epoch = sent->facts.partition_epoch;
    if (!sent->was_last && is_readmitted(p)) {
        partition_report_loss_locked(p, p->loss.last);
        return;
    }
    bool is_removed =
        partition_loss_is_unrefilled(&p->loss) && !sent->was_last && p->state.role != REPLICA_LEADER;
    partition_report_move_locked(p, REPORT_LOSS, REPORT_NONE);
    enter(p, is_removed ? LOST_LOG_REMOVED : LOST_LOG_NONE);
    if (p->state.partition_epoch > p->report.taken_epoch || p->state.replicas_count == 1) {
        p->loss.has_resigned = false;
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
    if (version < METADATA_VERSION_DIRECTORIES) { // nobody can be told, so it goes on with what it has
        enter(p, LOST_LOG_NONE);
        p->loss.has_resigned = false;
        return false;
    }
    end_unrefilled(p);
    struct broker_env *env = p->env;
    struct uuid lost = UUID_DIR_LOST, dir = log_dir_id(plog_dir(p->log));
    env->ops->assign_replica_dir(env->broker, &p->topic_id, p->index, &lost);
    env->ops->assign_replica_dir(env->broker, &p->topic_id, p->index, &dir);
    // No log end would ever make up for a whole loss, and the broker is fenced until the controller knows.
    if (p->loss.last.kind == LOG_LOSS_WHOLE && !p->loss.has_resigned) {
        enter(p, LOST_LOG_NONE);
    }
    return true;
}

void partition_report_only_loss_locked(struct partition *p, struct log_loss loss)
{
    MUST_HOLD(&p->lock);
    log_dir_note_loss(plog_dir(p->log), plog_topic(p->log), p->index, loss);
    partition_report_removal_locked(p, REPORT_MISSING, plog_end_offset(p->log),
                                    loss.kind == LOG_LOSS_WHOLE ? REMOVAL_END_UNKNOWN : loss.former_end);
}

// `out` has room for LOG_SURVEY_EPOCHS_MAX epochs.
static void describe_locked(struct partition *p, struct kp_report_logs_request_log *out)
{
    MUST_HOLD(&p->lock);
    out->end_offset = plog_end_offset(p->log);
    out->high_watermark = p->state.high_watermark;
    out->former_end = log_loss_encode(p->loss.last);
    // The former end is exact only if this process has seen it, and no power cut came before this process.
    out->exact_former_end = log_loss_is_wider(p->loss.last, p->loss.at_start) &&
                            shm_checkpoint_intact_epoch(plog_dir(p->log)) >= 0;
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
