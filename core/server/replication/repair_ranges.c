// SPDX-License-Identifier: Apache-2.0
// Patches the damaged ranges of a replica from the other replicas.
//
// For each range it asks the leader, the other in-sync replicas and then the rest, and adds to one patch
// whatever each of them can give. Besides that:
//  - A leader hands over to the first in-sync replica that turns out to be better off.
//  - If none has the range, they are asked for the good batches among their own damage, to mend it.
//  - Damage that stays uncommitted is cut off a follower's log and fetched again. A leader that cannot
//    hand over patches it.
//  - What an operator has given up is not asked for. It becomes a gap, also where it is intact.
#include "core/server/replication/repair_attempt_priv.h"

#include "core/server/partition/partition_give_up.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_tier.h"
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
    a->asked = 0;
    a->bytes = 0;
    a->pass = PASS_LAST_EPOCH;
    a->diverged = a->unsafe = a->source_damaged = false;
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

static bool is_mending(const struct repair_attempt *a)
{
    return a->pass >= PASS_MEND_EACH_EPOCH;
}

// The epoch that a source must have. Mending takes single batches, so it can use a source that ends earlier.
static leader_epoch epoch_to_ask(const struct repair_attempt *a)
{
    const struct repair_range *r = &a->range;
    struct partition *p = a->partition;
    if (a->pass == PASS_LAST_EPOCH || a->pass == PASS_ONE_SOURCE)
        return r->last_epoch;
    if (a->pass != PASS_EACH_EPOCH && a->pass != PASS_MEND_EACH_EPOCH)
        return r->next_epoch > r->last_epoch ? r->next_epoch : r->last_epoch;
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
    if (a->source_damaged || a->pass >= PASS_EACH_EPOCH)
        return true;
    if (a->bytes > 0) // more than the damaged bytes is worth committing as it is
        return plog_patch_may_restore(a->patch);
    for (int32_t i = 0; i < a->sources_count; i++)
        if (starts_inside_range(a, &a->sources[i]))
            return true;
    return a->first_epoch < a->range.last_epoch || (a->unsafe && a->range.leads);
}

// Whether `pass` can bring more than those up to the current one.
static bool can_help(const struct repair_attempt *a, enum repair_pass pass)
{
    const struct repair_range *r = &a->range;
    // The epoch history of a damaged range cannot be checked against its batches, and may name an epoch that
    // never wrote one. A source that has the epoch behind the range agrees with this log up to there too.
    bool needs_next_epoch = a->diverged && r->next_epoch > r->last_epoch;
    switch (pass) {
    case PASS_NEXT_EPOCH:
        return needs_next_epoch;
    case PASS_EACH_EPOCH: // a source may have compacted the bad batch away, so that mending finds no copy
        return a->bytes == 0 && r->leads && r->compacted && a->first_epoch < r->last_epoch;
    case PASS_REST:
        return a->pass == PASS_EACH_EPOCH && needs_next_epoch;
    case PASS_ONE_SOURCE: // it drops the patch so far, so that must have nothing to commit
        return a->unsafe && (a->bytes == 0 || a->must_restore) && repair_may_take_whole_range(r) &&
               !is_given_up(a, r->from, r->to);
    case PASS_ONE_SOURCE_NEXT:
        return a->pass == PASS_ONE_SOURCE && r->next_epoch > r->last_epoch;
    case PASS_MEND_EACH_EPOCH:
        return !a->damage.missing && may_mend(a);
    case PASS_MEND_LATER_EPOCH:
        return is_mending(a) && a->diverged;
    default:
        return false;
    }
}

static bool begin_next_pass(struct repair_attempt *a)
{
    enum repair_pass next = a->pass + 1;
    while (next < PASS_NONE && !can_help(a, next))
        next++;
    if (next == PASS_NONE)
        return false;
    a->pass = next;
    if (next != PASS_ONE_SOURCE && next != PASS_MEND_EACH_EPOCH)
        return true;
    a->diverged = false;
    return begin_patch(a) == 0;
}

// Takes the patch past the offsets that are given up. Every source may have what follows them.
static void pass_given_up(struct repair_attempt *a)
{
    struct given_up_range range;
    while (a->patch != NULL && a->pass < PASS_ONE_SOURCE) {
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
    return is_mending(a) && starts_inside_range(a, source) ? source->first_stored : a->range.next;
}

struct repair_command repair__ask_next(struct repair_attempt *a)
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
                                           .unverified = is_mending(a),
                                           .max_bytes = is_mending(a)
                                                            ? REPAIR_FETCH_BYTES_MAX
                                                            : repair_fetch_bytes(&a->range, a->bytes)};
        if (a->patch != NULL && !a->must_restore && plog_patch_next(a->patch) >= 0 &&
            plog_patch_keep_rest(a->patch, &a->why) != 0) {
            plog_patch_abort(a->patch);
            a->patch = NULL;
        }
        bool complete = a->patch != NULL && plog_patch_next(a->patch) < 0;
        if (a->patch != NULL && !complete && begin_next_pass(a)) {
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

// No purge begins while a replica is out of sync, so the answers of such a source fit together.
static bool may_go_on_alone(struct repair_attempt *a, const struct repair_response *r)
{
    struct partition *p = a->partition;
    mutex_lock(&p->lock);
    bool in_sync = partition_state_in_isr(&p->state, a->sources[a->asked].id);
    mutex_unlock(&p->lock);
    if (a->bytes == 0)
        a->source_purged = r->state.purged_below;
    return !in_sync && r->state.purged_below == a->source_purged &&
           a->source_purged != REPAIR_PURGED_UNKNOWN && repair_may_take_whole_range(&a->range);
}

// False: this source cannot give the whole range in one patch.
static bool add_from_one_source(struct repair_attempt *a, const struct repair_response *r)
{
    if (r == NULL || !may_go_on_alone(a, r))
        return false;
    struct repair_range asked = a->range;
    asked.in_sync = false;
    asked.last_epoch = a->asked_epoch;
    struct repair_decision d = repair_judge(&asked, r, NULL);
    if (d.verdict != REPAIR_TAKE || plog_patch_add(a->patch, d.records, &a->why) != 0)
        return false;
    a->bytes += d.records.len;
    a->range.next = plog_patch_end(a->patch);
    if (a->range.next < a->range.to)
        return plog_patch_next(a->patch) >= 0;
    plog_patch_inherit_purge(a->patch, a->source_purged);
    a->asked = a->sources_count;
    return true;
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

struct repair_command repair__take_response(struct repair_attempt *a, const struct repair_response *r)
{
    struct other_replica *source = &a->sources[a->asked];
    if (a->pass == PASS_ONE_SOURCE || a->pass == PASS_ONE_SOURCE_NEXT) {
        if (!add_from_one_source(a, r))
            a->asked = begin_patch(a) == 0 ? a->asked + 1 : a->sources_count;
        return repair__ask_next(a);
    }
    if (r == NULL) {
        (void)err_set(&a->why, ERR_AGAIN, "broker %d is not reachable", source->id);
        source->unreachable = a->awaits_source = true;
        return repair__ask_next(a);
    }
    source->first_stored = r->state.first_stored;
    a->source_damaged |= r->state.damaged;
    if (is_mending(a)) {
        mend(a, r);
        return repair__ask_next(a);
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
        return repair__cut(
            a, (struct follower_action){.step = FOLLOWER_TRUNCATE, .offset = a->range.from, .epoch = -1});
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
    return repair__ask_next(a);
}
