// SPDX-License-Identifier: Apache-2.0
// Turns the backlog rows of the latency reports into bytes and times for each follower.
#include "core/controller/demotion/backlogs.h"

#include <stdlib.h>

#include "core/controller/demotion/demotions.h"

#define CATCH_UP_BYTES_MIN 1000000 // less is one fetch, unless the link needs over a second for it
#define FIRST_COPY_S 10            // a full response can take this long, and no rate is known before it
#define IN_SYNC_PER_COPIED 4       // a catch-up that is a smaller part of the load explains no wait
#define CRITICAL_AFTER_S 5         // a younger estimate rests on one fetch or none
#define ISR_MEMBERS 2              // that a demotion usually leaves
#define CAUGHT_UP_MS 1000          // under steady writes, a follower always lacks the newest records
#define CAUGHT_UP_AFTER_S 3        // while a leadership moves, a second may pass in which no leader counts it
#define SLOWDOWN_MAX 4             // of a catch-up, by the writes to partitions that it has finished
#define GROWS_AFTER_S 15           // the rates are means of up to that long
#define GAIN_DIVISOR 4 // a backlog has stopped growing once the copy is faster than the writes by a quarter
#define TIME_MS_MAX 1e12

typedef struct kp_pace_report_backlog row;

struct sum {
    row all;
    int64_t most_needed; // under one leader
    int32_t limit_ms;
};

struct sums {
    const struct measured_broker *brokers;
    struct sum *items; // for each of them
    int32_t count;
};

static int by_id(const void *key, const void *item)
{
    broker_id a = *(const broker_id *)key, b = ((const struct measured_broker *)item)->broker->id;
    return (a > b) - (a < b);
}

// NULL for a broker that is down.
static struct sum *sum_of(struct sums sums, broker_id id)
{
    const struct measured_broker *b = bsearch(&id, sums.brokers, (size_t)sums.count, sizeof *b, by_id);
    return b ? &sums.items[b - sums.brokers] : NULL;
}

static void add_row(struct sum *s, const row *r, int32_t limit_ms)
{
    s->all.bytes += r->bytes;
    s->all.needed_bytes += r->needed_bytes;
    s->all.moved_bytes += r->moved_bytes;
    s->all.age_s = r->age_s > s->all.age_s ? r->age_s : s->all.age_s;
    s->all.is_partial |= r->is_partial;
    s->all.copy_rate += r->copy_rate;
    s->all.write_rate += r->write_rate;
    s->all.in_sync_rate += r->in_sync_rate;
    s->most_needed = r->needed_bytes > s->most_needed ? r->needed_bytes : s->most_needed;
    s->limit_ms = limit_ms > s->limit_ms ? limit_ms : s->limit_ms;
}

static int64_t time_to_copy(const struct broker_backlog *b, int64_t bytes, int64_t rate)
{
    if (bytes == 0 || rate == 0)
        return bytes == 0 ? 0 : 1000LL * b->seconds;
    double ms = 1000.0 * (double)bytes / (double)rate;
    return (int64_t)(ms < TIME_MS_MAX ? ms : TIME_MS_MAX) + 1;
}

