// SPDX-License-Identifier: Apache-2.0
// A mirror's decisions: append, ask, retry or stop.
#include "core/replica_rules/mirror/mirror_rules.h"

#include "core/protocol/gen/errors.h"
#include "core/record/legacy_message.h"

#define OFFSET_MAX (INT64_MAX - 2 * (int64_t)INT32_MAX) // a batch that starts here cannot overflow
#define DIVERGED "has diverged from the copy"
#define SHORTER "is shorter than the copy"
#define ADVICE "; 'kraft-admin mirror recopy' sets the copy's records aside and starts again"

static time_ms later(time_ms a, time_ms b)
{
    return a > b ? a : b;
}

static enum mirror_step retry(struct errmsg *why, const char *reason)
{
    (void)err_set(why, ERR_AGAIN, "%s", reason);
    return MIRROR_STEP_RETRY;
}

static enum mirror_step stop_with(struct errmsg *why, const char *what, log_offset offset, const char *advice)
{
    (void)err_set(why, ERR_STATE, "the source %s offset %lld%s", what, (long long)offset, advice);
    return MIRROR_STEP_STOP;
}

static enum mirror_step stop(struct errmsg *why, const char *what, log_offset offset)
{
    return stop_with(why, what, offset, ADVICE);
}

bool mirror_has_diverged(const char *reason)
{
    return strstr(reason, DIVERGED) || strstr(reason, SHORTER);
}

// What follows the last batch was written after it.
void mirror_position_set_last(struct mirror_position *at, const uint8_t *last, time_ms now)
{
    at->has_last = last != NULL;
    if (!last)
        return;
    memcpy(at->last, last, sizeof at->last);
    if (batch_max_timestamp(last) <= now && batch_count(last) > 0)
        at->whole_at = later(at->whole_at, batch_max_timestamp(last));
}

void mirror_on_leader(struct mirror_position *at, leader_epoch epoch)
{
    at->purge_known = at->purge_known && epoch == at->source_epoch;
    at->source_epoch = epoch;
    if (at->lacked_epoch > 0 && at->last_epoch < 0) // this leader may have it
        at->last_epoch = at->lacked_epoch;
    at->lacked_epoch = 0;
    at->checked = false;
    at->fresh = at->fresh && !at->skips; // this leader may start lower
    at->skips = false;
}

log_offset mirror_fetch_offset(const struct mirror_position *at)
{
    return at->fresh ? at->from : at->log_end - (at->has_last && !at->checked);
}

// ---- the last batch

static bool is_thinned(const uint8_t *b)
{
    return batch_count(b) <= batch_last_offset_delta(b);
}

// Compaction keeps the offsets and the producer of a batch. An empty one may be made up (partition_read.c).
bool mirror_is_same_batch(const uint8_t *a, const uint8_t *b)
{
    if (batch_last_offset(a) != batch_last_offset(b))
        return false;
    if (batch_count(a) == 0 || batch_count(b) == 0)
        return true;
    bool compacted = batch_is_rewritten(a) || batch_is_rewritten(b);
    return batch_base_offset(a) == batch_base_offset(b) && batch_producer_id(a) == batch_producer_id(b) &&
           batch_base_sequence(a) == batch_base_sequence(b) && (compacted || batch_crc(a) == batch_crc(b));
}

// Takes the batch that the copy has already off `records`. Compaction may have removed it at the source.
static enum mirror_step check_last(struct mirror_position *at, struct slice *records, struct errmsg *why)
{
    struct batch_iter it = batch_iter_of(*records);
    if (at->fresh || !batch_iter_next(&it) || batch_base_offset(it.batch) >= at->log_end)
        return MIRROR_STEP_APPEND;
    if (batch_check_crc(it.batch, why) != 0)
        return MIRROR_STEP_RETRY;
    if (at->checked || batch_next_offset(it.batch) < at->log_end)
        return retry(why, "the source has sent a batch at another offset than was asked for");
    if (!at->has_last || !mirror_is_same_batch(at->last, it.batch))
        return stop(why, DIVERGED " at or before", at->log_end - 1);
    at->last_epoch = batch_leader_epoch(it.batch);
    *records = it.rest;
    return MIRROR_STEP_APPEND;
}

