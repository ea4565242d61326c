// SPDX-License-Identifier: Apache-2.0
// Matches committed offsets with the ends of their partitions, which are read second so that lag is not
// understated.
//
// A leader's probes tell for how long its partitions have been still. A quiet round keeps the answers that it
// got within that time, so idle brokers need no requests and no connections for their lag.
#include <stdlib.h>

#include "core/monitor/monitor_priv.h"
#include "core/server/liveness/failure_detector.h"

#define MARGIN_MS 1000 // between the last change and an answer that is kept
#define RATE_MS 30000  // that a rate covers; an answer is kept for longer only if nothing is written

_Static_assert(sizeof(struct backlog_key) == 32, "keys are compared as bytes, so they have no padding");

static struct backlog_key key_of(const struct offset_lag *o)
{
    return (struct backlog_key){topic_id(o->topic), o->index, topic_partition(o->topic, o->index)->epoch,
                                o->committed < 0 ? INT64_MAX : o->committed};
}

static int compare_keys(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct backlog_key));
}

static const struct backlog *find(const struct report *leader, struct backlog_key key)
{
    if (!leader || leader->backlogs_count == 0)
        return NULL;
    return bsearch(&key, leader->backlogs, (size_t)leader->backlogs_count, sizeof *leader->backlogs,
                   compare_keys);
}

static void list_backlogs(struct round *r, struct report *leader, mono_us now)
{
    struct backlog *all = arena_alloc(&r->arena, (size_t)leader->offsets_count * sizeof *all);
    size_t count = 0;
    for (const struct offset_lag *o = leader->offsets; o; o = o->next)
        all[count++] = (struct backlog){key_of(o), UNKNOWN, UNKNOWN, UNKNOWN, now, false, UNKNOWN};
    qsort(all, count, sizeof *all, compare_keys);
    leader->backlogs = all;
    for (size_t i = 0; i < count; i++)
        if (i == 0 || compare_keys(&all[i], &all[i - 1]) != 0)
            all[leader->backlogs_count++] = all[i];
}

stats_request round_backlog_request(struct round *r, struct report *leader, const struct round *previous)
{
    stats_request request = {0};
    if (!leader->offsets)
        return request;
    broker_id id = leader->broker->id;
    mono_us now = monitor_now(r->monitor);
    int64_t still_ms = r->detailed ? 0 : failure_detector_peer(r->monitor->broker->detector, id).still_ms;
    const struct report *before = still_ms > 0 ? round_report(previous, id) : NULL;
    list_backlogs(r, leader, now);
    for (struct backlog *b = leader->backlogs; b < leader->backlogs + leader->backlogs_count; b++) {
        const struct backlog *known = find(before, b->key);
        // A record with a timestamp of the future has no age yet that could be counted on.
        if (known && known->end >= 0 &&
            (known->age_ms > 0 || (known->age_ms == 0 && b->key.offset >= known->end)) &&
            (int64_t)(now - known->asked) / 1000 + MARGIN_MS < still_ms) {
            *b = *known;
            continue;
        }
        if (!request.positions)
            request.positions =
                arena_alloc(&r->arena, (size_t)leader->backlogs_count * sizeof *request.positions);
        request.positions[request.positions_count++] = (struct kp_describe_broker_stats_request_position){
            .topic_id = b->key.topic, .partition_index = b->key.index, .offset = b->key.offset};
    }
    return request;
}

void round_take_backlogs(const struct report *leader, const stats_response *response)
{
    for (int32_t i = 0, taken = 0; i < leader->backlogs_count && taken < response->backlogs_count; i++) {
        struct backlog *b = &leader->backlogs[i];
        if (b->end >= 0)
            continue;
        b->end = response->backlogs[taken].end_offset;
        b->written_per_hour = response->backlogs[taken].written_per_hour;
        b->waited_ms = response->backlogs[taken].waited_ms;
        b->no_records = response->backlogs[taken].no_records;
        b->age_ms = response->backlogs[taken++].age_ms;
    }
}

static void measure(struct offset_lag *o, const struct backlog *b, mono_us now)
{
    if (!b || b->end < 0)
        return;
    o->end = b->end;
    o->no_records = b->no_records;
    o->written_per_hour = (int64_t)(now - b->asked) / 1000 < RATE_MS ? b->written_per_hour : 0;
    if (o->committed < 0) {
        o->lag = o->lag_ms = o->end == 0 ? 0 : UNKNOWN;
        return;
    }
    if (o->committed > o->end) // of another log, so it says nothing about what was read of this one
        return;
    o->lag = o->end - o->committed > o->finished ? o->end - o->committed - o->finished : 0;
    o->waited_ms = b->waited_ms < 0 ? UNKNOWN : add_known(b->waited_ms, (int64_t)(now - b->asked) / 1000);
    o->lag_ms = o->lag == 0 && o->finished > 0 ? 0 : b->age_ms;
    if (o->lag_ms > 0)
        o->lag_ms = add_known(o->lag_ms, (int64_t)(now - b->asked) / 1000);
    if (o->lag > 0 && !o->no_records)
        o->lag_ms = consumer_lag_time(o->lag_ms, o->waited_ms);
}

void round_measure_lag(const struct round *r)
{
    mono_us now = monitor_now(r->monitor);
    for (int32_t i = 0; i < r->reports_count; i++)
        for (struct offset_lag *o = r->reports[i].offsets; o; o = o->next)
            measure(o, find(&r->reports[i], key_of(o)), now);
}
