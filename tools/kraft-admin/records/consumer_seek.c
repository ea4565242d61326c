// SPDX-License-Identifier: Apache-2.0
// Turns offsets, times and "the last N records" into a start and a stop offset for each partition.
//
// Compaction and transactions leave gaps between offsets, so the last records are found by reading backwards
// in windows that double. Each topic is handled by a consumer of its own.
#include <stdlib.h>

#include "core/base/mem.h"
#include "tools/kraft-admin/records/consumer.h"
#include "tools/kraft-admin/session/no_quorum.h"
#include "tools/kraft-admin/topics/topics.h"

struct mark {
    time_ms time;   // of the record
    int64_t offset; // of the record
    int32_t source; // its index in the consumer's sources
};

// Keeps the last `room` records that it is given.
struct ring {
    struct mark *marks; // `room` of them
    int64_t room;       // more than 0
    int64_t seen;       // records so far
};

static void add_sources(struct consumer *c, int32_t only, const struct partition_offset *rows, int32_t count)
{
    c->sources = mem_calloc((size_t)count + 1, sizeof *c->sources);
    for (int32_t i = 0; i < count; i++)
        if (only < 0 || rows[i].partition == only)
            c->sources[c->sources_count++] = (struct source_partition){.topic = c->topics,
                                                                       .index = rows[i].partition,
                                                                       .leader = rows[i].leader,
                                                                       .next = rows[i].offset,
                                                                       .stop = INT64_MAX,
                                                                       .epoch = rows[i].epoch};
}

// Retries while a wanted partition is between leaders. `rows` has the topic's partitions.
static int ask_offsets(struct consumer *c, int32_t only, int64_t place, bool committed,
                       struct partition_offset **rows, int32_t *count)
{
    for (int64_t since = 0;; arena_reset(&c->a->arena)) {
        struct kp_metadata_response m;
        int rc = consumer_look_up(c, c->topics, &m);
        if (rc == ERR_NOTFOUND || rc == ERR_INVALID || rc == ERR_UNSUPPORTED)
            return rc;
        if (rc == 0) {
            bool again = false;
            *count = m.topics[0].partitions_count;
            rc = offsets_try(c->a, &m.topics[0], place, committed, rows);
            for (int32_t i = 0; i < *count; i++)
                again |=
                    (only < 0 || (*rows)[i].partition == only) && kafka_error_is_retriable((*rows)[i].error);
            if (!again)
                return 0;
        }
        if (!admin_retry(c->a, &since))
            return rc;
        if (no_quorum_ends_retries(c->a, ADMIN_NEEDED, since))
            return rc ? rc : ERR_AGAIN;
    }
}

static int check_rows(struct consumer *c, int32_t only, const struct partition_offset *rows, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (rows[i].error && (only < 0 || rows[i].partition == only))
            return admin_refused(c->a, "%s-%d: %s: %s", c->topics->name, rows[i].partition,
                                 kafka_error_name(rows[i].error), kafka_error_text(rows[i].error));
    return ADMIN_OK;
}

// Lowers the start or the stop of each source to its offset at `place`, if it has one.
static int lower_to(struct consumer *c, int32_t only, int64_t place, bool stop)
{
    struct partition_offset *rows = NULL;
    int32_t count = 0;
    int rc = ask_offsets(c, only, place, c->committed, &rows, &count);
    int status = rc ? admin_failed(c->a, rc) : check_rows(c, only, rows, count);
    for (struct source_partition *s = c->sources; status == ADMIN_OK && s < c->sources + c->sources_count;
         s++) {
        int64_t *bound = stop ? &s->stop : &s->next;
        for (int32_t i = 0; i < count; i++)
            if (rows[i].partition == s->index && rows[i].offset >= 0 && rows[i].offset < *bound)
                *bound = rows[i].offset;
    }
    return status;
}

static void note_record(struct consumer *c, const struct source_partition *s, const struct record *r)
{
    struct ring *ring = c->data;
    ring->marks[ring->seen++ % ring->room] = (struct mark){r->timestamp, r->offset, 0};
}

static int scan(const struct consumer *c, struct source_partition *s, int64_t from, int64_t to,
                struct ring *ring)
{
    struct source_partition window = {
        .topic = s->topic, .index = s->index, .leader = s->leader, .next = from, .stop = to, .epoch = -1};
    struct consumer reader = {.a = c->a,
                              .topics = c->topics,
                              .topics_count = 1,
                              .sources = &window,
                              .sources_count = 1,
                              .left = INT64_MAX,
                              .idle_ms = -1,
                              .exit_eof = true,
                              .committed = c->committed,
                              .cache = c->cache,
                              .deliver = note_record,
                              .data = ring};
    int status = consumer_run(&reader);
    s->leader = window.leader;
    mem_free(window.aborted);
    return status;
}

// Writes up to `wanted` records of a source between its `next` and `end` to `out`, the last one first. A
// record counts as no newer than those after it, so that the newest of a topic are a tail of each partition.
static int find_tail(struct consumer *c, int32_t source, int64_t end, int64_t wanted, struct mark *out,
                     int64_t *found)
{
    struct source_partition *s = &c->sources[source];
    struct ring ring = {.marks = mem_calloc((size_t)wanted, sizeof *ring.marks)};
    int status = ADMIN_OK;
    *found = 0;
    for (int64_t width = wanted; status == ADMIN_OK && *found < wanted && end > s->next;
         width = width < INT64_MAX / 2 ? 2 * width : width) {
        int64_t from = end - s->next > width ? end - width : s->next;
        ring.room = wanted - *found;
        ring.seen = 0;
        status = scan(c, s, from, end, &ring);
        for (int64_t i = ring.seen - 1; i >= 0 && *found < wanted; i--, ++*found) {
            out[*found] = ring.marks[i % ring.room];
            out[*found].source = source;
            if (*found > 0 && out[*found].time > out[*found - 1].time)
                out[*found].time = out[*found - 1].time;
        }
        end = from;
    }
    mem_free(ring.marks);
    return status;
}