// The source's leader says that the copy's last epoch is not in its log, or ends too early there. A replica
// learns the epochs from the batches that it copies, so it lacks those that compaction had emptied by then:
//
//     the copy          | epoch 0 | epoch 1 |
//     a new replica     | epoch 0 |   (gap)   | epoch 2 |    epoch 0 "ends" behind the copy: nothing is lost
//     after a loss      | epoch 0 | epoch 2         |        epoch 0 ends inside the copy
//     after a loss      | epoch 0             | epoch 2 |    the same answer as the new replica's
//
// Only the second answer proves a divergence. After the other, the fetch is repeated without an epoch. The
// third log then gives itself away by a batch of the older epoch where the new replica has its gap. If
// compaction has removed those batches too, the loss goes unnoticed, and the copy keeps the lost records.
static enum mirror_step on_diverging(struct mirror_position *at, const struct mirror_response *r,
                                     struct errmsg *why)
{
    if (at->last_epoch <= 0 || r->diverging_end < at->log_end)
        return stop(why, DIVERGED ", or is shorter, at or before", at->log_end - 1);
    at->lacked_epoch = at->last_epoch;
    at->last_epoch = -1;
    at->checked = false;
    return MIRROR_STEP_FETCH;
}

// An empty batch may be made up, with the epoch that the leader takes the gap to have.
static bool has_older_epoch(struct slice records, leader_epoch epoch)
{
    for (struct batch_iter it = batch_iter_of(records); batch_iter_next(&it);)
        if (batch_count(it.batch) > 0)
            return batch_leader_epoch(it.batch) < epoch;
    return false;
}

// ---- new batches

// No checksum covers a base offset. A batch behind a gap is therefore taken only if the next one fits it, if
// it ends at the high watermark, or if it has come twice. *compacted: offsets are missing from what is taken.
static enum mirror_step take_batches(struct mirror_position *at, const struct mirror_response *r,
                                     struct mirror_move *move, bool *compacted, struct errmsg *why)
{
    struct batch_iter it = batch_iter_of(move->records);
    log_offset next = at->fresh ? at->from : at->log_end;
    size_t seen = 0;
    bool missing = false;
    move->records.len = 0;
    while (batch_iter_next(&it)) {
        log_offset base = batch_base_offset(it.batch);
        if (batch_check_crc(it.batch, why) != 0)
            return MIRROR_STEP_RETRY;
        if (base < 0 || base > OFFSET_MAX ||
            (seen == 0 && at->fresh ? batch_last_offset(it.batch) : base) < next)
            return retry(why, "the offsets of the source's batches are out of order");
        if (base < at->log_end && !at->empty) // the copy ends between two batches
            return stop(why, DIVERGED " at or before", at->log_end - 1);
        if (base < next) // the source's log starts inside this batch
            move->restart = base;
        if (base > next && base >= r->high_watermark)
            return retry(why, "a batch of the source lies beyond its high watermark");
        bool doubtful =
            base > next && base != at->doubted && batch_next_offset(it.batch) != r->high_watermark;
        at->doubted = doubtful ? base : at->doubted;
        move->records.len = doubtful ? seen : seen + it.size;
        missing = missing || base > next || is_thinned(it.batch);
        seen += it.size;
        next = batch_next_offset(it.batch);
    }
    *compacted = missing;
    if (seen == 0 && legacy_message_is_valid(it.rest.data, it.rest.len))
        return stop_with(why, "has messages in the format v0 or v1, which cannot be copied, at", next,
                         "; delete them there, and run 'kraft-admin mirror recopy'");
    if (seen == 0 && it.err != 0 && it.err != ERR_AGAIN)
        return retry(why, "a batch of the source has an invalid header");
    return MIRROR_STEP_APPEND;
}

