// SPDX-License-Identifier: Apache-2.0
// The steps of an attempt to repair a replica.
//
// It patches the damaged ranges (repair_ranges.c). After that:
//  - A follower that needs a full resync, because a range cannot be patched safely or its fetcher says so,
//    first reads the leader's log up to its own end (the survey). It may have the last good copy of a part.
//    If it has not fetched since its start, it compares its last epoch with the leader's before that.
//  - A leader that could neither hand over nor patch uncommitted damage resigns.
//  - A leader moves its log start past leading segments that every replica lacks.
#include "core/server/fetcher/repair_attempt_priv.h"

#include "core/base/mem.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_give_up.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "storage/layout.h"

#define SOURCE_WAIT_US 30000000 // for a source to restart or catch up, before that is an error
#define ERROR_PERIOD_US 600000000

mono_us repair__now(const struct repair_attempt *a)
{
    return node_clock(a->partition->env->node);
}

bool repair__follows_locked(const struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    const struct partition *p = a->partition;
    return partition_check_locked(p, a->epoch, WORK_USE) == KE_NONE && p->state.role == REPLICA_FOLLOWER &&
           a->leader >= 0;
}

// ---- the end --------------------------------------------------------------------------------------------

static void log_no_good_copy_locked(struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    struct partition *p = a->partition;
    struct plog_damage d;
    char dir[LAYOUT_PATH_BYTES];
    if (!partition_next_damage_locked(p, 0, &d) ||
        !log_limit_allow(&a->history->errors, repair__now(a), ERROR_PERIOD_US, 1, NULL) ||
        !damage_may_log(p->env))
        return;
    plog_path(p->log, dir, sizeof dir);
    log_error(a->partition->env->log, "repair",
              a->awaits_source
                  ? "cannot repair the log, retrying; a replica that is down or behind may have "
                    "a good copy, so start it and delete nothing"
                  : "cannot repair the log, retrying; the damaged offsets stay unreadable until "
                    "a replica has a good copy, or 'kraft-admin partitions give-up' makes a gap of them",
              "log=%s-%d file=%s/%020lld.log first_offset=%lld next_offset=%lld ranges=%u reason=%s",
              plog_topic(p->log), p->index, dir, (long long)d.segment, (long long)d.from, (long long)d.to,
              p->damage.ranges, a->why.text);
}

static void log_failure_locked(struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    struct partition *p = a->partition;
    mono_us *until = &a->history->wait_until;
    if (a->awaits_source && *until == 0) {
        *until = repair__now(a) + SOURCE_WAIT_US;
        if (damage_may_log(p->env))
            log_warn(a->partition->env->log, "repair", "waiting for another replica to repair the log",
                     "log=%s-%d reason=%s", plog_topic(p->log), p->index, a->why.text);
    }
    if (!a->awaits_source || repair__now(a) >= *until)
        log_no_good_copy_locked(a);
}

static void skip_missing_locked(struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    struct partition *p = a->partition;
    if (partition_check_locked(p, a->epoch, WORK_LEAD) != KE_NONE)
        return;
    log_offset start = partition_source_state_locked(p).first_stored;
    for (int32_t i = 0; i < a->sources_count; i++)
        start = a->sources[i].state.first_stored < start ? a->sources[i].state.first_stored : start;
    if (a->sources_count == 0 || start <= p->state.high_watermark)
        partition_skip_missing_locked(p, start);
}

// Followers cannot pass the range, so none can join the ISR and take over. An eligible replica has every
// committed record, and is elected once this one reports its log as lost.
static void resign_locked(struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    struct partition *p = a->partition;
    struct plog_damage d;
    bool stuck = a->history->failures > UNCOMMITTED_FAILURES && !a->patched && !a->postponed &&
                 partition_state_others_in_elr(&p->state) && p->state.isr_count == 1 &&
                 partition_check_locked(p, a->epoch, WORK_LEAD) == KE_NONE &&
                 partition_next_damage_locked(p, 0, &d) && d.from >= p->state.high_watermark;
    for (int32_t i = 0; i < a->sources_count; i++)
        stuck = stuck && !a->sources[i].unreachable && !a->sources[i].state.damaged;
    if (!stuck)
        return;
    if (damage_may_log(p->env))
        log_warn(p->env->log, "repair", "handing over the leadership of a damaged log",
                 "log=%s-%d successor=eligible", plog_topic(p->log), p->index);
    partition_report_loss_locked(p, log_loss_shortened(p->state.log_end));
}