// After a death, writes resume partition by partition, and then share the link with the copy of the rest. On
// average that is half of them.
static int64_t rate_after_a_death(const row *all)
{
    int64_t left = all->copy_rate - (all->write_rate / 2),
            least = (all->copy_rate + SLOWDOWN_MAX - 1) / SLOWDOWN_MAX;
    return left > least ? left : least;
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
    b->seconds = all->age_s;
    b->catch_up_ms = time_to_copy(b, b->bytes, all->copy_rate);
    b->stop_ms = time_to_copy(b, needed_after_a_death(s, brokers), rate_after_a_death(all));
    bool gains = all->copy_rate > all->write_rate && all->copy_rate >= all->in_sync_rate / IN_SYNC_PER_COPIED;
    // Both rates waver, so health would forget and name again a broker that copies just too slowly.
    int64_t enough = all->write_rate + (b->grows ? all->write_rate / GAIN_DIVISOR : 0);
    b->grows = all->bytes > 0 && all->copy_rate < enough && b->seconds > GROWS_AFTER_S;
    int64_t lacked = all->bytes + all->moved_bytes;
    bool is_large = lacked >= CATCH_UP_BYTES_MIN;
    // A broker whose link is stuck seems to gain too, as it stalls the producers and the rates are means. Any
    // remainder soon exceeds its falling rate, so a small backlog counts only once it has been seen to
    // shrink.
    b->most_bytes = lacked == 0 || lacked > b->most_bytes ? lacked : b->most_bytes;
    bool takes_long = lacked >= all->copy_rate && lacked < b->most_bytes;
    b->loads_it = gains ? is_large || takes_long : is_large && b->seconds <= FIRST_COPY_S;
}

static bool leads_any(const struct controller *c, broker_id id)
{
    return image_set_count(c->image, IMAGE_SET_LEADER, id) > 0;
}

static bool is_mute_leader(const struct controller *c, const struct image_broker *b)
{
    const struct broker_latency *latency = latency_seen(c->sessions, b);
    return leads_any(c, b->id) &&
           (!latency_is_fresh(latency, c->now) ||
            latency->report.backlogs_count == LATENCY_REPLICAS_MAX); // it has dropped rows
}

// A follower that is cut off from an idle leader lacks nothing, but could not rejoin its ISRs either. Either
// end may be the one that misses the other.
static void note_cuts(struct controller *c, const struct image_broker *b, struct sum *own, struct sums sums)
{
    const struct controller_session *session = controller_session_of(c->sessions, b->id, b->epoch);
    for (uint32_t i = 0; i < session->missed_count; i++) {
        struct sum *missed = sum_of(sums, session->missed[i]);
        own->all.is_partial |= leads_any(c, session->missed[i]);
        if (missed && leads_any(c, b->id))
            missed->all.is_partial = true;
    }
}

void backlogs_add_up(struct controller *c, const struct measured_broker *brokers, int32_t count)
{
    struct sums sums = {brokers, arena_zalloc(c->arena, ((size_t)count + 1) * sizeof *sums.items), count};
    for (int32_t i = 0; i < count; i++) {
        const struct broker_latency *latency = brokers[i].latency;
        for (const row *r = latency->backlog_rows; r < latency->backlog_rows + latency->report.backlogs_count;
             r++) {
            struct sum *follower = sum_of(sums, r->broker_id);
            if (follower)
                add_row(follower, r, latency->report.lag_limit_ms);
        }
        note_cuts(c, brokers[i].broker, &sums.items[i], sums);
    }
    int32_t untold = 0; // leaders that add nothing to the sums, which must not pass for no backlog
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
        untold += is_mute_leader(c, b);
    for (int32_t i = 0; i < count; i++) {
        struct broker_backlog *b = &brokers[i].latency->backlog;
        conclude(b, &sums.items[i], count);
        b->is_whole = !sums.items[i].all.is_partial && untold == is_mute_leader(c, brokers[i].broker);
        bool lacks_little = b->is_whole && b->catch_up_ms < CAUGHT_UP_MS;
        b->caught_up_s = lacks_little ? b->caught_up_s + (b->caught_up_s < CAUGHT_UP_AFTER_S) : 0;
    }
}

bool backlog_is_critical(const struct broker_backlog *b)
{
    return b->seconds >= CRITICAL_AFTER_S && b->stop_ms > b->limit_ms;
}

bool backlog_is_long(const struct broker_backlog *b)
{
    if (b->copy_rate == 0)
        return b->bytes > 0 && b->seconds > 1;
    return b->seconds >= CRITICAL_AFTER_S && b->catch_up_ms > b->limit_ms;
}

bool backlog_is_caught_up(const struct broker_backlog *b)
{
    return b->caught_up_s >= CAUGHT_UP_AFTER_S;
}
