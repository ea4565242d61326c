// SPDX-License-Identifier: Apache-2.0
// Patches the damaged ranges of a replica from the other replicas.
//
// A range has two passes over the sources: the leader, the other in-sync replicas and then the rest. The
// first copies into one patch whatever each source can give. If that patch cannot be used, the second mends
// the bad batches one by one. A source's first fetches find how far its history agrees (repair_rules.c).
// Besides that:
//  - A leader hands over to the first in-sync replica that turns out to be better off.
//  - Damage that stays uncommitted is cut off a follower's log and fetched again. A leader that cannot
//    hand over patches it.
//  - What an operator has given up is not asked for. It becomes a gap, also where it is intact.
#include "core/server/fetcher/repair_attempt_priv.h"

#include "core/server/partition/partition_give_up.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_priv.h"
#include "storage/log/log_visit.h"
#include "storage/repair/log_give_up.h"

#define HAND_OVER_PAUSE_US 10000000 // after a handover that the controller refused or reversed
#define RECHECK_BYTES (4U << 20)    // of a range that is read again, in case the error was transient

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
        (void)atomic_fetch_add(&p->env->damage.repairs, 1);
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
        a->range = (struct repair_range){
            .from = from,
            .next = from,
            .to = d->to,
            .high_watermark = p->state.high_watermark,
            .next_epoch = d->to < p->state.log_end ? plog_epoch_of(p->log, d->to) : -1,
            .leads = p->state.role == REPLICA_LEADER && a->history->failures > UNCOMMITTED_FAILURES,
            .begins_log = from <= p->state.log_start,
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
    a->asked = a->copy_from = 0;
    a->bytes = 0;
    a->phase = PHASE_COPY;
    a->unsafe = false;
    for (int32_t i = 0; i < a->sources_count; i++)
        a->sources[i].agreed = INT64_MAX;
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

// A damaged range is wider than the bad batches in it. So a source may have every bad batch although it is
// damaged in the range too, starts or ends inside it, or is compacted differently. In the last case nothing
// can confirm this log's own batches, so a follower of an intact leader copies the whole log instead.
static bool begin_mend(struct repair_attempt *a)
{
    bool copies_whole = a->unsafe && !a->range.leads;
    for (int32_t i = 0; i < a->sources_count; i++)
        copies_whole = copies_whole && !a->sources[i].state.damaged;
    if (a->damage.missing || copies_whole || begin_patch(a) != 0)
        return false;
    a->phase = PHASE_MEND;
    a->asked = 0;
    return true;
}

static void drop_patch(struct repair_attempt *a)
{
    plog_patch_abort(a->patch);
    a->patch = NULL;
    a->asked = a->sources_count;
}

// Takes the patch past the offsets that are given up. Every source may have what follows them.
static void pass_given_up(struct repair_attempt *a)
{
    struct given_up_range range;
    while (a->patch != NULL && a->phase == PHASE_COPY) {
        log_offset next = plog_patch_next(a->patch);
        int err = next >= 0 && partition_find_given_up(a->partition, next, next + 1, &range)
                      ? plog_patch_give_up(a->patch, &range, &a->why)
                      : ERR_NOTFOUND;
        if (err == ERR_NOTFOUND)
            return;
        a->gives_up = true;
        a->range.next = plog_patch_end(a->patch);
        a->asked = plog_patch_next(a->patch) >= 0 ? a->copy_from : a->sources_count;
        if (err != 0)
            drop_patch(a);
    }
}

static struct repair_command fetch(struct repair_attempt *a, const struct other_replica *source)
{
    struct partition *p = a->partition;
    struct repair_range *r = &a->range;
    log_offset highest = r->next_epoch >= 0 ? r->to + 1 : r->to, start = source->state.first_stored;
    r->agreed = source->agreed < highest ? source->agreed : highest;
    mutex_lock(&p->lock);
    r->epoch = p->log ? plog_epoch_of(p->log, r->agreed - 1) : -1;
    mutex_unlock(&p->lock);
    bool mends = a->phase == PHASE_MEND; // it can use a source that starts inside the range
    return (struct repair_command){.kind = REPAIR_FETCH,
                                   .source = source->id,
                                   .epoch = -1,
                                   .offset = mends && start > r->next && start < r->to ? start : r->next,
                                   .last_epoch = r->epoch,
                                   .unverified = mends,
                                   .max_bytes =
                                       mends ? REPAIR_FETCH_BYTES_MAX : repair_fetch_bytes(r, a->bytes)};
}

struct repair_command repair__ask_next(struct repair_attempt *a)
{
    for (;;) {
        pass_given_up(a);
        while (a->asked < a->sources_count && a->sources[a->asked].unreachable)
            a->asked++;
        if (a->asked < a->sources_count)
            return fetch(a, &a->sources[a->asked]);
        if (a->patch != NULL && !a->must_restore && plog_patch_next(a->patch) >= 0 &&
            plog_patch_keep_rest(a->patch, &a->why) != 0)
            drop_patch(a);
        bool complete = a->patch != NULL && plog_patch_next(a->patch) < 0;
        bool falls_short = a->patch != NULL && !complete;
        bool patched = close_patch(a);
        if (a->phase == PHASE_COPY && falls_short && !patched && begin_mend(a))
            continue;
        a->wants_whole_copy |= a->unsafe && !complete;
        log_offset end = patched && complete ? a->range.from : a->range.to;
        // A range that spans several segments goes on at a higher offset; any other is not tried twice.
        log_offset tried = a->range.from;
        a->cursor = end > a->cursor ? end : a->cursor;
        bool found = find_range(a, a->cursor);
        if (found && a->range.from <= tried) {
            a->cursor = a->range.to;
            found = find_range(a, a->cursor);
        }
        if (!found)
            return repair__begin_survey(a);
        if (!open_range(a))
            a->asked = a->sources_count;
    }
}

static void hand_over(struct repair_attempt *a, broker_id successor)
{
    struct partition *p = a->partition;
    if (repair__now(a) < a->history->hand_over_after)
        return;
    mutex_lock(&p->lock);
    if (partition_hand_over_locked(p, successor)) {
        a->history->hand_over_after = repair__now(a) + HAND_OVER_PAUSE_US;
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
    bool may = source == a->leader && repair__follows_locked(a) && r->high_watermark >= 0 &&
               r->high_watermark <= a->range.from && p->state.high_watermark <= a->range.from &&
               plog_epoch_of(p->log, a->range.from) == a->epoch;
    mutex_unlock(&p->lock);
    return may;
}

// Whether the patch may replace the range with other bytes than the damaged ones. All must come from one
// source that is out of sync: no purge begins meanwhile, so its responses fit together. Call it for each one.
static bool may_replace_range(struct repair_attempt *a, const struct other_replica *source)
{
    struct partition *p = a->partition;
    mutex_lock(&p->lock);
    if (a->asked != a->first_source || source->state.purged_below != a->source_purged ||
        partition_state_in_isr(&p->state, source->id))
        a->source_purged = REPAIR_PURGED_UNKNOWN;
    mutex_unlock(&p->lock);
    return a->source_purged != REPAIR_PURGED_UNKNOWN && repair_may_take_whole_range(&a->range) &&
           !is_given_up(a, a->range.from, a->range.to) &&
           (plog_patch_next(a->patch) >= 0 || plog_patch_end(a->patch) >= a->range.to);
}

static void copy(struct repair_attempt *a, const struct other_replica *source,
                 const struct repair_decision *d)
{
    log_offset before = plog_patch_next(a->patch);
    int err = plog_patch_add(a->patch, d->records, &a->why);
    log_offset next = plog_patch_next(a->patch);
    if (err != 0 && err != ERR_MALFORMED && err != ERR_AGAIN) {
        drop_patch(a);
        return;
    }
    a->unsafe |= d->could_revive;
    if (next >= 0 && next <= before) {
        a->asked++;
        return;
    }
    if (a->bytes == 0) {
        a->first_source = a->asked;
        a->source_purged = source->state.purged_below;
    }
    a->bytes += d->records.len;
    a->range.next = next < 0 ? d->next : next;
    a->must_restore |= d->could_revive;
    bool differs = a->must_restore && !plog_patch_may_restore(a->patch);
    if (!may_replace_range(a, source) && differs) { // the other sources may have the same bytes
        (void)err_set(&a->why, ERR_AGAIN, "compaction may have removed a tombstone or marker");
        a->copy_from = a->first_source + 1;
        a->asked = begin_patch(a) == 0 ? a->copy_from : a->sources_count;
        return;
    }
    if (differs && next < 0) {
        plog_patch_inherit_purge(a->patch, a->source_purged);
        a->must_restore = false;
    }
    if (next < 0)
        a->asked = a->sources_count;
    else if (err != 0)
        a->asked++;
}

// Mending also passes this log's good batches, unless the source disputes them. So a source without usable
// batches is skipped, except to get past its own damage.
static void mend(struct repair_attempt *a, const struct repair_response *r)
{
    struct slice batches = r->error == KE_NONE ? r->records : SLICE_NULL;
    log_offset end = repair_usable_end(&a->range, r);
    if ((batches.len > 0 && end > a->range.next) || r->state.damaged)
        plog_patch_mend(a->patch, batches, end);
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

struct repair_command repair__take_response(struct repair_attempt *a, const struct repair_response *r)
{
    struct partition *p = a->partition;
    struct other_replica *source = &a->sources[a->asked];
    if (r == NULL) {
        (void)err_set(&a->why, ERR_AGAIN, "broker %d is not reachable", source->id);
        source->unreachable = a->awaits_source = true;
        return repair__ask_next(a);
    }
    mutex_lock(&p->lock);
    a->range.in_sync =
        partition_trusts_locked(p, source->id) && partition_state_in_isr(&p->state, p->state.self);
    log_offset epoch_start =
        p->log && a->range.epoch >= 0 ? plog_start_after_epoch(p->log, a->range.epoch - 1) : -1;
    mutex_unlock(&p->lock);
    source->state = r->state;
    source->agreed = repair_search(&a->range, r, epoch_start);
    bool searches = source->agreed < a->range.agreed;
    if (a->phase == PHASE_MEND) {
        if (!searches)
            mend(a, r);
        return repair__ask_next(a);
    }
    struct errmsg why = {""};
    struct repair_decision d = repair_judge(&a->range, r, &why);
    bool healthy = !r->state.damaged && (r->error == KE_NONE || r->error == KE_OFFSET_OUT_OF_RANGE);
    if (a->range.from < a->range.high_watermark ? d.verdict != REPAIR_LACKS && !r->state.damaged : healthy)
        hand_over(a, source->id);
    if (!may_patch(a) && healthy && may_cut_uncommitted(a, source->id, r))
        return repair__cut(
            a, (struct follower_action){.step = FOLLOWER_TRUNCATE, .offset = a->range.from, .epoch = -1});
    // A source that only lacks the epoch behind the range may still have the range's own.
    a->unsafe |= d.verdict == REPAIR_UNSAFE && source->agreed != a->range.to;
    if (searches)
        return repair__ask_next(a);
    if (d.verdict != REPAIR_TAKE && may_patch(a)) {
        (void)err_set(&a->why, ERR_AGAIN, "broker %d: %s", source->id, why.text);
        a->awaits_source |= is_not_ready(a, r);
    }
    if (d.verdict == REPAIR_TAKE && a->patch != NULL)
        copy(a, source, &d);
    else
        a->asked++;
    return repair__ask_next(a);
}
