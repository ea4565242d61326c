// SPDX-License-Identifier: Apache-2.0
// Bisects the logs of many partitions together, with one fetch for each leader and step.
//
// Logs that have parted do not meet again, so an equal last batch ends a search in its first step. An offset
// that either side has deleted, compacted away or lost to damage tells nothing, and the search looks past it.
//
// The epochs bound a cut too low if the copy's leader died before it had reported the last one. So batches
// beyond that bound are compared too, and those that are equal stay out of the tail.
#include "core/replica/log_comparison.h"

#include "core/protocol/gen/errors.h"
#include "core/replica/mirror_rules.h"

#define FETCH_BYTES (16 << 20)
#define FETCH_WAIT_MS 3000 // for a read from the tier
#define PARTITION_BYTES_MIN (16 << 10)
#define PARTITION_BYTES_MAX (1 << 20) // a larger batch is served once it is the first of a fetch
#define STEPS_MAX 500                 // a bisection takes at most 64; the others are for gaps

// ---- one search

static bool is_open(const struct log_search *s)
{
    return (s->low < s->high || s->bounding_epoch >= 0) && !s->failure;
}

// What lies beyond the bound is a tail anyway.
static void note_difference(struct log_search *s)
{
    if (!s->is_beyond_bound)
        s->differs = true;
}

// What is still open after the last step counts as different, so that it is kept.
static void probe_at(struct log_search *s, log_offset offset)
{
    s->has_header[OLD_SOURCE] = s->has_header[NEW_SOURCE] = false;
    s->is_outside = false;
    s->probe = offset;
    if (is_open(s) && ++s->steps == STEPS_MAX) {
        note_difference(s);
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

// A broker may make up an empty batch for a gap.
static log_offset end_of_gap(const uint8_t *batch, log_offset probe)
{
    log_offset end = batch_count(batch) == 0 ? batch_next_offset(batch) : batch_base_offset(batch);
    return end > probe ? end : probe;
}

// Compaction changes the checksum, and then only a time tells two batches without a producer apart. It keeps
// the first timestamp unless a delete horizon takes its place, and the highest one unless it removes records.
static bool is_equal(const uint8_t *a, const uint8_t *b)
{
    if (!mirror_is_same_batch(a, b))
        return false;
    if (!batch_has_delete_horizon(a) && !batch_has_delete_horizon(b))
        return batch_base_timestamp(a) == batch_base_timestamp(b);
    bool is_whole = batch_count(a) > batch_last_offset_delta(a) && batch_count(b) == batch_count(a);
    return !is_whole || batch_max_timestamp(a) == batch_max_timestamp(b);
}

static void step(struct log_search *s)
{
    const uint8_t *old = s->header[OLD_SOURCE], *new = s->header[NEW_SOURCE];
    log_offset shared = end_of_gap(new, end_of_gap(old, s->probe));
    if (shared >= s->high || shared > batch_last_offset(old) || shared > batch_last_offset(new)) {
        skip_to(s, shared);
    } else if (is_equal(old, new)) {
        s->equal_end = batch_next_offset(old);
        narrow(s, s->equal_end, s->high);
    } else {
        note_difference(s);
        narrow(s, s->low, s->middle);
    }
}

// A site that has lost copied records has given their offsets to others, in later epochs. So its cut is
// bounded by the end of the bounding epoch in its log, which is -1 if the log has not come to that epoch.
static void begin(struct log_search *s, log_offset epoch_end)
{
    s->bounding_epoch = -1;
    s->fork = s->cut < s->high ? s->cut : s->high;
    if (epoch_end >= 0 && epoch_end < s->cut && s->low < s->cut)
        s->cut = epoch_end > s->low ? epoch_end : s->low;
    s->bound = s->cut;
    s->high = s->cut < s->high ? s->cut : s->high;
    s->probe = s->middle = s->high - 1;
}

// It begins at the bound, where a source that has lost records differs at once.
static void go_beyond_bound(struct log_search *s)
{
    if (is_open(s) || s->failure || s->differs || s->is_beyond_bound || s->bound >= s->fork)
        return;
    s->is_beyond_bound = true;
    s->low = s->middle = s->equal_end = s->bound;
    s->high = s->fork;
    probe_at(s, s->low);
}

// ---- fetches

struct log_comparison *log_comparison_new(struct log_search *searches, size_t count, struct arena *arena)
{
    for (struct log_search *s = searches; s < searches + count; s++) {
        s->equal_end = s->low;
        s->bytes = PARTITION_BYTES_MIN;
        s->probe = s->high + 1; // a fetch beyond the end diverges, and tells where its last epoch ends
        if (s->bounding_epoch < 0)
            begin(s, -1);
    }
    struct log_comparison c = {.searches = searches, .count = count, .arena = arena};
    c.asked = (struct log_search **)arena_alloc(arena, (count + 1) * sizeof *c.asked);
    return arena_dup(arena, &c, sizeof c);
}

static bool waits_for_leader(const struct log_comparison *c, const struct log_search *s)
{
    return is_open(s) && !s->has_header[c->side] && s->leader[c->side] == c->leader;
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
        go_beyond_bound(s);
        if (s->differs || s->is_beyond_bound)
            s->cut = s->equal_end;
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
        p->last_fetched_epoch =
            s->is_outside ? 0 : s->bounding_epoch; // with 0, only a deleted offset is refused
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
    note_difference(s);
    narrow(s, s->low, end < s->middle ? end : s->middle);
}

// False: it has neither an error nor a batch.
static bool take_answer(struct log_comparison *c, struct log_search *s,
                        const struct kp_fetch_response_partition_data *p)
{
    struct batch_iter it = batch_iter_of(p->records.bytes);
    if (s->bounding_epoch >= 0 && (p->error_code == KE_NONE || p->error_code == KE_OFFSET_OUT_OF_RANGE)) {
        begin(s, p->diverging_epoch.epoch >= 0 ? p->diverging_epoch.end_offset : -1);
    } else if (p->error_code == KE_OFFSET_OUT_OF_RANGE && !s->is_outside) {
        s->is_outside = true;
    } else if (p->error_code == KE_OFFSET_OUT_OF_RANGE) { // deleted, with all in front of it
        narrow(s, s->probe + 1, s->high);
    } else if (p->error_code == KE_CORRUPT_MESSAGE &&
               s->bounding_epoch < 0) { // no repair is expected; the strides double
        skip_to(s, s->probe + (s->probe - s->middle) + 1);
    } else if (p->error_code != KE_NONE) {
        fail(c, s, kafka_error_name(p->error_code));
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
        s->is_outside = false;
    }
    return true;
}

// A response has at least one batch, however large that is. Without any, each log ends in a gap.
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
        if (p && p->high_watermark > s->probe)
            skip_to(s, p->high_watermark);
        else
            fail(c, s, arena_printf(c->arena, "offset %lld is not served", (long long)s->probe));
    }
}
