// SPDX-License-Identifier: Apache-2.0
// A follower's truncation: the facts for its plan, the cut, and the reports that follow.
#include "core/server/partition/partition_truncate.h"

#include "core/replica_rules/truncation.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_follow.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "storage/log/log_reach.h"

static struct truncation_facts gather_facts(struct partition *p, const struct follower_action *a)
{
    const struct partition_state *s = &p->state;
    struct truncation_facts f = {.log_start = s->log_start,
                                 .high_watermark = s->high_watermark,
                                 .log_end = s->log_end,
                                 .epoch_end = -1,
                                 .in_isr = partition_state_in_isr(s, s->self),
                                 .start_is_unchecked = s->unchecked_start > 0,
                                 .is_compacted = p->rules->log->cleanup_compact,
                                 .whole_since = p->whole_since,
                                 .has_diverged = partition_has_diverged_locked(p),
                                 .divergence_is_listed = p->adoption.diverged_id != 0};
    if (a->step == FOLLOWER_TRUNCATE) {
        leader_epoch found;
        (void)plog_end_of_epoch(p->log, a->epoch, &found, &f.epoch_end);
        f.reach = plog_reach_bound(p->log, s->high_watermark);
    }
    if (a->full_resync != NULL && partition_full_resync_reason_locked(p) != NULL && !f.has_diverged)
        f.postponed_cut = p->damage.diverges_at;
    if (p->mirror == NULL) // a mirror's leader copies records that another cluster has acknowledged
        f.unacknowledged = s->unacknowledged;
    if (p->mirror != NULL && !f.has_diverged)
        f.mirror_cut = partition_mirror_cut_locked(p);
    return f;
}

// The log stays as it is until the resync, so every later fetch and start finds the divergence again.
static int request_resync(struct partition *p, const struct follower_position *at,
                          const struct follower_action *a, log_offset offset, struct errmsg *why)
{
    struct follower_action resync = follower_full_resync(a->log_start, FOLLOWER_LACKS_REPLACED);
    partition_request_full_resync_locked(p, at->epoch, &resync, offset);
    return err_set(why, ERR_AGAIN, "%s", FOLLOW_AWAITS_RESYNC);
}

static void describe_cut(struct partition *p, const struct truncation_plan *plan, time_ms now,
                         struct partition_cut *cut)
{
    static const enum aside_reason reasons[] = {[TRUNCATION_SAVES_REPLACED] = ASIDE_REPLACED,
                                                [TRUNCATION_SAVES_UNCONFIRMED] = ASIDE_UNCONFIRMED,
                                                [TRUNCATION_SAVES_COMMITTED] = ASIDE_COMMITTED};
    cut->cutoff = (struct plog_cutoff){.now = now,
                                       .offset = plan->offset,
                                       .restart = plan->step != TRUNCATION_CUT,
                                       .whole = plan->step == TRUNCATION_SET_ASIDE};
    cut->saves_cutoff = plan->cutoff != TRUNCATION_DROPS;
    if (plan->cutoff == TRUNCATION_SAVES_FOR_MIRROR)
        partition_mirror_name_cutoff_locked(p, &cut->cutoff);
    else
        cut->cutoff.reason = reasons[plan->cutoff];
}

// The lock was released while the records were saved, and a failed cut may have ended anywhere. So this goes
// by what the cut has found and done, not by the plan.
static void report_truncation(struct partition *p, const struct follower_action *a,
                              const struct partition_cut *cut)
{
    const struct partition_state *s = &p->state;
    if (p->env == NULL || s->log_end == cut->old_end)
        return;
    const struct truncation_facts before = {.log_start = cut->old_start,
                                            .high_watermark = cut->old_high_watermark,
                                            .is_compacted = p->rules->log->cleanup_compact,
                                            .whole_since = p->whole_since};
    bool committed = truncation_loses_committed(&before, a, s->log_end);
    const char *message = "truncated the log to match the leader";
    if (committed)
        message = "truncated committed records that the leader does not have";
    else if (s->log_end > cut->old_end)
        message = "restarted the log at the leader's log start";
    log_write(p->env->log, committed ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "replica", message,
              "log=%s-%d leader=%d epoch=%d old_end=%lld new_end=%lld high_watermark=%lld",
              plog_topic(p->log), p->index, s->leader, s->epoch, (long long)cut->old_end,
              (long long)s->log_end, (long long)cut->old_high_watermark);
    if (committed)
        partition_report_removal_locked(p, REPORT_TRUNCATED, s->log_end, cut->old_high_watermark);
}

