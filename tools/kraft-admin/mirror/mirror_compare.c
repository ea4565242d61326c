// SPDX-License-Identifier: Apache-2.0
// Compares the logs of two clusters by the headers of a few batches.
//
// Logs that have parted do not meet again. So an equal last batch ends the search, and otherwise it bisects.
// An offset that compaction has removed on either side tells nothing, and the search looks behind it. All
// partitions of a topic take their steps together, in one fetch for each leader.
#include "tools/kraft-admin/mirror/mirror_compare.h"

#include "core/base/mem.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/record/batch.h"

#define FETCH_BY_ID 13
#define FETCH_BYTES (16 << 20)
#define FETCH_WAIT_MS 3000             // for a read from the tier
#define PARTITION_BYTES_MIN (16 << 10) // doubles while batches do not fit
#define STEPS_MAX 500                  // a bisection takes at most 64; the others are for gaps

enum side { SOURCE, HERE, SIDES };

// The offsets from `low` up to `high` are still open. Those from `middle` up to `probe` lie in gaps.
struct search {
    struct log_comparison *log;
    log_offset low, middle, probe, high;
    broker_id leader[SIDES];
    bool has_header[SIDES];
    uint8_t header[SIDES][BATCH_HEADER_BYTES]; // of the first batch at or behind `probe`
};

struct comparison {
    struct compared_topic topic[SIDES];
    struct search *searches; // by partition
    int32_t count;
    struct arena scratch; // of one fetch
};

static bool is_open(const struct search *s)
{
    return s->low < s->high && !s->log->failure;
}

// ---- reading

static bool waits_for(const struct search *s, enum side side, broker_id leader)
{
    return is_open(s) && !s->has_header[side] && s->leader[side] == leader;
}

static void fail(struct comparison *c, struct search *s, enum side side, const char *why)
{
    s->log->failure =
        arena_printf(&c->topic[side].cluster->arena, "%s %s", why, side == HERE ? "here" : "at the source");
}

static int fetch(struct comparison *c, enum side side, broker_id leader, int32_t bytes,
                 struct kp_fetch_response *out)
{
    struct admin *a = c->topic[side].cluster;
    arena_reset(&c->scratch);
    struct kp_fetch_request_fetch_topic topic = {
        .topic_id = c->topic[side].listed->topic_id,
        .partitions = arena_alloc(&c->scratch, (size_t)c->count * sizeof *topic.partitions)};
    for (int32_t i = 0; i < c->count; i++) {
        if (!waits_for(&c->searches[i], side, leader))
            continue;
        struct kp_fetch_request_fetch_partition *row = &topic.partitions[topic.partitions_count++];
        kp_fetch_request_fetch_partition_init(row);
        row->partition = i;
        row->fetch_offset = c->searches[i].probe;
        row->partition_max_bytes = bytes;
    }
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    q.min_bytes = 1;
    q.max_bytes = FETCH_BYTES;
    q.max_wait_ms = FETCH_WAIT_MS;
    q.topics = &topic;
    q.topics_count = 1;
    struct kclient_conn *conn;
    int rc = kclient_node(a->client, leader, &conn, &a->err);
    return rc ? rc : kclient_call(conn, KP_API_FETCH, FETCH_BY_ID, &q, out, &c->scratch, &a->err);
}

// Returns whether any search has got its header or an error.
static bool take_headers(struct comparison *c, enum side side, broker_id leader,
                         const struct kp_fetch_response *r)
{
    bool any = false;
    for (int32_t i = 0; r->responses_count == 1 && i < r->responses->partitions_count; i++) {
        const struct kp_fetch_response_partition_data *p = &r->responses->partitions[i];
        if (p->partition_index < 0 || p->partition_index >= c->count ||
            !waits_for(&c->searches[p->partition_index], side, leader))
            continue;
        struct search *s = &c->searches[p->partition_index];
        struct batch_iter it = batch_iter_of(p->records.bytes);
        if (p->error_code != KE_NONE) {
            fail(c, s, side, kafka_error_name(p->error_code));
        } else if (batch_iter_next(&it) && batch_base_offset(it.batch) < INT64_MAX - INT32_MAX &&
                   batch_last_offset(it.batch) >= s->probe) {
            memcpy(s->header[side], it.batch, BATCH_HEADER_BYTES);
            s->has_header[side] = true;
        }
        any |= !waits_for(s, side, leader);
    }
    return any;
}

