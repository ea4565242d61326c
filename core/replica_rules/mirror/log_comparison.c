// SPDX-License-Identifier: Apache-2.0
// Bisects the logs of many partitions together, with one fetch for each leader and step.
//
// The histories give the cut, unless a site has lost records and given their offsets to others. The passes of
// a search correct it for that (enum search_pass). Logs that have parted do not meet again, so each pass
// first reads the batch next to the cut, which usually ends it. An offset that a site has deleted, compacted
// away or lost to damage tells nothing, and a pass looks past it.
#include "core/replica_rules/mirror/log_comparison.h"

#include "core/protocol/gen/errors.h"
#include "core/replica_rules/mirror/mirror_rules.h"

#define FETCH_BYTES (16 << 20)
#define FETCH_WAIT_MS 3000 // for a read from the tier
#define PARTITION_BYTES_MIN (16 << 10)
#define PARTITION_BYTES_MAX (1 << 20) // a larger batch is served once it is the first of a fetch
#define STEPS_MAX 500                 // of a pass; a bisection takes at most 64, and the others are for gaps

static log_offset lower(log_offset a, log_offset b)
{
    return a < b ? a : b;
}

static log_offset higher(log_offset a, log_offset b)
{
    return a > b ? a : b;
}

struct copied_range copied_range_of(const struct mirror_history *old, const struct mirror_history *new,
                                    leader_epoch copied)
{
    log_offset end = mirror_history_cut(old, new);
    return (struct copied_range){
        .end = end,
        .limit = higher(end, higher(mirror_history_last(old).fork, mirror_history_last(new).fork)),
        .epoch = mirror_history_continues(new, old) ? copied : -1,
        .newest = mirror_history_continues(old, new) ? 0 : mirror_history_last(new).newest};
}

// ---- one pass

static bool is_open(const struct log_search *s)
{
    return s->low < s->high && !s->failure;
}

// What is still open after the last step counts as different, so that it is kept.
static void probe_at(struct log_search *s, log_offset offset)
{
    s->has_header[OLD_SOURCE] = s->has_header[NEW_SOURCE] = false;
    s->question = PROBE_BATCH;
    s->probe = offset;
    if (is_open(s) && ++s->steps == STEPS_MAX) {
        s->differs = true;
        s->high = s->low;
    }
}

static void narrow(struct log_search *s, log_offset low, log_offset high)
{
    s->low = low;
    s->high = high;
    s->middle = low < high ? low + (high - low) / 2 : low;
    probe_at(s, s->middle);
}

static void skip_to(struct log_search *s, log_offset offset)
{
    if (offset < s->high)
        probe_at(s, offset);
    else
        narrow(s, s->low, s->middle);
}

// The strides double, since a run of offsets that cannot be compared may be long.
static void stride_past(struct log_search *s, log_offset offset)
{
    skip_to(s, higher(offset, s->probe + (s->probe - s->middle)) + 1);
}

// A broker may make up an empty batch for a gap.
static log_offset end_of_gap(const uint8_t *batch, log_offset probe)
{
    log_offset end = batch_count(batch) == 0 ? batch_next_offset(batch) : batch_base_offset(batch);
    return end > probe ? end : probe;
}

enum verdict { EQUAL, DIFFERENT, UNKNOWN };

// Compaction changes the checksum, and then only a time tells two batches without a producer apart. It keeps
// the first timestamp unless a delete horizon takes its place, and the highest one unless it removes records.
static enum verdict compare(const uint8_t *a, const uint8_t *b)
{
    if (!mirror_is_same_batch(a, b))
        return DIFFERENT;
    if (!batch_has_delete_horizon(a) && !batch_has_delete_horizon(b))
        return batch_base_timestamp(a) == batch_base_timestamp(b) ? EQUAL : DIFFERENT;
    if (batch_max_timestamp(a) == batch_max_timestamp(b))
        return EQUAL;
    bool is_whole = batch_count(a) > batch_last_offset_delta(a) && batch_count(b) == batch_count(a);
    if (is_whole)
        return DIFFERENT;
    return batch_has_producer(a) ? EQUAL : UNKNOWN;
}

static void step(struct log_search *s)
{
    const uint8_t *old = s->header[OLD_SOURCE], *new = s->pass == PASS_NEWER ? old : s->header[NEW_SOURCE];
    log_offset shared = end_of_gap(new, end_of_gap(old, s->probe));
    enum verdict verdict = compare(old, new);
    if (shared >= s->high || shared > batch_last_offset(old) || shared > batch_last_offset(new)) {
        skip_to(s, shared);
    } else if (s->pass == PASS_NEWER) {
        s->differs = batch_max_timestamp(old) > s->copied.newest;
        narrow(s, batch_next_offset(old), s->high);
    } else if (verdict == UNKNOWN) {
        stride_past(s, batch_last_offset(old));
    } else if (verdict == EQUAL) {
        s->equal_end = batch_next_offset(old);
        narrow(s, s->equal_end, s->high);
    } else {
        s->differs = true;
        narrow(s, s->low, s->middle);
    }
}