// A replica that has emptied its log must leave the ISR until it reaches `former_end` again. That loss is
// reported after the cut, so that a report that is still unsent ends when the log has been copied. A start
// may then report it too, so the checkpoints can wait: a restore resyncs thousands of logs at once.
static void report_resync(struct partition *p, const struct follower_action *a, struct partition_cut *cut,
                          log_offset former_end)
{
    partition_report_loss_locked(p, log_loss_shortened(former_end));
    cut->needs_checkpoint = false;
    if (p->env != NULL)
        log_warn(p->env->log, "replica", "copying the log again from the leader's log start",
                 "log=%s-%d old_start=%lld old_end=%lld new_start=%lld reason=%s", plog_topic(p->log),
                 p->index, (long long)cut->old_start, (long long)cut->old_end, (long long)a->offset,
                 a->full_resync);
}

static bool is_cut_off_by_tier(const struct partition *p)
{
    const struct remote_head *head = partition_head_locked(p);
    return head != NULL && partition_fit_locked(p, head) == REMOTE_CUT_OFF &&
           partition_restart_locked(p) == REMOTE_RESTART_REQUIRED;
}

// Once committed records are cut off, nothing in the log tells that they were there. A crash just after the
// cut would then hide the loss from the controller. So the lost offsets are stored first, and reach the disk
// with the cutoff files. They are reported only after the cut, and deleted again if the cut is given up.
int partition_truncate_locked(struct partition *p, const struct follower_position *at,
                              const struct follower_action *a, time_ms now, struct partition_cut *cut,
                              struct wake_list *wl, struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    const struct truncation_facts facts = gather_facts(p, a);
    const struct truncation_plan plan = truncation_plan(&facts, at, a);
    if (plan.step == TRUNCATION_REQUEST_RESYNC)
        return request_resync(p, at, a, plan.offset, why);
    // The leader has cut the tier before its log. Under the old head, this log would restart at the old end.
    if (plan.step == TRUNCATION_CUT && plan.cutoff == TRUNCATION_SAVES_FOR_MIRROR &&
        partition_mirror_awaits_tier_locked(p))
        return err_set(why, ERR_AGAIN, "this broker has yet to learn that a failback has cut the tier");
    // The new head may have come while the fetch was under way. A cut in front of the local log would then
    // leave out the records from the tier's new end up to the cut, which this replica had left to the store.
    if (plan.step == TRUNCATION_CUT && is_cut_off_by_tier(p))
        return err_set(why, ERR_AGAIN, "the log must restart at the new end of its tier");
    bool sets_aside = plan.step == TRUNCATION_SET_ASIDE;
    if (plan.lost_from >= 0)
        partition_store_removal_locked(p, sets_aside ? REPORT_EMPTIED : REPORT_TRUNCATED, plan.lost_from,
                                       facts.high_watermark);
    else if (plan.step == TRUNCATION_CUT && a->epoch >= 0) // a repair's cut has none, and is a real loss
        partition_loss_truncating_locked(p, plan.offset);
    describe_cut(p, &plan, now, cut);
    int err = partition_cut_locked(p, cut, wl, why);

    if (cut->was_tried && a->full_resync != NULL)
        report_resync(p, a, cut, facts.postponed_cut > 0 ? facts.postponed_cut : cut->old_end);
    else if (cut->was_tried)
        report_truncation(p, a, cut);
    if (plan.step == TRUNCATION_RESTART && plan.lost_from >= 0 && p->state.log_end < cut->old_high_watermark)
        partition_report_removal_locked(p, REPORT_TRUNCATED, plan.lost_from, cut->old_high_watermark);
    partition_drop_removal_locked(p, REPORT_TRUNCATED); // unless its report is due now
    if (err == 0 && sets_aside)
        partition_emptied_locked(p, cut->old_start, cut->old_high_watermark);
    return err;
}