static int newest_first(const void *a, const void *b)
{
    const struct mark *x = a, *y = b;
    if (x->time != y->time)
        return x->time > y->time ? -1 : 1;
    return (x->offset < y->offset) - (x->offset > y->offset);
}

// Each source arrives with its end in `stop`, and leaves with its start in `next`.
static int seek_last(struct consumer *c, const struct consumer_range *range)
{
    struct mark *marks = mem_calloc(2 * (size_t)range->last, sizeof *marks);
    int64_t kept = 0;
    int status = lower_to(c, range->partition, OFFSET_EARLIEST, false);
    for (int32_t i = 0; status == ADMIN_OK && i < c->sources_count; i++) {
        int64_t found;
        status = find_tail(c, i, c->sources[i].stop, range->last, marks + kept, &found);
        c->sources[i].next = c->sources[i].stop;
        if (range->last_per_partition && found > 0) {
            c->sources[i].next = marks[found - 1].offset;
        } else if (found > 0) {
            qsort(marks, (size_t)(kept + found), sizeof *marks, newest_first);
            kept = kept + found < range->last ? kept + found : range->last;
        }
    }
    for (int64_t i = 0; i < kept; i++)
        c->sources[marks[i].source].next = marks[i].offset;
    mem_free(marks);
    return status;
}

// Each source arrives with its high watermark in `next`. One that an open transaction holds up from its start
// is never fetched, so both ends are noted here.
static int stop_at_present_end(struct consumer *c, int32_t only)
{
    for (int32_t i = 0; i < c->sources_count; i++)
        c->sources[i].end = c->sources[i].next;
    int status = c->committed ? lower_to(c, only, OFFSET_LATEST, false) : ADMIN_OK;
    for (int32_t i = 0; i < c->sources_count; i++)
        c->sources[i].stop = c->sources[i].stable = c->sources[i].next;
    return status;
}

// The end is listed first and lowered from there, so that a record that arrives meanwhile is not skipped.
static int seek_topic(struct consumer *c, const struct consumer_range *range)
{
    struct partition_offset *rows = NULL;
    int32_t count = 0, only = range->partition;
    bool bounded = range->stop_at_end || range->last > 0;
    int64_t first = bounded || range->since_ms >= 0 ? OFFSET_LATEST : range->place;
    int rc = ask_offsets(c, only, first, c->committed && !bounded, &rows, &count);
    if (rc)
        return admin_failed(c->a, rc);
    int status = range->offset >= 0 && !bounded ? ADMIN_OK : check_rows(c, only, rows, count);
    add_sources(c, only, rows, count);
    c->topics->partitions = count;
    if (c->sources_count == 0)
        return admin_refused(c->a, "%s has no partition %d", c->topics->name, only);
    if (status == ADMIN_OK && bounded)
        status = stop_at_present_end(c, only);
    if (status == ADMIN_OK && range->until_ms >= 0)
        status = lower_to(c, only, range->until_ms, true);
    if (status != ADMIN_OK)
        return status;
    if (range->offset >= 0) {
        if (range->offset > c->sources[0].next) // beyond the end: a mistake, not a truncation
            c->sources[0].epoch = -1;
        c->sources[0].next = range->offset;
    } else if (range->last > 0) {
        status = seek_last(c, range);
    } else if (range->since_ms >= 0 || range->place != first) {
        status = lower_to(c, only, range->since_ms >= 0 ? range->since_ms : range->place, false);
    }
    for (int32_t i = 0; !range->stop_at_end && i < c->sources_count; i++)
        c->sources[i].stop = INT64_MAX;
    return status;
}

int consumer_seek(struct consumer *c, const struct consumer_range *range)
{
    int status = ADMIN_OK;
    for (size_t t = 0; status == ADMIN_OK && t < c->topics_count; t++) {
        struct consumer one = {.a = c->a,
                               .topics = &c->topics[t],
                               .topics_count = 1,
                               .committed = c->committed,
                               .cache = c->cache};
        status = seek_topic(&one, range);
        c->sources = mem_realloc(c->sources, ((size_t)c->sources_count + (size_t)one.sources_count + 1) *
                                                 sizeof *c->sources);
        for (int32_t i = 0; i < one.sources_count; i++)
            c->sources[c->sources_count++] = one.sources[i];
        mem_free(one.sources);
    }
    c->grows = range->partition < 0 && !range->stop_at_end;
    return status;
}

static int pause_at_end(struct consumer *c)
{
    c->paused = c->sources[0].next >= c->sources[0].stop;
    return ADMIN_OK;
}

int consumer_seek_from(struct consumer *c, int32_t partition, int64_t from, int64_t *log_start)
{
    int status = consumer_seek(c, &(struct consumer_range){.partition = partition,
                                                           .place = OFFSET_EARLIEST,
                                                           .offset = -1,
                                                           .since_ms = -1,
                                                           .until_ms = -1,
                                                           .stop_at_end = true});
    if (status != ADMIN_OK)
        return status;
    if (log_start)
        *log_start = c->sources[0].next;
    if (c->sources[0].next < from) {
        c->sources[0].next = from;
        c->sources[0].epoch = -1;
    }
    c->after_round = pause_at_end;
    return ADMIN_OK;
}