static struct repair_command finish(struct repair_attempt *a)
{
    struct partition *p = a->partition;
    struct wake_list wl = {.count = 0};
    if (a->patched) // a source may have sent records that are given up
        partition_mark_given_up_damaged(p);
    mutex_lock(&p->lock);
    skip_missing_locked(a);
    resign_locked(a);
    bool failed = !a->postponed || a->history->failures > 2 * UNCOMMITTED_FAILURES;
    bool awaits =
        a->awaits_source && (a->history->wait_until == 0 || repair__now(a) < a->history->wait_until);
    enum repair_state state = awaits ? REPAIR_AWAITS_SOURCE : REPAIR_FAILED;
    if (a->patched)
        state = REPAIR_PARTIAL;
    bool whole = partition_end_repair_locked(p, failed ? state : REPAIR_EXPECTED) &&
                 partition_full_resync_reason_locked(p) == NULL;
    if (whole || a->patched)
        a->history->wait_until = 0;
    else if (failed)
        log_failure_locked(a);
    partition_wake_watches_locked(p, 0, true, &wl);
    mutex_unlock(&p->lock);
    wake_list_send(&wl);
    a->history->failures = whole ? 0 : a->patched ? 1 : a->history->failures + 1;
    return (struct repair_command){.kind = whole ? REPAIR_DONE : REPAIR_WAIT};
}

struct repair_command repair__cut(struct repair_attempt *a, struct follower_action action)
{
    a->history->failures++;
    return (struct repair_command){.kind = REPAIR_CUT, .source = a->leader, .epoch = a->epoch, .cut = action};
}

// ---- the survey -----------------------------------------------------------------------------------------

// The reason for a full resync, or NULL. During one, the follower does not count for min.insync.replicas.
static const char *full_resync_reason_locked(const struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    const struct partition_state *s = &a->partition->state;
    int32_t needed =
        partition_state_min_isr(s) < s->replicas_count ? partition_state_min_isr(s) : s->replicas_count - 1;
    if (!repair__follows_locked(a))
        return NULL;
    const char *requested = partition_full_resync_reason_locked(a->partition);
    bool is_spare = !partition_state_in_isr(s, s->self) || s->isr_count > needed;
    return !requested && a->wants_whole_copy && is_spare ? "the log is damaged and cannot be patched safely"
                                                         : requested;
}

static struct repair_command fetch_survey(struct repair_attempt *a, int32_t max_bytes)
{
    return (struct repair_command){.kind = REPAIR_FETCH,
                                   .source = a->leader,
                                   .epoch = a->epoch,
                                   .offset = a->survey.next,
                                   .last_epoch = -1,
                                   .max_bytes = max_bytes};
}

// Only a fetch tells a follower that its log diverges, and one that starts above its leader sends none. That
// happens when the leader has missed a trim, and such a leader may have missed committed records too. A full
// resync would then remove those without a report. So this follower asks first, and truncates like any other.
static bool needs_comparison_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    bool is_cut_known = partition_full_resync_reason_locked(p) != NULL && p->damage.diverges_at > 0;
    return p->state.unchecked_start > 0 && p->state.log_start < p->state.log_end &&
           plog_last_epoch(p->log) >= 0 && !is_cut_known && !partition_has_diverged_locked(p);
}

static struct repair_command fetch_comparison(struct repair_attempt *a)
{
    return (struct repair_command){.kind = REPAIR_FETCH,
                                   .source = a->leader,
                                   .epoch = a->epoch,
                                   .offset = a->own_end.offset,
                                   .last_epoch = a->own_end.epoch,
                                   .max_bytes = 1};
}

struct repair_command repair__begin_survey(struct repair_attempt *a)
{
    struct partition *p = a->partition;
    mutex_lock(&p->lock);
    bool resyncs = full_resync_reason_locked(a) != NULL;
    bool is_stuck = partition_full_resync_reason_locked(p) != NULL;
    // A replica that a move is adding keeps to the move's throttle, unless it may be the only other copy.
    bool is_spare = p->copying && p->state.isr_count > 1;
    bool resumes = a->history->failures > 0 && a->history->surveyed_in == a->epoch;
    a->survey = (struct repair_survey){.leader_start = -1,
                                       .read_below = resumes ? a->history->surveyed : -1,
                                       .next = is_stuck ? p->damage.leader_start : p->state.log_start,
                                       .to = is_spare ? 0 : p->state.log_end,
                                       .committed = p->state.high_watermark,
                                       .is_stuck = is_stuck};
    a->phase = resyncs && needs_comparison_locked(p) ? PHASE_COMPARE : PHASE_SURVEY;
    if (a->phase == PHASE_COMPARE)
        a->own_end = (struct epoch_end){plog_last_epoch(p->log), p->state.log_end};
    mutex_unlock(&p->lock);
    if (!resyncs)
        return finish(a);
    return a->phase == PHASE_COMPARE ? fetch_comparison(a) : fetch_survey(a, 1);
}

static struct repair_command full_resync(struct repair_attempt *a)
{
    mutex_lock(&a->partition->lock);
    struct follower_action action =
        follower_full_resync(a->survey.leader_start, full_resync_reason_locked(a));
    mutex_unlock(&a->partition->lock);
    action.step = FOLLOWER_RESTART;
    action.epoch = a->shared_epoch;
    return action.full_resync != NULL ? repair__cut(a, action) : finish(a);
}