// ---- the passes

static void begin_pass(struct log_search *s, enum search_pass pass)
{
    bool is_skipped = pass == PASS_DONE || s->cut < 0 || (pass == PASS_EPOCH && s->copied.epoch < 0) ||
                      (pass == PASS_NEWER && s->copied.newest == 0);
    s->pass = pass;
    s->steps = 0;
    if (pass == PASS_BEYOND) {
        s->low = s->equal_end = s->middle = s->cut;
        s->high = lower(s->copied.limit, s->end);
    } else {
        s->low = s->equal_end = s->start;
        s->high = pass == PASS_EPOCH ? s->cut : lower(s->cut, s->end);
        s->middle = s->high - 1;
    }
    if (is_skipped)
        s->high = s->low;
    probe_at(s, s->middle);
}

// Takes the result of each pass that has ended, and begins the next one. Once the logs are known to differ
// below the cut, only what was found equal stays: an old timestamp does not prove that a batch was copied.
static void advance(struct log_search *s)
{
    while (!is_open(s) && !s->failure && s->pass != PASS_DONE) {
        bool lowers = s->pass == PASS_BELOW && s->differs && s->equal_end < lower(s->cut, s->end);
        if (lowers || s->pass == PASS_BEYOND)
            s->cut = s->equal_end;
        begin_pass(s, lowers ? PASS_DONE : s->pass + 1);
    }
}

// ---- fetches

struct log_comparison *log_comparison_new(struct log_search *searches, size_t count, struct arena *arena)
{
    for (struct log_search *s = searches; s < searches + count; s++) {
        s->cut = s->copied.end;
        s->bytes = PARTITION_BYTES_MIN;
        begin_pass(s, PASS_EPOCH);
        advance(s);
    }
    struct log_comparison c = {.searches = searches, .count = count, .arena = arena};
    c.asked = (struct log_search **)arena_alloc(arena, (count + 1) * sizeof *c.asked);
    return arena_dup(arena, &c, sizeof c);
}

static bool waits_for_leader(const struct log_comparison *c, const struct log_search *s)
{
    bool is_read = c->side == OLD_SOURCE || s->pass >= PASS_BELOW;
    return is_open(s) && is_read && !s->has_header[c->side] && s->leader[c->side] == c->leader;
}

static void fail(struct log_comparison *c, struct log_search *s, const char *why)
{
    s->failure = arena_printf(c->arena, "%s at the %s source", why, c->side == OLD_SOURCE ? "old" : "new");
}

void log_comparison_fail(struct log_comparison *c, const char *why)
{
    for (struct log_search *s = c->searches; s < c->searches + c->count; s++)
        if (waits_for_leader(c, s))
            fail(c, s, why);
}

// Chooses the leader of the first search that lacks this side's header, and as many of its searches as fit.
static bool choose(struct log_comparison *c, enum log_side side)
{
    int32_t room = FETCH_BYTES;
    c->side = side;
    c->asked_count = 0;
    for (struct log_search *s = c->searches; s < c->searches + c->count && s->bytes <= room; s++) {
        if (c->asked_count == 0)
            c->leader = s->leader[side];
        if (waits_for_leader(c, s) && c->leader < 0) {
            fail(c, s, "no leader");
        } else if (waits_for_leader(c, s)) {
            c->asked[c->asked_count++] = s;
            room -= s->bytes;
        }
    }
    return c->asked_count > 0;
}

bool log_comparison_next(struct log_comparison *c)
{
    if (choose(c, OLD_SOURCE) || choose(c, NEW_SOURCE))
        return true;
    for (struct log_search *s = c->searches; s < c->searches + c->count; s++) {
        if (is_open(s))
            step(s);
        advance(s);
    }
    return choose(c, OLD_SOURCE);
}

