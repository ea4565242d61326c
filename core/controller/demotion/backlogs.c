// SPDX-License-Identifier: Apache-2.0
// Turns the backlog rows of the pace reports into bytes and times for each follower.
#include "core/controller/demotion/backlogs.h"

#include <stdlib.h>

#define CATCH_UP_BYTES_MIN 1000000 // less is one fetch
#define FIRST_COPY_S 10            // a full response can take this long, and no rate is known before it
#define IN_SYNC_PER_COPIED 4       // a catch-up that is a smaller part of the load explains no wait
#define CRITICAL_AFTER_S 5         // a younger estimate rests on one fetch or none
#define ISR_MEMBERS 2              // that a demotion usually leaves
#define CAUGHT_UP_MS 1000          // under steady writes, a follower always lacks the newest records
#define CAUGHT_UP_AFTER_S 3        // while a leadership moves, a second may pass in which no leader counts it
#define TIME_MS_MAX 1e12

typedef struct kp_pace_report_backlog row;

struct sum {
    row all;
    int64_t most_needed; // under one leader
    int32_t limit_ms;
};

static int by_id(const void *key, const void *item)
{
    broker_id a = *(const broker_id *)key, b = ((const struct paced_broker *)item)->broker->id;
    return (a > b) - (a < b);
}

static void add_row(struct sum *s, const row *r, int32_t limit_ms)
{
    s->all.bytes += r->bytes;
    s->all.needed_bytes += r->needed_bytes;
    s->all.is_partial |= r->is_partial;
    s->all.copy_rate += r->copy_rate;
    s->all.write_rate += r->write_rate;
    s->all.in_sync_rate += r->in_sync_rate;
    s->most_needed = r->needed_bytes > s->most_needed ? r->needed_bytes : s->most_needed;
    s->limit_ms = limit_ms > s->limit_ms ? limit_ms : s->limit_ms;
}

static int64_t time_to_copy(const struct broker_backlog *b, int64_t bytes)
{
    if (bytes == 0 || b->copy_rate == 0)
        return bytes == 0 ? 0 : 1000LL * b->seconds;
    double ms = 1000.0 * (double)bytes / (double)b->copy_rate;
    return (int64_t)(ms < TIME_MS_MAX ? ms : TIME_MS_MAX) + 1;
}

// Of three brokers, each of the others is in every ISR that the demoted one has left. In a larger cluster one
// death concerns only a part of them, but at least those that the dead broker has led.
static int64_t needed_after_a_death(const struct sum *s, int32_t brokers)
{
    int64_t part = s->all.needed_bytes / (brokers > ISR_MEMBERS ? brokers - 1 : ISR_MEMBERS) * ISR_MEMBERS;
    return part > s->most_needed ? part : s->most_needed;
}

// A broker whose backlog grows is not catching up: it is too slow for its load.
static void conclude(struct broker_backlog *b, const struct sum *s, int32_t brokers)
{
    const row *all = &s->all;
    b->bytes = all->bytes;
    b->copy_rate = all->copy_rate;
    b->limit_ms = s->limit_ms;
    b->seconds = b->bytes > 0 ? b->seconds + 1 : 0;
    b->catch_up_ms = time_to_copy(b, b->bytes);
    b->stop_ms = time_to_copy(b, needed_after_a_death(s, brokers));
    bool gains = all->copy_rate > all->write_rate && all->copy_rate >= all->in_sync_rate / IN_SYNC_PER_COPIED;
    b->loads_it = b->bytes >= CATCH_UP_BYTES_MIN && (gains || b->seconds <= FIRST_COPY_S);
}

void backlogs_add_up(const struct paced_broker *brokers, int32_t count, struct arena *arena)
{
    struct sum *sums = arena_zalloc(arena, ((size_t)count + 1) * sizeof *sums);
    int32_t untold = 0;
    for (const struct paced_broker *leader = brokers; leader < brokers + count; leader++) {
        const struct pace *pace = leader->pace;
        untold += pace->report.lag_limit_ms == 0;
        for (const row *r = pace->backlog_rows; r < pace->backlog_rows + pace->report.backlogs_count; r++) {
            const struct paced_broker *b =
                bsearch(&r->broker_id, brokers, (size_t)count, sizeof *brokers, by_id);
            if (b)
                add_row(&sums[b - brokers], r, pace->report.lag_limit_ms);
        }
    }
    for (int32_t i = 0; i < count; i++) {
        struct pace *pace = brokers[i].pace;
        conclude(&pace->backlog, &sums[i], count);
        struct broker_backlog *b = &pace->backlog;
        b->is_partial = sums[i].all.is_partial || untold > (pace->report.lag_limit_ms == 0);
        bool lacks_little = !b->is_partial && b->catch_up_ms < CAUGHT_UP_MS;
        b->caught_up_s = lacks_little ? b->caught_up_s + (b->caught_up_s < CAUGHT_UP_AFTER_S) : 0;
    }
}

bool backlog_is_critical(const struct broker_backlog *b)
{
    return b->seconds >= CRITICAL_AFTER_S && b->stop_ms > b->limit_ms;
}

bool backlog_is_long(const struct broker_backlog *b)
{
    return b->seconds >= CRITICAL_AFTER_S && b->catch_up_ms > b->limit_ms;
}

bool backlog_is_caught_up(const struct broker_backlog *b)
{
    return b->caught_up_s >= CAUGHT_UP_AFTER_S;
}