// An answer has at least one batch, however large that is.
static void read_from(struct comparison *c, enum side side, broker_id leader, int32_t bytes)
{
    struct kp_fetch_response r;
    const char *why = "no records were served";
    if (leader < 0)
        why = "no leader";
    else if (fetch(c, side, leader, bytes, &r) != 0)
        why = c->topic[side].cluster->err.text;
    else if (take_headers(c, side, leader, &r))
        return;
    for (int32_t i = 0; i < c->count; i++)
        if (waits_for(&c->searches[i], side, leader))
            fail(c, &c->searches[i], side, why);
}

static void read_headers(struct comparison *c, enum side side)
{
    for (int32_t bytes = PARTITION_BYTES_MIN, i = 0; i < c->count; i++) {
        const struct search *s = &c->searches[i];
        while (waits_for(s, side, s->leader[side])) {
            read_from(c, side, s->leader[side], bytes);
            bool is_short = false;
            for (int32_t k = i; k < c->count; k++)
                is_short |= waits_for(&c->searches[k], side, s->leader[side]);
            if (is_short && bytes < FETCH_BYTES)
                bytes *= 2;
        }
    }
}

// ---- searching

// Compaction keeps the offsets and the producer of a batch.
static bool is_same_batch(const uint8_t *a, const uint8_t *b)
{
    return batch_base_offset(a) == batch_base_offset(b) && batch_last_offset(a) == batch_last_offset(b) &&
           batch_producer_id(a) == batch_producer_id(b) && batch_base_sequence(a) == batch_base_sequence(b) &&
           (batch_is_rewritten(a) || batch_is_rewritten(b) || batch_crc(a) == batch_crc(b));
}

// A broker may make up an empty batch for a gap.
static log_offset end_of_gap(const uint8_t *batch, log_offset probe)
{
    log_offset end = batch_count(batch) == 0 ? batch_next_offset(batch) : batch_base_offset(batch);
    return end > probe ? end : probe;
}

static void step(struct search *s)
{
    const uint8_t *theirs = s->header[SOURCE], *ours = s->header[HERE];
    log_offset held = end_of_gap(ours, end_of_gap(theirs, s->probe));
    s->has_header[SOURCE] = s->has_header[HERE] = false;
    if (held >= s->high) {
        s->high = s->middle;
    } else if (held > batch_last_offset(theirs) || held > batch_last_offset(ours)) {
        s->probe = held;
        return;
    } else if (is_same_batch(theirs, ours)) {
        s->low = s->log->equal_end = batch_next_offset(theirs);
    } else {
        s->log->differs_from = batch_base_offset(theirs);
        s->log->differs_next = batch_next_offset(theirs);
        s->high = s->log->differs_from < s->middle ? s->log->differs_from : s->middle;
    }
    if (is_open(s))
        s->probe = s->middle = s->low + (s->high - s->low) / 2;
}

// Returns whether a search is still open.
static bool step_all(struct comparison *c)
{
    bool any = false;
    read_headers(c, SOURCE);
    read_headers(c, HERE);
    for (struct search *s = c->searches; s < c->searches + c->count; s++) {
        if (is_open(s))
            step(s);
        any |= is_open(s);
    }
    return any;
}

static void find_leaders(struct comparison *c, enum side side)
{
    const struct kp_metadata_response_metadata_response_topic *t = c->topic[side].listed;
    for (int32_t i = 0; t && i < t->partitions_count; i++)
        if (t->partitions[i].partition_index >= 0 && t->partitions[i].partition_index < c->count)
            c->searches[t->partitions[i].partition_index].leader[side] = t->partitions[i].leader_id;
}

void mirror_compare_logs(struct compared_topic source, struct compared_topic here,
                         struct log_comparison *logs, int32_t count)
{
    struct comparison c = {.topic = {source, here},
                           .searches = mem_alloc((size_t)count * sizeof *c.searches + 1),
                           .count = count};
    arena_init(&c.scratch);
    for (int32_t i = 0; i < count; i++) {
        log_offset start = logs[i].start, end = logs[i].end;
        logs[i] = (struct log_comparison){
            .start = start, .end = end, .equal_end = -1, .differs_from = -1, .differs_next = -1};
        c.searches[i] = (struct search){.log = &logs[i],
                                        .low = start,
                                        .middle = end - 1,
                                        .probe = end - 1,
                                        .high = end,
                                        .leader = {-1, -1}};
    }
    find_leaders(&c, SOURCE);
    find_leaders(&c, HERE);
    for (int steps = 0; steps < STEPS_MAX; steps++)
        if (!step_all(&c))
            break;
    for (int32_t i = 0; i < count; i++)
        if (is_open(&c.searches[i]))
            logs[i].failure = "compaction has left too many gaps";
    arena_fini(&c.scratch);
    mem_free(c.searches);
}