// The first failures are usually the leader's own damage, which it is about to repair.
static void log_survey_failure(struct repair_attempt *a)
{
    struct partition *p = a->partition;
    mutex_lock(&p->lock);
    if (p->log != NULL && a->history->failures > UNCOMMITTED_FAILURES &&
        log_limit_allow(&a->history->errors, repair__now(a), ERROR_PERIOD_US, 1, NULL) &&
        damage_may_log(p->env))
        log_warn(p->env->log, "repair", "keeping the log until the leader's can be read, retrying",
                 "log=%s-%d leader=%d offset=%lld reason=%s", plog_topic(p->log), p->index, a->leader,
                 (long long)a->survey.next, a->why.text);
    mutex_unlock(&p->lock);
}

// Another attempt would get the same error, so the resync goes on, and saves the log as unconfirmed.
static bool prevents_comparison(int16_t error)
{
    return error == KE_OFFSET_OUT_OF_RANGE || error == KE_OFFSET_MOVED_TO_TIERED_STORAGE ||
           error == KE_CORRUPT_MESSAGE || error == KE_TOPIC_AUTHORIZATION_FAILED;
}

// The attempt after a truncation compares again, because one may not be enough (truncation.c).
static struct repair_command compare(struct repair_attempt *a, const struct repair_response *r)
{
    if (r == NULL || (r->error != KE_NONE && !prevents_comparison(r->error))) {
        (void)err_set(&a->why, ERR_AGAIN, "the leader has not said whether it has the end of this log");
        log_survey_failure(a);
        return finish(a);
    }
    if (r->error == KE_NONE && r->diverged && r->diverging_end >= 0 &&
        divergence_exists(a->own_end, (struct epoch_end){r->diverging_epoch, r->diverging_end}))
        return repair__cut(a, (struct follower_action){.step = FOLLOWER_TRUNCATE,
                                                       .epoch = r->diverging_epoch,
                                                       .offset = r->diverging_end,
                                                       .log_start = r->log_start});
    if (r->error == KE_NONE && !r->diverged)
        a->shared_epoch = a->own_end.epoch;
    a->phase = PHASE_SURVEY;
    return fetch_survey(a, 1);
}

static struct repair_command survey(struct repair_attempt *a, const struct repair_response *r)
{
    struct repair_history *h = a->history;
    if (!repair_survey_take(&a->survey, r, &a->why)) {
        if (a->survey.is_stuck)
            log_survey_failure(a);
        return finish(a);
    }
    h->surveyed = a->survey.next;
    h->surveyed_in = a->epoch;
    return a->survey.next < a->survey.to ? fetch_survey(a, REPAIR_FETCH_BYTES_MAX) : full_resync(a);
}

// ---- life -----------------------------------------------------------------------------------------------

static void list_sources(struct repair_attempt *a)
{
    const struct partition_state *s = &a->partition->state;
    mutex_lock(&a->partition->lock);
    a->leader = s->leader;
    a->epoch = s->epoch;
    a->postponed = s->role == REPLICA_NONE;
    a->sources = mem_calloc((size_t)s->replicas_count + 1, sizeof *a->sources);
    for (int rank = 0; rank < 3; rank++) {
        for (int32_t i = 0; i < s->replicas_count; i++) {
            broker_id id = s->replicas[i];
            int in_sync_rank = partition_state_in_isr(s, id) ? 1 : 2;
            if (id != s->self && rank == (id == s->leader ? 0 : in_sync_rank))
                a->sources[a->sources_count++] =
                    (struct other_replica){.id = id, .state = REPAIR_SOURCE_UNKNOWN};
        }
    }
    mutex_unlock(&a->partition->lock);
    a->asked = a->sources_count;
}

struct repair_attempt *repair_attempt_new(struct partition *p, struct repair_history *history)
{
    struct repair_attempt *a = mem_alloc(sizeof *a);
    *a = (struct repair_attempt){.partition = p,
                                 .history = history,
                                 .range.from = -1,
                                 .shared_epoch = -1,
                                 .why = {"there is no other replica"}};
    return a;
}

struct repair_command repair_attempt_step(struct repair_attempt *a, const struct repair_response *response)
{
    if (a->sources == NULL) {
        partition_mark_given_up_damaged(a->partition);
        list_sources(a);
        return repair__ask_next(a);
    }
    if (response != NULL)
        (void)atomic_fetch_add(&a->partition->env->damage.bytes_copied, response->records.len);
    if (a->phase == PHASE_COMPARE)
        return compare(a, response);
    return a->phase == PHASE_SURVEY ? survey(a, response) : repair__take_response(a, response);
}

void repair_attempt_free(struct repair_attempt *a)
{
    if (a->patch != NULL)
        plog_patch_abort(a->patch);
    mem_free(a->sources);
    mem_free(a);
}
