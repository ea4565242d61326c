// SPDX-License-Identifier: Apache-2.0
// The rules for patching a damaged range from another replica.
//
// Two logs with the same leader epoch agree up to the end of that epoch. The search for a shared epoch starts
// at the good batch behind the range, because the history inside the range may name an epoch without batches.
// A source's batch is used if:
// - its epoch is at most the shared one. A history that was rebuilt around the damage lacks an epoch that
//   lies wholly inside the range; such an epoch is accepted only from the ISR or the ELR;
// - it is below the high watermark of both replicas. A leader's range cannot be committed while followers
//   fail to read it, and a follower due for a full resync keeps its old high watermark. So for a leader it is
//   enough that the epochs agree;
// - its checksum is right, and it leaves no gap, unless the log is compacted.
//
// Batches that differ from the damaged ones must not bring back a deleted or aborted record. So the damaged
// log must not have removed a tombstone or marker at or above the start of the range. The same holds for the
// source, unless its batches are complete and have no gaps. A log counts as compacted if it may have gaps,
// even after its topic's cleanup.policy has changed.
#include "core/replica_rules/repair_rules.h"

#include "core/base/backoff.h"
#include "core/base/bytes.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/kraft_tags.h"
#include "core/record/batch.h"

#define BACKOFF_MS_MIN 500U
#define BACKOFF_MS_MAX 30000U

static struct repair_decision refuse(enum repair_verdict verdict, struct errmsg *why, const char *reason)
{
    (void)err_set(why, ERR_AGAIN, "%s", reason);
    return (struct repair_decision){.verdict = verdict};
}

// A source answers OFFSET_OUT_OF_RANGE to an epoch above its last one, but also to an offset below its start.
log_offset repair_search(const struct repair_range *range, const struct repair_response *r,
                         log_offset epoch_start)
{
    if (!r->diverged && r->error != KE_OFFSET_OUT_OF_RANGE)
        return range->agreed;
    return epoch_start > range->next ? epoch_start : INT64_MAX;
}

// Whether the source shares the epoch of the good batch behind a leader's range.
static bool is_proven(const struct repair_range *range)
{
    return range->leads && range->epoch >= 0 && range->agreed > range->to;
}

// The source's high watermark, unless a leader can do without. For uncommitted batches it needs the last
// epoch.
static log_offset source_bound(const struct repair_range *range, const struct repair_response *r)
{
    bool uncommitted = range->leads && range->to > range->high_watermark;
    return (uncommitted && range->agreed >= range->to) || is_proven(range) ? INT64_MAX : r->high_watermark;
}

static bool is_of_our_history(const struct repair_range *range, const struct repair_response *r,
                              const uint8_t *batch)
{
    leader_epoch epoch = batch_leader_epoch(batch);
    log_offset end = batch_next_offset(batch);
    if (range->epoch >= 0 && epoch <= range->epoch)
        return true;
    return end <= range->high_watermark && end <= r->high_watermark &&
           (range->epoch < 0 || (range->in_sync && epoch < range->next_epoch));
}

log_offset repair_usable_end(const struct repair_range *range, const struct repair_response *r)
{
    log_offset end = range->agreed < source_bound(range, r) ? range->agreed : source_bound(range, r);
    if (!range->leads && range->high_watermark < end)
        end = range->high_watermark;
    for (struct batch_iter it = batch_iter_of(r->records); batch_iter_next(&it);) {
        log_offset base = batch_base_offset(it.batch);
        if (base < end && base < range->to && batch_next_offset(it.batch) > range->next &&
            !is_of_our_history(range, r, it.batch))
            return base;
    }
    return end;
}