// A time that lies far ahead comes from a wrong clock, and proves nothing.
static bool is_recent(time_ms then, time_ms now, int64_t span_ms)
{
    return (then > now ? then - now : now - then) < span_ms;
}

// A tombstone or marker stays for delete.retention.ms after the records that it applies to have gone. So the
// copy has missed none if it was empty or whole within that time. Kraft also tells where it has purged, and
// whether it has done so since the copy began.
static bool may_have_missed_purge(struct mirror_position *at, const struct mirror_response *r, bool compacted,
                                  time_ms now)
{
    bool told = r->purged_below >= 0;
    if (at->empty || at->skips) {
        at->began = now - r->age_ms;
        at->purge_known = true;
        at->purge_count = r->purge_count;
        return false;
    }
    at->purge_known = at->purge_known && told && at->purge_count == r->purge_count;
    if (told)
        return at->log_end < r->purged_below && !at->purge_known &&
               !(is_recent(at->began, now, r->delete_retention_ms) &&
                 is_recent(at->began, later(now, r->source_now), r->delete_retention_ms));
    return compacted && !is_recent(at->began, now, at->delete_retention_ms) &&
           !is_recent(at->whole_at, now, at->delete_retention_ms);
}

// A source that has just restarted may give its log start as its high watermark, and the start may lie inside
// a batch. A copy that has begun there without a record must begin again, even if the source has since lost
// that trim. So must one that a failback has cut back to its own log start. In a tiered log, that start can
// lie below the cut, since the object store gives up only whole segments.
static bool ends_inside_first_batch(const struct mirror_position *at, const struct mirror_response *r)
{
    struct batch_iter it = batch_iter_of(r->records);
    return at->empty && (at->unwritten || r->log_start == at->log_end || at->cut >= at->log_end) &&
           batch_iter_next(&it) && batch_base_offset(it.batch) < at->log_end &&
           batch_last_offset(it.batch) >= at->log_end;
}

static enum mirror_step on_records(struct mirror_position *at, const struct mirror_response *r,
                                   struct mirror_move *move, time_ms now, struct errmsg *why)
{
    if (!at->fresh && ends_inside_first_batch(at, r)) {
        at->fresh = true;
        at->from = at->log_end;
    }
    if (at->lacked_epoch > 0 && has_older_epoch(r->records, at->lacked_epoch))
        return stop(why, DIVERGED " at or before", at->log_end - 1);
    bool compacted;
    enum mirror_step step = check_last(at, &move->records, why);
    if (step == MIRROR_STEP_APPEND)
        step = take_batches(at, r, move, &compacted, why);
    if (step != MIRROR_STEP_APPEND)
        return step;
    if (move->records.len > 0 && may_have_missed_purge(at, r, compacted, now))
        return stop_with(
            why, "may have purged tombstones or transaction markers after", at->log_end - 1,
            "; run 'kraft-admin mirror recopy'. If a copy takes longer than delete.retention.ms, "
            "first raise that at the source");
    bool compared = move->records.len > 0 || move->records.data != r->records.data;
    if (!compared && !at->checked && r->high_watermark < at->log_end)
        return MIRROR_STEP_ASK_END;
    at->checked = at->checked || compared || !at->has_last;
    at->shorter_since = 0;
    if (at->fresh && move->restart < 0 && (move->records.len > 0 || r->high_watermark == at->from))
        move->restart = at->from;
    if (move->restart == at->log_end)
        move->restart = -1;
    return MIRROR_STEP_APPEND;
}

