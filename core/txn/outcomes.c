// SPDX-License-Identifier: Apache-2.0
// The sorted runs of a transactional id, and their bytes. KP_TAG_TXN_RUNS is a list:
//
//   0  40 bytes  the span (span.c)
//   40 int32     partition
//   44 int8      1 commit, 0 abort
#include "core/txn/outcomes.h"

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/kraft_tags.h"

#define INDEX_AT TXN_SPAN_BYTES
#define COMMIT_AT (INDEX_AT + 4)
#define RUN_BYTES (COMMIT_AT + 1)

// The runs of one partition are [first, end).
struct range {
    int32_t first, end;
};

static int compare(const struct txn_run *run, struct uuid topic_id, partition_id index)
{
    int order = memcmp(&run->span.topic_id, &topic_id, sizeof topic_id);
    return order != 0 ? order : (run->index > index) - (run->index < index);
}

static struct range range_of(const struct txn_outcomes *o, struct uuid topic_id, partition_id index)
{
    struct range r = {0, o->count};
    while (r.first < r.end) {
        int32_t middle = r.first + (r.end - r.first) / 2;
        if (compare(&o->runs[middle], topic_id, index) < 0)
            r.first = middle + 1;
        else
            r.end = middle;
    }
    while (r.end < o->count && compare(&o->runs[r.end], topic_id, index) == 0)
        r.end++;
    return r;
}

// Makes `run` the last of its partition. False: there is no room.
static bool append(struct txn_outcomes *o, struct range r, struct txn_run run)
{
    if (r.end - r.first == TXN_RUNS_PER_PARTITION) {
        memmove(o->runs + r.first, o->runs + r.first + 1, (TXN_RUNS_PER_PARTITION - 1) * sizeof run);
        o->runs[r.end - 1] = run;
        return true;
    }
    if (o->count == TXN_RUNS_MAX)
        return false;
    o->runs = mem_realloc(o->runs, ((size_t)o->count + 1) * sizeof run);
    memmove(o->runs + r.end + 1, o->runs + r.end, (size_t)(o->count++ - r.end) * sizeof run);
    o->runs[r.end] = run;
    return true;
}

void txn_outcomes_note(struct txn_outcomes *o, partition_id index, struct txn_span span, bool commit)
{
    struct range r = range_of(o, span.topic_id, index);
    struct txn_run *last = r.end > r.first ? &o->runs[r.end - 1] : NULL;
    if (uuid_is_zero(span.topic_id) || (last && position_is_before(span.to, last->span.to))) {
        o->has_gap = true;
    } else if (last && last->commit == commit) {
        last->span.to = span.to;
        last->is_stored = false;
    } else {
        if (last)
            span.from = last->span.to;
        else if (span.from.epoch < 0)
            span.from = span.to;
        o->has_gap |= !append(o, r, (struct txn_run){.span = span, .index = index, .commit = commit});
    }
}

void txn_outcomes_clear(struct txn_outcomes *o)
{
    mem_free(o->runs);
    *o = (struct txn_outcomes){0};
}

static void encode(const struct txn_run *run, uint8_t out[RUN_BYTES])
{
    txn_span_encode(&run->span, out);
    bytes_store_be32(out + INDEX_AT, (uint32_t)run->index);
    out[COMMIT_AT] = run->commit;
}

// A leader or a coordinator of Kafka does not tell, and releases before 0.7.0 have not stored, where its
// markers are. A run that grew across such a marker would give an aborted transaction the outcome of its
// neighbours. So all runs are dropped after a gap, and a record without the tag stands for one.
void txn_outcomes_store(struct txn_outcomes *o, struct kp_unknown_tags *tags, struct arena *arena)
{
    if (o->has_gap) {
        txn_outcomes_clear(o);
        return;
    }
    size_t len = 0;
    uint8_t *bytes = arena_alloc(arena, (size_t)o->count * RUN_BYTES + 1);
    for (int32_t i = 0; i < o->count; i++) {
        struct txn_run *run = &o->runs[i];
        if (run->is_stored)
            continue;
        encode(run, bytes + len);
        run->is_stored = true;
        len += RUN_BYTES;
    }
    if (tags)
        kp_tag_add(tags, KP_TAG_TXN_RUNS, slice_of(bytes, len), arena);
}

// Compaction may leave only the record of the transaction that is open or ending. Without these runs, the
// next coordinator would take an earlier transaction of the same epoch that has lost its marker for that one,
// and give it the same outcome.
void txn_outcomes_repeat(const struct txn_outcomes *o, const struct txn_set *partitions,
                         const struct image *image, struct kp_unknown_tags *tags, struct arena *arena)
{
    size_t len = 0, count = 0;
    for (int32_t i = 0; i < partitions->count; i++)
        count += (size_t)partitions->topics[i].partition_ids_count;
    uint8_t *bytes = arena_alloc(arena, count * RUN_BYTES + 1);
    for (int32_t i = 0; i < partitions->count; i++) {
        const txn_topic *written = &partitions->topics[i];
        const struct image_topic *topic = image_topic_named(image, written->topic);
        for (int32_t k = 0; topic && k < written->partition_ids_count; k++) {
            struct range r = range_of(o, topic_id(topic), written->partition_ids[k]);
            if (r.end > r.first) {
                encode(&o->runs[r.end - 1], bytes + len);
                len += RUN_BYTES;
            }
        }
    }
    if (len > 0)
        kp_tag_add(tags, KP_TAG_TXN_RUNS, slice_of(bytes, len), arena);
}

void txn_outcomes_load(struct txn_outcomes *o, const struct kp_unknown_tags *tags)
{
    struct slice bytes = kp_tag_get(tags, KP_TAG_TXN_RUNS);
    bool is_whole = !slice_is_null(bytes);
    for (size_t at = 0; is_whole && at + RUN_BYTES <= bytes.len; at += RUN_BYTES) {
        struct txn_run run = {.span = txn_span_decode(slice_of(bytes.data + at, RUN_BYTES)),
                              .index = (partition_id)bytes_load_be32(bytes.data + at + INDEX_AT),
                              .commit = bytes.data[at + COMMIT_AT] == 1,
                              .is_stored = true};
        struct range r = range_of(o, run.span.topic_id, run.index);
        if (r.end > r.first && !position_is_before(o->runs[r.end - 1].span.from, run.span.from))
            o->runs[r.end - 1] = run;
        else
            is_whole = append(o, r, run);
    }
    if (!is_whole)
        txn_outcomes_clear(o);
}

const struct txn_run *txn_outcomes_find(const struct txn_outcomes *o, struct uuid topic_id,
                                        partition_id index, struct log_position position)
{
    for (struct range r = range_of(o, topic_id, index); r.first < r.end; r.first++)
        if (position_is_before(position, o->runs[r.first].span.to))
            return &o->runs[r.first];
    return NULL;
}
