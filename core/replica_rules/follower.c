// SPDX-License-Identifier: Apache-2.0
// A follower's decisions: append, truncate, resync in full, or wait. truncation.c plans the cut itself.
#include "core/replica_rules/follower.h"

#include "core/base/backoff.h"
#include "core/protocol/gen/errors.h"
#include "core/record/batch.h"
#include "core/record/legacy_message.h"

#define OFFSET_MAX (INT64_MAX - 2 * (int64_t)INT32_MAX) // a batch that starts here cannot overflow

static struct follower_action step(enum follower_step next)
{
    return (struct follower_action){.step = next, .epoch = -1};
}

static struct follower_action pause_with(enum follower_step next, struct errmsg *why, const char *reason)
{
    (void)err_set(why, ERR_AGAIN, "%s", reason);
    return step(next);
}

static struct follower_action on_error(int16_t error, struct errmsg *why)
{
    return pause_with(error == KE_FENCED_LEADER_EPOCH ? FOLLOWER_STOP : FOLLOWER_RETRY, why,
                      kafka_error_name(error));
}

static bool spans_end(const struct follower_position *at, const uint8_t *batch)
{
    return batch_base_offset(batch) >= 0 && batch_base_offset(batch) < at->log_end &&
           batch_last_offset(batch) >= at->log_end;
}

// After DeleteRecords the leader's log may start inside a batch. A follower that is empty, or has only
// records that the leader has deleted, restarts its log at that batch and stores it whole.
static bool starts_inside(const struct follower_position *at, log_offset leader_start, const uint8_t *batch)
{
    return (at->log_start == at->log_end || leader_start == at->log_end) && spans_end(at, batch);
}

// A leader knows no epochs below its log start, so it cannot tell whether it ever had the records there. If
// it did not, their producer's retry would be taken for a duplicate once this replica leads.
// Records that this leader has compared before are kept: one response may bring both their commit and their
// trim, and an undo of the trim needs them.
static bool ends_in_unconfirmed_records(const struct follower_position *at, log_offset leader_start)
{
    bool confirmed = at->last_epoch >= at->epoch || at->end_has_matched ||
                     (at->in_isr && at->high_watermark == at->log_end);
    return leader_start == at->log_end && at->log_start < at->log_end && !confirmed;
}

// Within one epoch all replicas have the same batches, and a Kraft leader has verified this one. So recovery
// has taken a block of another file for part of this log. An empty batch may be made up.
static bool has_other_batches(const struct follower_position *at, const struct follower_response *r,
                              const uint8_t *batch)
{
    return spans_end(at, batch) && batch_count(batch) > 0 && !r->stock_leader && !at->in_isr &&
           r->log_start >= 0 && r->log_start < at->log_end;
}

// -1 if it proves nothing.
static leader_epoch epoch_of(const struct follower_response *r, const uint8_t *batch)
{
    return batch_base_offset(batch) < r->epoch_limit ? -1 : batch_leader_epoch(batch);
}

// One bad batch rejects the whole response. Offsets may have gaps, as in a compacted log.
//
// No checksum covers a base offset or a leader epoch. A batch that follows a gap or begins an epoch is
// therefore appended only if the next one fits it, or if it is the first, which a Kraft leader checks. A
// stock leader would only send it again.
static struct follower_action on_records(const struct follower_position *at,
                                         const struct follower_response *r, struct errmsg *why)
{
    struct follower_action a = {.step = FOLLOWER_APPEND,
                                .records = slice_of(r->records.data, 0),
                                .high_watermark = r->high_watermark,
                                .log_start = r->log_start,
                                .epoch_limit = r->epoch_limit,
                                .segment_age_ms = r->segment_age_ms,
                                .stock_leader = r->stock_leader};
    if (ends_in_unconfirmed_records(at, r->log_start)) {
        a.step = FOLLOWER_RESTART;
        a.offset = at->log_end;
    }
    log_offset next = at->log_end;
    leader_epoch epoch = at->log_end < r->epoch_limit ? -1 : at->last_epoch;
    size_t seen = 0;
    struct batch_iter it = batch_iter_of(r->records);
    // A batch of a later epoch was written after the leader checked this fetch for divergence (KAFKA-18723).
    while (batch_iter_next(&it) && epoch_of(r, it.batch) <= at->epoch) {
        if (batch_check_crc(it.batch, why) != 0)
            return step(FOLLOWER_RETRY);
        if (seen == 0 && starts_inside(at, r->log_start, it.batch)) {
            a.step = FOLLOWER_RESTART;
            a.offset = next = batch_base_offset(it.batch);
        }
        if (seen == 0 && next == at->log_end && has_other_batches(at, r, it.batch))
            return follower_full_resync(r->log_start, "its log ends inside a batch of the leader");
        if (batch_base_offset(it.batch) < next || batch_base_offset(it.batch) > OFFSET_MAX)
            return pause_with(FOLLOWER_REJECT, why, "the offsets of the fetched batches are out of order");
        leader_epoch stamp = epoch_of(r, it.batch);
        if (stamp < epoch && stamp != -1) // -1: written without an epoch by an old release of Kafka
            return pause_with(FOLLOWER_REJECT, why,
                              "the leader epochs of the fetched batches are out of order");
        bool surprising =
            seen > 0 && !r->stock_leader && (batch_base_offset(it.batch) > next || stamp > epoch);
        a.records.len = surprising ? seen : seen + it.size;
        seen += it.size;
        next = batch_next_offset(it.batch);
        epoch = stamp > epoch ? stamp : epoch;
    }
    if (seen < r->records.len && legacy_message_is_valid(r->records.data + seen, r->records.len - seen))
        return pause_with(FOLLOWER_REJECT, why,
                          "the leader has messages in the format v0 or v1; run kraft-format adopt on it");
    if (it.err != 0 && it.err != ERR_AGAIN)
        return pause_with(FOLLOWER_RETRY, why, "a fetched batch has an invalid header");
    if (seen == 0 && r->records.len > 0)
        return pause_with(FOLLOWER_RETRY, why,
                          "the first fetched batch is incomplete or of a later leader epoch");
    return a;
}

