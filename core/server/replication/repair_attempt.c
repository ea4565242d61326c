// SPDX-License-Identifier: Apache-2.0
// The steps of an attempt to repair a replica.
//
// For each damaged range it asks the leader, the other in-sync replicas and then the rest, and adds to one
// patch whatever each of them can give. Besides that:
//  - A leader hands over to the first in-sync replica that turns out to be better off.
//  - If none has the range, they are asked for the good batches among their own damage, to mend it.
//  - A follower that must start over, because a range cannot be patched safely or its fetcher says so, first
//    reads the leader's log up to its own end (the survey). It may have the last good copy of a part.
//  - Damage that stays uncommitted is cut off a follower's log and fetched again. A leader that cannot
//    hand over patches it, or else resigns.
//  - A leader moves its log start past leading segments that every replica lacks.
//  - What an operator has given up is not asked for. It becomes a gap, also where it is intact.
#include "core/server/replication/repair_attempt.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_give_up.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_tier.h"
#include "storage/repair/log_give_up.h"
#include "storage/log/log_visit.h"
#include "storage/layout.h"

#define UNCOMMITTED_FAILURES 2      // about 1.5 s for the high watermark to pass a range
#define HAND_OVER_PAUSE_US 10000000 // after a handover that the controller refused or reversed
#define RECHECK_BYTES (4U << 20)    // of a range that is read again, in case the error was transient
#define SOURCE_WAIT_US 30000000     // for a source to restart or catch up, before that is an error
#define ERROR_PERIOD_US 600000000

struct other_replica {
    broker_id id;            // another replica
    bool unreachable;        // it is not asked again in this attempt
    log_offset first_stored; // as it has told; -1 unknown
};

struct repair_attempt {
    struct partition *partition;    // whose
    struct repair_history *history; // of the attempts before
    struct other_replica *sources;  // in the order of asking; NULL before the first step
    int32_t sources_count;          // number of them
    int32_t asked;                  // index of the current source
    leader_epoch asked_epoch;       // that it must have
    broker_id leader;               // at the first step; -1 none
    leader_epoch epoch;             // at the first step
    log_offset cursor;              // the ranges that end at or below it have been tried
    struct plog_damage damage;      // the current range
    struct repair_range range;      // the same, for the rules
    leader_epoch first_epoch;       // in which it begins
    struct plog_patch *patch;       // of that range; NULL if it is not committed
    uint64_t bytes;                 // added to it
    bool gives_up;                  // it makes a gap of some offsets
    struct repair_survey survey;    // of the leader's log
    bool diverged;         // a source lacks the epoch in which the range ends, or that proves too little
    bool by_next_epoch;    // so the sources are asked for the epoch behind it
    bool by_each_epoch;    // or for that of the next offset, which vouches only for its own batches
    bool unsafe;           // a source's batches for it could revive records
    bool must_restore;     // some of them are in the patch
    bool source_damaged;   // a source may have batches of it inside its own damage
    bool mending;          // the sources are asked for those
    bool wants_whole_copy; // some range could not be patched safely
    bool patched;          // some range has shrunk or gone
    bool awaits_source;    // a source was not ready, and may have a good copy
    bool surveying;        // the ranges are done, and the leader's log is being read
    bool postponed;        // something is about to change that may make the repair possible
    struct errmsg why;     // the last reason for not patching
};

static mono_us now_of(const struct repair_attempt *a)
{
    return node_clock(a->partition->env->node);
}

static bool follows_locked(const struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    const struct partition *p = a->partition;
    return partition_check_locked(p, a->epoch, false) == KE_NONE && p->state.role == REPLICA_FOLLOWER &&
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
        !log_limit_allow(&a->history->errors, now_of(a), ERROR_PERIOD_US, 1, NULL) || !damage_may_log(p->env))
        return;
    plog_path(p->log, dir, sizeof dir);
    log_error(a->partition->env->log, "repair",
              a->awaits_source
                  ? "cannot repair the log, retrying; a replica that is away or behind may have "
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
        *until = now_of(a) + SOURCE_WAIT_US;
        if (damage_may_log(p->env))
            log_warn(a->partition->env->log, "repair", "waiting for another replica to repair the log",
                     "log=%s-%d reason=%s", plog_topic(p->log), p->index, a->why.text);
    }
    if (!a->awaits_source || now_of(a) >= *until)
        log_no_good_copy_locked(a);
}