// Why a batch cannot follow offset `next`; NULL if it can. A batch behind the range shows a gap up to there.
static const char *find_fault(const struct repair_range *range, const struct repair_response *r,
                              const uint8_t *batch, log_offset next, log_offset usable_end)
{
    log_offset base = batch_base_offset(batch), bound = source_bound(range, r);
    if (batch_check_crc(batch, NULL) != 0)
        return "its copy fails the checksum";
    if (base < 0 || base >= bound || batch_last_offset_delta(batch) >= bound - base ||
        (base >= range->to && range->to > r->high_watermark && !is_proven(range)))
        return "the range is not committed there";
    if (batch_next_offset(batch) <= next || (base < next && next != range->next))
        return "its offsets are out of order";
    if (base > next && !range->compacted)
        return "its log has a gap there";
    log_offset end = base >= range->to ? range->to : batch_next_offset(batch);
    return end > usable_end ? "its leader epochs differ, or the range is not committed here" : NULL;
}

static bool lacks_records(const uint8_t *batch, log_offset next)
{
    return batch_base_offset(batch) > next || batch_count(batch) <= batch_last_offset_delta(batch);
}

// Whether the source's batches could bring deleted records back: one of the two logs has purged a tombstone
// or marker, and the other may still have the records that it cancels.
static bool could_revive(const struct repair_range *range, const struct repair_response *r, bool sparse)
{
    return (range->compacted && range->purged_below > range->from) ||
           (sparse && r->state.purged_below > range->from);
}

// Whether a leader may take a source's whole range: no record in front of it needs a purged tombstone or
// marker, and this log has all those behind it. A follower does a full resync instead.
bool repair_may_take_whole_range(const struct repair_range *range)
{
    return range->leads && range->begins_log && range->purged_below <= range->to;
}

static struct repair_decision judge_records(const struct repair_range *range, const struct repair_response *r,
                                            struct errmsg *why)
{
    struct repair_decision all = {.records.data = r->records.data, .next = range->next}, sure = all;
    const char *fault = NULL;
    bool sparse = false;
    log_offset usable_end = repair_usable_end(range, r);
    struct batch_iter it = batch_iter_of(r->records);
    while (all.next < range->to && batch_iter_next(&it) &&
           (fault = find_fault(range, r, it.batch, all.next, usable_end)) == NULL) {
        // No checksum covers a base offset, so a batch after a gap waits for its successor or the next fetch.
        bool waits = all.records.len > 0 && batch_base_offset(it.batch) > all.next;
        sparse |= lacks_records(it.batch, all.next);
        sure = all;
        all.records.len += it.size;
        all.next = batch_next_offset(it.batch);
        sure = waits ? sure : all;
    }
    if (sure.records.len == 0)
        return refuse(REPAIR_LACKS, why, fault ? fault : "it returned no complete batch");
    sure.could_revive = could_revive(range, r, sparse);
    return sure;
}

struct repair_decision repair_judge(const struct repair_range *range, const struct repair_response *r,
                                    struct errmsg *why)
{
    if (r->error != KE_NONE)
        return refuse(r->error == KE_TOPIC_AUTHORIZATION_FAILED ? REPAIR_DENIED : REPAIR_LACKS, why,
                      kafka_error_name(r->error));
    if (r->diverged) // a replica that copied a compacted log never saw the epochs that were compacted away
        return refuse(range->compacted ? REPAIR_UNSAFE : REPAIR_LACKS, why, "its leader epochs differ");
    return judge_records(range, r, why);
}

static bool fail(struct errmsg *why, const char *reason)
{
    (void)err_set(why, ERR_AGAIN, "%s", reason);
    return false;
}

// The first response tells where the leader's log starts and ends. What only the store has is left out.
static bool bound_survey(struct repair_survey *s, const struct repair_response *r, struct errmsg *why)
{
    if (r->log_start < 0 || r->log_start > s->next || (!s->is_stuck && r->high_watermark < s->committed))
        return fail(why, "the leader does not have all committed records of this replica");
    s->leader_start = r->log_start;
    s->next = r->state.first_stored > r->log_start ? r->state.first_stored : r->log_start;
    s->next = s->read_below > s->next ? s->read_below : s->next;
    bool sends_only_committed = r->state.rest == REPAIR_REST_UNTOLD;
    if (sends_only_committed && r->high_watermark < s->to)
        s->to = r->high_watermark;
    return true;
}