struct follower_action follower_on_fetch(const struct follower_position *at,
                                         const struct follower_response *r, struct errmsg *why)
{
    if (r->error == KE_OFFSET_OUT_OF_RANGE)
        return step(FOLLOWER_ASK_END);
    if (r->error == KE_OFFSET_MOVED_TO_TIERED_STORAGE)
        return step(FOLLOWER_TIER_RESYNC);
    // A damaged leader has found no divergence, and needs this replica to know what is committed.
    if (r->error == KE_CORRUPT_MESSAGE && !r->stock_leader && r->high_watermark > at->high_watermark &&
        at->log_end > at->high_watermark && !ends_in_unconfirmed_records(at, r->log_start))
        return (struct follower_action){
            .step = FOLLOWER_APPEND, .high_watermark = r->high_watermark, .log_start = at->log_start};
    if (r->error != KE_NONE)
        return on_error(r->error, why);
    if (r->diverging_epoch >= 0) {
        if (r->diverging_end < 0)
            return pause_with(FOLLOWER_REJECT, why, "the diverging epoch has no end offset");
        if (r->diverging_epoch >= at->last_epoch && r->diverging_end >= at->log_end)
            return pause_with(FOLLOWER_RETRY, why, "the diverging epoch leaves nothing to truncate");
        return (struct follower_action){.step = FOLLOWER_TRUNCATE,
                                        .epoch = r->diverging_epoch,
                                        .offset = r->diverging_end,
                                        .log_start = r->log_start};
    }
    if (r->log_start > at->log_start && r->log_start > r->high_watermark)
        return pause_with(FOLLOWER_REJECT, why, "the leader's log start is above its high watermark");
    if (r->purged_below > at->log_end && (r->log_start < 0 || r->log_start > at->log_end))
        return pause_with(FOLLOWER_REJECT, why, "the leader's log start is not a valid offset to restart at");
    return on_records(at, r, why);
}

// Apache Kafka and earlier releases apply retention on followers, and so did this replica while it led. So it
// may start above its leader, as long as the records in between have expired.
static struct follower_action check_start(const struct follower_position *at, enum follower_step asked,
                                          int16_t error, log_offset offset, struct errmsg *why)
{
    if (at->diverged && error != KE_NONE)
        return on_error(error, why);
    if (at->diverged && (offset < 0 || offset > OFFSET_MAX))
        return pause_with(FOLLOWER_REJECT, why, "ListOffsets returned an invalid offset");
    if (at->diverged)
        return follower_full_resync(offset, "this replica or the leader was restored from a copy");
    if (error == KE_TOPIC_AUTHORIZATION_FAILED || error == KE_CORRUPT_MESSAGE) // no answer is ever to be had
        return step(FOLLOWER_ACCEPT_START);
    // Replication must go on without the object store, and only a new copy is sure to lack nothing.
    if (error == KE_REQUEST_TIMED_OUT && asked == FOLLOWER_ASK_UNEXPIRED)
        return follower_full_resync(at->leader_start,
                                    "it lacks the leader's oldest records, whose age is not known");
    if (error != KE_NONE)
        return on_error(error, why);
    if (offset < 0 || offset >= at->log_start)
        return step(FOLLOWER_ACCEPT_START);
    if (asked == FOLLOWER_ASK_START && at->retention_ms >= 0)
        return (struct follower_action){.step = FOLLOWER_ASK_UNEXPIRED, .offset = offset};
    return follower_full_resync(asked == FOLLOWER_ASK_START ? offset : at->leader_start,
                                "it lacks the leader's oldest records, and they have not expired");
}

struct follower_action follower_on_offset(const struct follower_position *at, enum follower_step asked,
                                          int16_t error, log_offset offset, struct errmsg *why)
{
    if (at->start_unchecked)
        return check_start(at, asked, error, offset, why);
    if (error != KE_NONE)
        return on_error(error, why);
    if (offset < 0 || offset > OFFSET_MAX)
        return pause_with(FOLLOWER_REJECT, why, "ListOffsets returned an invalid offset");
    if (asked == FOLLOWER_ASK_END && offset < at->log_end)
        return (struct follower_action){.step = FOLLOWER_TRUNCATE, .epoch = -1, .offset = offset};
    if (asked == FOLLOWER_ASK_END)
        return step(FOLLOWER_ASK_START);
    if (offset > at->log_end)
        return (struct follower_action){.step = FOLLOWER_RESTART, .offset = offset};
    if (at->last_epoch > at->epoch) // no leader has had it: recovery took a flipped bit for a new epoch
        return (struct follower_action){.step = FOLLOWER_TRUNCATE, .epoch = at->epoch, .offset = at->log_end};
    return pause_with(FOLLOWER_RETRY, why, "the fetch offset was out of range, but no longer is");
}

uint32_t follower_backoff_ms(unsigned failures, uint32_t limit_ms)
{
    return (uint32_t)backoff_ms(1, limit_ms, failures);
}