struct mirror_move mirror_on_fetch(struct mirror_position *at, const struct mirror_response *r, time_ms now,
                                   struct errmsg *why)
{
    struct mirror_move move = {.records = r->records, .restart = -1, .age_ms = r->age_ms};
    if (r->error == KE_OFFSET_OUT_OF_RANGE)
        move.step = MIRROR_STEP_ASK_START;
    else if (r->error == KE_POLICY_VIOLATION)
        move.step =
            retry(why, "POLICY_VIOLATION; the source refuses mirrors of a topic that is in a drill there");
    else if (r->error != KE_NONE)
        move.step = retry(why, kafka_error_name(r->error));
    else if (r->diverging)
        move.step = on_diverging(at, r, why);
    else if (r->high_watermark < 0 || r->high_watermark > OFFSET_MAX)
        move.step = retry(why, "the source's high watermark is not valid");
    else
        move.step = on_records(at, r, &move, now, why);
    if (move.step != MIRROR_STEP_APPEND)
        return move;
    at->source_end = r->high_watermark;
    at->source_start = r->log_start;
    if (at->marked_at == 0) {
        at->mark = r->high_watermark;
        at->marked_at = now - r->age_ms;
    }
    return move;
}

void mirror_appended(struct mirror_position *at, const struct mirror_move *move, time_ms now)
{
    const uint8_t *last = NULL;
    for (struct batch_iter it = batch_iter_of(move->records); batch_iter_next(&it);)
        last = it.batch;
    if (move->restart >= 0)
        at->log_end = move->restart;
    if (last) {
        mirror_position_set_last(at, last, now);
        at->last_epoch = batch_leader_epoch(last);
        at->lacked_epoch = batch_count(last) > 0 ? 0 : at->lacked_epoch;
        at->log_end = batch_next_offset(last);
        at->empty = at->unwritten = false;
    }
    if (at->last_epoch > at->copied)
        at->copied = at->last_epoch;
    if (at->source_end < at->log_end && last) // Kafka reads its high watermark before the records
        at->source_end = at->log_end;
    at->fresh = at->fresh && !last && at->log_end != at->source_end;
    if (move->restart >= 0 && !last) { // nothing is left to compare, and an idle source says no more
        at->has_last = false;
        at->checked = true;
    }
    at->skips = at->skips && at->fresh && move->restart < 0;
    if (at->checked && at->log_end >= at->mark) {
        at->whole_at = later(at->whole_at, at->marked_at);
        at->marked_at = 0;
    }
    if (mirror_is_caught_up(at)) {
        at->whole_at = now - move->age_ms;
        at->began = 0;
    }
}

static enum mirror_step on_start(struct mirror_position *at, log_offset start, struct errmsg *why)
{
    if (start <= mirror_fetch_offset(at))
        return MIRROR_STEP_ASK_END;
    if (!at->fresh && start > at->log_end) {
        if (at->keeps)
            return stop(why, "has deleted records that were not copied, from", at->log_end);
        at->fresh = at->skips = true;
        at->lacked_epoch = 0;
        at->last_epoch = -1;
    }
    at->from = start;
    at->has_last = at->has_last && at->skips; // else there is nothing left to compare it with
    return MIRROR_STEP_FETCH;
}

enum mirror_step mirror_on_offset(struct mirror_position *at, enum mirror_step asked, int16_t error,
                                  log_offset offset, time_ms now, struct errmsg *why)
{
    if (error != KE_NONE)
        return retry(why, kafka_error_name(error));
    if (offset < 0 || offset > OFFSET_MAX)
        return retry(why, "ListOffsets returned an invalid offset");
    if (asked == MIRROR_STEP_ASK_START)
        return on_start(at, offset, why);
    if (offset >= at->log_end) {
        at->from = at->log_end;
        at->last_epoch = -1; // the source may not know it
        at->lacked_epoch = 0;
        at->shorter_since = 0;
        return retry(why, "the fetch offset was out of range, but no longer is");
    }
    at->shorter_since = at->shorter_since ? at->shorter_since : now;
    if (now - at->shorter_since < MIRROR_SHORTER_MS)
        return retry(why, "the source's leader ends below the copy");
    if (at->source_epoch >= 0 && at->source_epoch < at->copied)
        return retry(
            why,
            "the source's leader has an older epoch than the copy, and ends below it. It is cut off from its "
            "cluster, or the source was restored; in that case run 'kraft-admin mirror recopy --force'");
    return stop(why, SHORTER ": it ends at", offset);
}