void log_comparison_build(const struct log_comparison *c, struct kp_fetch_request *out, struct arena *arena)
{
    out->min_bytes = 1;
    out->max_bytes = FETCH_BYTES;
    out->max_wait_ms = FETCH_WAIT_MS;
    out->topics = arena_alloc(arena, c->asked_count * sizeof *out->topics);
    for (size_t i = 0; i < c->asked_count; i++) {
        const struct log_search *s = c->asked[i];
        struct kp_fetch_request_fetch_partition *p = arena_alloc(arena, sizeof *p);
        kp_fetch_request_fetch_partition_init(p);
        p->partition = s->index;
        p->fetch_offset = s->probe;
        if (s->pass == PASS_EPOCH) { // a fetch beyond the end diverges, and tells where the epoch ends
            p->fetch_offset = s->end + 1;
            p->last_fetched_epoch = s->copied.epoch;
        } else if (s->question == PROBE_IS_DELETED) { // an offset beyond the end then diverges instead
            p->last_fetched_epoch = 0;
        } else if (s->question == PROBE_IS_END) { // only then is the next offset out of range
            p->fetch_offset++;
        }
        p->partition_max_bytes = s->bytes;
        out->topics[out->topics_count++] = (struct kp_fetch_request_fetch_topic){
            .topic_id = s->topic[c->side], .partitions = p, .partitions_count = 1};
    }
}

static const struct kp_fetch_response_partition_data *find_answer(const struct kp_fetch_response *r,
                                                                  struct uuid topic, partition_id index)
{
    for (int32_t t = 0; t < r->responses_count; t++)
        for (int32_t i = 0; i < r->responses[t].partitions_count; i++)
            if (r->responses[t].partitions[i].partition_index == index &&
                uuid_equal(r->responses[t].topic_id, topic))
                return &r->responses[t].partitions[i];
    return NULL;
}

static bool is_sound(const uint8_t *batch, log_offset probe)
{
    return batch_check_crc(batch, NULL) == 0 && batch_base_offset(batch) < INT64_MAX - INT32_MAX &&
           batch_last_offset(batch) >= probe;
}

// A log that has lost records may end below the probe. If it no longer does, the probe is repeated.
static void take_end(struct log_search *s, log_offset end)
{
    if (end > s->probe) {
        probe_at(s, s->probe);
        return;
    }
    s->differs = true;
    narrow(s, s->low, lower(end, s->middle));
}

// A log that has not come to the epoch tells no end of it.
static void take_epoch_end(struct log_search *s, const struct kp_fetch_response_partition_data *p)
{
    if (p->diverging_epoch.epoch >= 0)
        s->cut = lower(s->cut, higher(p->diverging_epoch.end_offset, s->start));
    s->high = s->low;
}

// False: it has neither an error nor a batch.
static bool take_answer(struct log_comparison *c, struct log_search *s,
                        const struct kp_fetch_response_partition_data *p)
{
    struct batch_iter it = batch_iter_of(p->records.bytes);
    bool is_outside = p->error_code == KE_OFFSET_OUT_OF_RANGE;
    if (p->error_code == KE_CORRUPT_MESSAGE && s->pass != PASS_EPOCH) { // no repair is expected
        stride_past(s, s->probe);
    } else if (p->error_code != KE_NONE && !is_outside) {
        fail(c, s, kafka_error_name(p->error_code));
    } else if (s->pass == PASS_EPOCH) {
        take_epoch_end(s, p);
    } else if (s->question == PROBE_IS_END && is_outside) {
        take_end(s, s->probe);
    } else if (s->question == PROBE_IS_END) {
        fail(c, s, arena_printf(c->arena, "offset %lld is not committed", (long long)s->probe));
    } else if (s->question == PROBE_IS_DELETED && is_outside) { // and so is all in front of it
        narrow(s, s->probe + 1, s->high);
    } else if (is_outside) {
        s->question = PROBE_IS_DELETED;
    } else if (p->diverging_epoch.epoch >= 0) {
        take_end(s, p->high_watermark);
    } else if (!batch_iter_next(&it)) {
        s->bytes = s->bytes < PARTITION_BYTES_MAX ? 2 * s->bytes : s->bytes;
        return false;
    } else if (!is_sound(it.batch, s->probe)) {
        fail(c, s, "an invalid batch");
    } else {
        memcpy(s->header[c->side], it.batch, BATCH_HEADER_BYTES);
        s->has_header[c->side] = true;
        s->question = PROBE_BATCH;
    }
    return true;
}

// A response has at least one batch, however large that is. Without any, each log ends at its probe or in a
// gap.
void log_comparison_take(struct log_comparison *c, const struct kp_fetch_response *r)
{
    bool any = false;
    for (size_t i = 0; i < c->asked_count; i++) {
        struct log_search *s = c->asked[i];
        const struct kp_fetch_response_partition_data *p = find_answer(r, s->topic[c->side], s->index);
        any |= p && take_answer(c, s, p);
    }
    for (size_t i = 0; !any && i < c->asked_count; i++) {
        struct log_search *s = c->asked[i];
        const struct kp_fetch_response_partition_data *p = find_answer(r, s->topic[c->side], s->index);
        if (!p)
            fail(c, s, "no answer");
        else if (p->high_watermark > s->probe)
            skip_to(s, p->high_watermark);
        else
            s->question = PROBE_IS_END;
    }
}