static void skip_missing_locked(struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    struct partition *p = a->partition;
    if (partition_check_locked(p, a->epoch, true) != KE_NONE)
        return;
    log_offset start = partition_source_state_locked(p).first_stored;
    for (int32_t i = 0; i < a->sources_count; i++)
        start = a->sources[i].first_stored < start ? a->sources[i].first_stored : start;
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
                 !a->source_damaged && partition_state_others_in_elr(&p->state) && p->state.isr_count == 1 &&
                 partition_check_locked(p, a->epoch, true) == KE_NONE &&
                 partition_next_damage_locked(p, 0, &d) && d.from >= p->state.high_watermark;
    for (int32_t i = 0; i < a->sources_count; i++)
        stuck = stuck && !a->sources[i].unreachable;
    if (!stuck)
        return;
    if (damage_may_log(p->env))
        log_warn(p->env->log, "repair", "handing over the leadership of a damaged log",
                 "log=%s-%d successor=eligible", plog_topic(p->log), p->index);
    partition_report_loss_locked(p, p->state.log_end);
}

static struct repair_command finish(struct repair_attempt *a)
{
    struct partition *p = a->partition;
    struct wake_list wl = {.count = 0};
    if (a->patched) // a source may have sent records that are given up
        partition_condemn_given_up(p);
    mutex_lock(&p->lock);
    skip_missing_locked(a);
    resign_locked(a);
    p->damage.has_shrunk = a->patched;
    bool failed = !a->postponed || a->history->failures > 2 * UNCOMMITTED_FAILURES;
    bool whole = partition_end_repair_locked(p, failed) && partition_start_over_reason_locked(p) == NULL;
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

static struct repair_command cut(struct repair_attempt *a, struct follower_action action)
{
    a->history->failures++;
    return (struct repair_command){.kind = REPAIR_CUT, .source = a->leader, .epoch = a->epoch, .cut = action};
}

// ---- the survey -----------------------------------------------------------------------------------------

// NULL if it need not or may not. While the follower copies the log it does not count for
// min.insync.replicas.
static const char *start_over_reason_locked(const struct repair_attempt *a)
{
    MUST_HOLD(&a->partition->lock);
    const struct partition_state *s = &a->partition->state;
    int32_t needed =
        partition_state_min_isr(s) < s->replicas_count ? partition_state_min_isr(s) : s->replicas_count - 1;
    if (!follows_locked(a))
        return NULL;
    const char *requested = partition_start_over_reason_locked(a->partition);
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

static struct repair_command begin_survey(struct repair_attempt *a)
{
    struct partition *p = a->partition;
    mutex_lock(&p->lock);
    a->surveying = start_over_reason_locked(a) != NULL;
    bool is_stuck = partition_start_over_reason_locked(p) != NULL;
    // A replica that a move is adding keeps to the move's throttle, unless it may be the only other copy.
    bool is_spare = p->copying && p->state.isr_count > 1;
    bool resumes = a->history->failures > 0 && a->history->surveyed_in == a->epoch;
    a->survey = (struct repair_survey){.leader_start = -1,
                                       .read_below = resumes ? a->history->surveyed : -1,
                                       .next = is_stuck ? p->damage.leader_start : p->state.log_start,
                                       .to = is_spare ? 0 : p->state.log_end,
                                       .committed = p->state.high_watermark,
                                       .is_stuck = is_stuck};
    mutex_unlock(&p->lock);
    return a->surveying ? fetch_survey(a, 1) : finish(a);
}

static struct repair_command start_over(struct repair_attempt *a)
{
    mutex_lock(&a->partition->lock);
    struct follower_action action = follower_start_over(a->survey.leader_start, start_over_reason_locked(a));
    mutex_unlock(&a->partition->lock);
    action.step = FOLLOWER_RESTART;
    return action.start_over != NULL ? cut(a, action) : finish(a);
}

// The first failures are usually the leader's own damage, which it is about to repair.
static void log_survey_failure(struct repair_attempt *a)
{
    struct partition *p = a->partition;
    mutex_lock(&p->lock);
    if (p->log != NULL && a->history->failures > UNCOMMITTED_FAILURES &&
        log_limit_allow(&a->history->errors, now_of(a), ERROR_PERIOD_US, 1, NULL) && damage_may_log(p->env))
        log_warn(p->env->log, "repair", "keeping the log until the leader's can be read, retrying",
                 "log=%s-%d leader=%d offset=%lld reason=%s", plog_topic(p->log), p->index, a->leader,
                 (long long)a->survey.next, a->why.text);
    mutex_unlock(&p->lock);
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
    return a->survey.next < a->survey.to ? fetch_survey(a, REPAIR_FETCH_BYTES_MAX) : start_over(a);
}

// ---- patches --------------------------------------------------------------------------------------------

static void log_patch_locked(struct repair_attempt *a, log_offset end)
{
    MUST_HOLD(&a->partition->lock);
    struct partition *p = a->partition;
    if (p->log == NULL || !damage_may_log(p->env))
        return;
    if (a->gives_up)
        log_warn(p->env->log, "repair", "made a gap of records that were given up",
                 "log=%s-%d first_offset=%lld last_offset=%lld", plog_topic(p->log), p->index,
                 (long long)a->range.from, (long long)end - 1);
    else
        log_info(a->partition->env->log, "repair", "repaired a damaged range from another replica",
                 "log=%s-%d first_offset=%lld last_offset=%lld bytes=%llu", plog_topic(p->log), p->index,
                 (long long)a->range.from, (long long)end - 1, (unsigned long long)a->bytes);
}

// Commits what the patch has got. Returns whether that changed the log.
static bool close_patch(struct repair_attempt *a)
{
    struct partition *p = a->partition;
    struct plog_patch *patch = a->patch;
    a->patch = NULL;
    if (patch == NULL)
        return false;
    if (a->must_restore && (plog_patch_next(patch) >= 0 || !plog_patch_may_restore(patch))) {
        plog_patch_abort(patch);
        return false;
    }
    log_offset end = plog_patch_end(patch);
    int err = plog_patch_commit(patch, &a->why);
    a->postponed |= err == ERR_CANCELED;
    if (err != 0)
        return false;
    a->patched = true;
    if (!a->gives_up)
        damage_count_repair(p->env);
    mutex_lock(&p->lock);
    log_patch_locked(a, end);
    partition_note_damage_locked(p);
    mutex_unlock(&p->lock);
    return true;
}

// Makes the first range that ends above `offset` the current one. False: there is none.
static bool find_range(struct repair_attempt *a, log_offset offset)
{
    struct partition *p = a->partition;
    struct plog_damage *d = &a->damage;
    mutex_lock(&p->lock);
    bool found = partition_next_damage_locked(p, offset, d);
    if (found) {
        log_offset start = partition_local_start_locked(p), from = d->from > start ? d->from : start;
        a->first_epoch = plog_epoch_of(p->log, from);
        a->range = (struct repair_range){
            .from = from,
            .next = from,
            .to = d->to,
            .high_watermark = p->state.high_watermark,
            .last_epoch = plog_epoch_of(p->log, d->to - 1),
            .next_epoch = d->to < p->state.log_end ? plog_epoch_of(p->log, d->to) : -1,
            .leads = p->state.role == REPLICA_LEADER && a->history->failures > UNCOMMITTED_FAILURES,
            .compacted = plog_may_be_compacted(p->log),
            .purged_below = partition_source_state_locked(p).purged_below};
    }
    mutex_unlock(&p->lock);
    return found;
}

static bool is_given_up(const struct repair_attempt *a, log_offset from, log_offset to)
{
    struct given_up_range range;
    return partition_find_given_up(a->partition, from, to, &range);
}

static bool may_patch(const struct repair_attempt *a)
{
    return a->range.from < a->range.high_watermark || a->range.leads ||
           is_given_up(a, a->range.from, a->range.from + 1);
}

// Begins a patch of the current range, or begins it again.
static int begin_patch(struct repair_attempt *a)
{
    struct plog_owner owner = partition_log_owner(a->partition);
    if (a->patch != NULL)
        plog_patch_abort(a->patch);
    a->bytes = 0;
    a->must_restore = a->gives_up = false;
    int err = plog_patch_begin(&owner, a->range.from, node_wall(a->partition->env->node), &a->patch, &a->why);
    a->postponed |= err == ERR_BUSY;
    // The range may have grown since it was found, and the patch would take the part that is not fetched for
    // a compaction gap. From here on, a change of the range cancels the patch.
    if (err != 0)
        return err;
    (void)find_range(a, a->range.from);
    plog_patch_limit_epochs(a->patch, a->epoch);
    return 0;
}

// False: there is no point in asking for this range now.
static bool open_range(struct repair_attempt *a)
{
    a->asked = 0;
    a->bytes = 0;
    a->diverged = a->by_next_epoch = a->by_each_epoch = a->unsafe = a->source_damaged = a->mending = false;
    bool has_given_up = is_given_up(a, a->range.from, a->range.to); // its batches may well be good
    if (a->history->failures > 0 && !has_given_up) {
        struct plog_check_args args = {
            .from = a->range.from, .bound = a->range.to, .max_bytes = RECHECK_BYTES};
        struct plog_check_result result;
        (void)partition_verify(a->partition, &args, &result, NULL);
    }
    if (a->sources_count == 0 && !has_given_up)
        return false;
    if (!may_patch(a)) {
        (void)err_set(&a->why, ERR_AGAIN, "the range is not committed");
        a->postponed = true;
        return a->history->failures >= UNCOMMITTED_FAILURES;
    }
    int err = begin_patch(a);
    return err != ERR_NOTFOUND && err != ERR_CANCELED; // a leader that cannot patch may still hand over
}

// The epoch history of a damaged range cannot be checked against its batches, and may name an epoch that
// never wrote one. A source that has the epoch behind the range agrees with this log up to there too.
static bool use_next_epoch(struct repair_attempt *a)
{
    if (!a->diverged || a->by_next_epoch || (!a->mending && a->range.next_epoch <= a->range.last_epoch))
        return false;
    a->by_next_epoch = true;
    return true;
}

// A source that lacks the last epoch may have compacted the bad batch away, so that mending finds no copy.
static bool use_each_epoch(struct repair_attempt *a)
{
    const struct repair_range *r = &a->range;
    if (a->by_each_epoch || a->mending || a->bytes > 0 || !r->leads || !r->compacted ||
        a->first_epoch >= r->last_epoch)
        return false;
    a->by_each_epoch = true;
    a->by_next_epoch = false;
    return true;
}

// The epoch that a source must have. Mending takes single batches, so it can use a source that ends earlier.
static leader_epoch epoch_to_ask(const struct repair_attempt *a)
{
    const struct repair_range *r = &a->range;
    struct partition *p = a->partition;
    if (a->by_next_epoch || !(a->mending || a->by_each_epoch))
        return a->by_next_epoch && r->next_epoch > r->last_epoch ? r->next_epoch : r->last_epoch;
    mutex_lock(&p->lock);
    leader_epoch epoch = p->log ? plog_epoch_of(p->log, r->next) : r->last_epoch;
    mutex_unlock(&p->lock);
    return epoch;
}

static bool starts_inside_range(const struct repair_attempt *a, const struct other_replica *source)
{
    return source->first_stored > a->range.next && source->first_stored < a->range.to;
}

// A damaged range is wider than the bad batches in it, so ranges can overlap although every batch has a copy.
// Likewise, a source that starts or ends inside the range may have all that is bad in it. If it lacks the
// last epoch, it has sent nothing yet. And a source that is compacted differently may still have the bad
// batches, which matters to a leader, as it cannot copy the log whole.
static bool may_mend(const struct repair_attempt *a)
{
    if (a->source_damaged || a->by_each_epoch)
        return true;
    if (a->bytes > 0) // more than the damaged bytes is worth committing as it is
        return plog_patch_may_restore(a->patch);
    for (int32_t i = 0; i < a->sources_count; i++)
        if (starts_inside_range(a, &a->sources[i]))
            return true;
    return a->first_epoch < a->range.last_epoch || (a->unsafe && a->range.leads);
}

static bool begin_mending(struct repair_attempt *a)
{
    if (a->mending || a->damage.missing || !may_mend(a))
        return false;
    a->mending = true;
    a->diverged = a->by_next_epoch = false;
    return begin_patch(a) == 0;
}

// Takes the patch past the offsets that are given up. Every source may have what follows them.
static void pass_given_up(struct repair_attempt *a)
{
    struct given_up_range range;
    while (a->patch != NULL && !a->mending) {
        log_offset next = plog_patch_next(a->patch);
        int err = next >= 0 && partition_find_given_up(a->partition, next, next + 1, &range)
                      ? plog_patch_give_up(a->patch, &range, &a->why)
                      : ERR_NOTFOUND;
        if (err == ERR_NOTFOUND)
            return;
        a->gives_up = true;
        a->range.next = plog_patch_end(a->patch);
        a->asked = err == 0 && plog_patch_next(a->patch) >= 0 ? 0 : a->sources_count;
        if (err != 0) {
            plog_patch_abort(a->patch);
            a->patch = NULL;
        }
    }
}

// A source's first batch can begin below its log start.
static log_offset offset_to_ask(const struct repair_attempt *a)
{
    const struct other_replica *source = &a->sources[a->asked];
    return a->mending && starts_inside_range(a, source) ? source->first_stored : a->range.next;
}

// Goes on with the current source, the next one, or the next range.
static struct repair_command proceed(struct repair_attempt *a)
{
    for (;;) {
        pass_given_up(a);
        while (a->asked < a->sources_count && a->sources[a->asked].unreachable)
            a->asked++;
        a->asked_epoch = epoch_to_ask(a);
        if (a->asked < a->sources_count)
            return (struct repair_command){.kind = REPAIR_FETCH,
                                           .source = a->sources[a->asked].id,
                                           .epoch = -1,
                                           .offset = offset_to_ask(a),
                                           .last_epoch = a->asked_epoch,
                                           .unverified = a->mending,
                                           .max_bytes = a->mending ? REPAIR_FETCH_BYTES_MAX
                                                                   : repair_fetch_bytes(&a->range, a->bytes)};
        if (a->patch != NULL && !a->must_restore && plog_patch_next(a->patch) >= 0 &&
            plog_patch_keep_rest(a->patch, &a->why) != 0) {
            plog_patch_abort(a->patch);
            a->patch = NULL;
        }
        bool complete = a->patch != NULL && plog_patch_next(a->patch) < 0;
        if (a->patch != NULL && !complete && (use_next_epoch(a) || use_each_epoch(a) || begin_mending(a))) {
            a->asked = 0;
            continue;
        }
        a->wants_whole_copy |= a->unsafe && !complete;
        log_offset end = close_patch(a) && complete ? a->range.from : a->range.to;
        // A range that spans several segments goes on at a higher offset; any other is not tried twice.
        log_offset tried = a->range.from;
        a->cursor = end > a->cursor ? end : a->cursor;
        bool found = find_range(a, a->cursor);
        if (found && a->range.from <= tried) {
            a->cursor = a->range.to;
            found = find_range(a, a->cursor);
        }
        if (!found)
            return begin_survey(a);
        if (!open_range(a))
            a->asked = a->sources_count;
    }
}

static void hand_over(struct repair_attempt *a, broker_id successor)
{
    struct partition *p = a->partition;
    if (now_of(a) < a->history->hand_over_after)
        return;
    mutex_lock(&p->lock);
    if (partition_hand_over_locked(p, successor)) {
        a->history->hand_over_after = now_of(a) + HAND_OVER_PAUSE_US;
        a->postponed = true;
        if (damage_may_log(p->env))
            log_warn(a->partition->env->log, "repair", "handing over the leadership of a damaged log",
                     "log=%s-%d successor=%d", plog_topic(p->log), p->index, successor);
    }
    mutex_unlock(&p->lock);
}

// A leader's high watermark can lag behind its predecessor's, so it only speaks for its own epoch.
static bool may_cut_uncommitted(struct repair_attempt *a, broker_id source, const struct repair_response *r)
{
    struct partition *p = a->partition;
    mutex_lock(&p->lock);
    bool may = source == a->leader && follows_locked(a) && r->high_watermark >= 0 &&
               r->high_watermark <= a->range.from && p->state.high_watermark <= a->range.from &&
               plog_epoch_of(p->log, a->range.from) == a->epoch;
    mutex_unlock(&p->lock);
    return may;
}

static void add_to_patch(struct repair_attempt *a, const struct repair_decision *d)
{
    log_offset before = plog_patch_next(a->patch);
    int err = plog_patch_add(a->patch, d->records, &a->why);
    log_offset next = plog_patch_next(a->patch);
    if (err != 0 && err != ERR_MALFORMED && err != ERR_AGAIN) {
        plog_patch_abort(a->patch);
        a->patch = NULL;
        a->asked = a->sources_count;
        return;
    }
    a->must_restore |= d->could_revive;
    a->unsafe |= d->could_revive;
    if (a->must_restore && !plog_patch_may_restore(a->patch)) { // the next source may have the same bytes
        (void)err_set(&a->why, ERR_AGAIN, "compaction may have removed a tombstone or marker");
        a->asked = begin_patch(a) == 0 ? a->asked + 1 : a->sources_count;
        return;
    }
    bool moved = next < 0 || (next > before && next > a->range.next);
    if (moved) {
        a->bytes += d->records.len;
        a->range.next = next < 0 ? d->next : next;
    }
    if (next < 0)
        a->asked = a->sources_count;
    else if (err != 0 || !moved)
        a->asked++;
}

static void mend(struct repair_attempt *a, const struct repair_response *r)
{
    log_offset committed = r->high_watermark;
    if (!a->range.leads && a->range.high_watermark < committed) // a leader's cannot pass its damage
        committed = a->range.high_watermark;
    a->diverged |= r->diverged;
    // Above the high watermark, only the range's last epoch shows that the source has not diverged.
    bool is_uncommitted = a->range.leads && a->range.to > a->range.high_watermark;
    if ((is_uncommitted && a->asked_epoch >= a->range.last_epoch) ||
        repair_epochs_prove_source(&a->range, a->asked_epoch))
        committed = a->range.to;
    plog_patch_mend(a->patch, r->error == KE_NONE ? r->records : SLICE_NULL, committed);
    log_offset next = plog_patch_next(a->patch);
    if (next > a->range.next)
        a->range.next = next;
    else
        a->asked = next < 0 ? a->sources_count : a->asked + 1;
}

// Whether a source that gave nothing is starting up or catching up, so that it may soon have the range.
static bool is_not_ready(const struct repair_attempt *a, const struct repair_response *r)
{
    if (r->state.damaged || r->error == KE_CORRUPT_MESSAGE || r->error == KE_TOPIC_AUTHORIZATION_FAILED)
        return false;
    return r->state.first_stored <= a->range.next && (r->error != KE_NONE || r->high_watermark < a->range.to);
}

// What the source's answer is judged by. Of an epoch inside the range, only what the source has committed
// counts, and only up to where that epoch ends here.
static struct repair_range range_as_asked(const struct repair_attempt *a)
{
    struct partition *p = a->partition;
    struct repair_range asked = a->range;
    asked.last_epoch = a->asked_epoch;
    if (a->asked_epoch >= a->range.last_epoch)
        return asked;
    asked.leads = false;
    asked.next_epoch = -1;
    mutex_lock(&p->lock);
    asked.high_watermark =
        p->log && a->asked_epoch >= 0 ? plog_start_after_epoch(p->log, a->asked_epoch) : -1;
    mutex_unlock(&p->lock);
    return asked;
}

static struct repair_command take_response(struct repair_attempt *a, const struct repair_response *r)
{
    struct other_replica *source = &a->sources[a->asked];
    if (r == NULL) {
        (void)err_set(&a->why, ERR_AGAIN, "broker %d is not reachable", source->id);
        source->unreachable = a->awaits_source = true;
        return proceed(a);
    }
    source->first_stored = r->state.first_stored;
    a->source_damaged |= r->state.damaged;
    if (a->mending) {
        mend(a, r);
        return proceed(a);
    }
    const struct partition_state *s = &a->partition->state;
    mutex_lock(&a->partition->lock);
    a->range.in_sync =
        partition_trusts_locked(a->partition, source->id) && partition_state_in_isr(s, s->self);
    mutex_unlock(&a->partition->lock);
    struct errmsg why = {""};
    struct repair_range asked = range_as_asked(a);
    struct repair_decision d = repair_judge(&asked, r, &why);
    bool healthy = !r->state.damaged && (r->error == KE_NONE || r->error == KE_OFFSET_OUT_OF_RANGE);
    if (a->range.from < a->range.high_watermark ? d.verdict != REPAIR_LACKS && !r->state.damaged : healthy)
        hand_over(a, source->id);
    if (!may_patch(a) && healthy && may_cut_uncommitted(a, source->id, r))
        return cut(a,
                   (struct follower_action){.step = FOLLOWER_TRUNCATE, .offset = a->range.from, .epoch = -1});
    a->diverged |= r->diverged || (a->range.leads && r->error == KE_NONE && r->high_watermark < a->range.to);
    a->unsafe |= d.verdict == REPAIR_UNSAFE;
    if (d.verdict != REPAIR_TAKE && may_patch(a)) {
        (void)err_set(&a->why, ERR_AGAIN, "broker %d: %s", source->id, why.text);
        a->awaits_source |= is_not_ready(a, r);
    }
    if (d.verdict == REPAIR_TAKE && a->patch != NULL)
        add_to_patch(a, &d);
    else
        a->asked++;
    return proceed(a);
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
                a->sources[a->sources_count++] = (struct other_replica){.id = id, .first_stored = -1};
        }
    }
    mutex_unlock(&a->partition->lock);
    a->asked = a->sources_count;
}

struct repair_attempt *repair_attempt_new(struct partition *p, struct repair_history *history)
{
    struct repair_attempt *a = mem_alloc(sizeof *a);
    *a = (struct repair_attempt){
        .partition = p, .history = history, .range.from = -1, .why = {"there is no other replica"}};
    return a;
}

struct repair_command repair_attempt_step(struct repair_attempt *a, const struct repair_response *response)
{
    if (a->sources == NULL) {
        partition_condemn_given_up(a->partition);
        list_sources(a);
        return proceed(a);
    }
    if (response != NULL)
        damage_count_copied(a->partition->env, response->records.len);
    return a->surveying ? survey(a, response) : take_response(a, response);
}

void repair_attempt_free(struct repair_attempt *a)
{
    if (a->patch != NULL)
        plog_patch_abort(a->patch);
    mem_free(a->sources);
    mem_free(a);
}