bool repair_survey_take(struct repair_survey *s, const struct repair_response *r, struct errmsg *why)
{
    // Apache Kafka lets a follower copy what it may not read as a consumer.
    if (r != NULL && r->error == KE_TOPIC_AUTHORIZATION_FAILED && s->is_stuck && s->leader_start < 0) {
        s->leader_start = s->to = s->next;
        return true;
    }
    if (r == NULL || r->error != KE_NONE || r->state.damaged)
        return fail(why, "the whole log must be copied, and the leader's is not readable");
    if (s->leader_start < 0)
        return bound_survey(s, r, why);
    // A leader that does not tell also sends nothing while it checks a batch. So a follower that would
    // otherwise wait for ever believes it only where an earlier attempt has stopped too.
    bool is_told = r->state.rest != REPAIR_REST_UNTOLD;
    bool seems_end = s->is_stuck && r->records.len == 0 && s->next == s->read_below;
    if (is_told ? r->state.rest == REPAIR_REST_NONE : seems_end) {
        s->to = s->next;
        return true;
    }
    struct repair_response whole = *r;
    whole.high_watermark = INT64_MAX; // nothing is copied, so a batch need not be committed
    struct repair_range rest = {.from = s->leader_start,
                                .next = s->next,
                                .to = s->to,
                                .high_watermark = INT64_MAX,
                                .agreed = INT64_MAX,
                                .epoch = -1,
                                .compacted = true};
    struct repair_decision d = repair_judge(&rest, &whole, why);
    if (d.verdict == REPAIR_TAKE)
        s->next = d.next;
    return d.verdict == REPAIR_TAKE;
}

int32_t repair_fetch_bytes(const struct repair_range *range, uint64_t bytes)
{
    if (range->next <= range->from || range->next >= range->to)
        return 1;
    double rest = (double)bytes * (double)(range->to - range->next) / (double)(range->next - range->from);
    if (rest >= REPAIR_FETCH_BYTES_MAX)
        return REPAIR_FETCH_BYTES_MAX;
    return rest >= 1 ? (int32_t)rest : 1;
}

uint32_t repair_backoff_ms(unsigned failures)
{
    return (uint32_t)backoff_ms(BACKOFF_MS_MIN, BACKOFF_MS_MAX, failures);
}

// KP_TAG_REPAIR_SOURCE, big-endian. A shorter value counts as absent, and later releases may append fields.
//   0  int64  purged_below
//   8  int64  first_stored
//   16 int8   1 if damaged, else 0
//   17 int8   enum repair_rest; absent in Kraft 0.2
#define SOURCE_STATE_REST_AT 17
#define SOURCE_STATE_BYTES 18

void repair_source_state_write(const struct repair_source_state *s, struct kp_unknown_tags *tags,
                               struct arena *arena)
{
    uint8_t out[SOURCE_STATE_BYTES];
    bytes_store_be64(out, (uint64_t)s->purged_below);
    bytes_store_be64(out + 8, (uint64_t)s->first_stored);
    out[16] = s->damaged;
    out[SOURCE_STATE_REST_AT] = (uint8_t)s->rest;
    kp_tag_add(tags, KP_TAG_REPAIR_SOURCE, slice_of(out, sizeof out), arena);
}

struct repair_source_state repair_source_state_read(const struct kp_unknown_tags *tags)
{
    struct slice tag = kp_tag_get(tags, KP_TAG_REPAIR_SOURCE);
    if (tag.len < SOURCE_STATE_REST_AT)
        return REPAIR_SOURCE_UNKNOWN;
    return (struct repair_source_state){
        .purged_below = (log_offset)bytes_load_be64(tag.data),
        .first_stored = (log_offset)bytes_load_be64(tag.data + 8),
        .damaged = tag.data[16] != 0,
        .rest = tag.len > SOURCE_STATE_REST_AT ? tag.data[SOURCE_STATE_REST_AT] : REPAIR_REST_UNTOLD};
}
