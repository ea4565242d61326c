// SPDX-License-Identifier: Apache-2.0
// Decides which replicas a catch-up fetches next, in how large a response, and when it rests.
//
// Within a fetcher, partitions are ranked by their need, and except in moves by the bytes that they lack. A
// fetch asks for the first rank. The others are *held*: they stay in the session, so both sides know their
// lag, but they get no records.
//
// A broker's fetchers share its link, and tell each other through `struct catch_up_signals`:
// - One that copies for a lesser need than another rests for most of the time.
// - While fetches of in-sync partitions come late, responses shrink. A catch-up has no more under way than
//   one response may hold, so that size is all that an in-sync partition can find in front of it.
//
// Nothing starves: held partitions get every TURNS-th response, and sizes and rests have limits.
#include "core/server/fetcher/fetcher.h"

#include <limits.h>

#include "core/config/server_config.h"
#include "core/server/broker/data_plane.h"

// A response occupies the loops of both nodes for a fraction of a millisecond. On a slow link, where
// acknowledgements take longer anyway, it grows with the round trip so that the copy keeps its rate.
#define BYTES_MIN (256 << 10)
#define BYTES_PER_US 256
#define IDLE_US 10000000       // without other appends on the loop
#define BYTES_IDLE (2 << 20)   // from then on; the next write may wait for one such response
#define RESPONSE_US_MAX 200000 // beyond two round trips; a partition in greater need may wait for one
#define RATE_LIFE_US 5000000   // longer than a rest
#define NARROW_US 800000       // beyond that, for a response of the least size
#define JAMMED_US 2000000      // beyond the fetch's wait and two round trips, for a response of any size

#define APPEND_US_MAX 200000 // for which one response should hold the loop

#define NEAR_BYTES (64 << 10) // partitions that lack less share the first rank; each further one lacks double
#define DISTANCES 24
#define TURNS 8
#define REST_US_MAX 2000000
#define BUSY_SLACK_US 10000 // between two responses of a fetcher that is copying

#define LATE_US 50000      // beyond the fetch's wait and two round trips
#define WATCH_US 1000000   // after a catch-up's response, a late fetch may be its fault
#define HALVING_US 3000000 // for which each late fetch halves the time of a response
#define HALVINGS_MAX 3

// ---- the size of a response ----

static unsigned halvings(const struct fetcher *f)
{
    mono_us now = node_now(f->loop), until = atomic_load(&f->owner->signals->yields_until);
    mono_us count = until > now ? (until - now) / HALVING_US + 1 : 0;
    return count < HALVINGS_MAX ? (unsigned)count : HALVINGS_MAX;
}

// In-sync fetches also come late for reasons of their own, such as a busy machine. Halving the bytes would
// then slow a copy on a fast or a distant link to an eighth, and free no queue. So what is halved is the time
// that a response may take beyond its round trips.
static mono_us response_us_max(const struct fetcher *f)
{
    return (RESPONSE_US_MAX >> halvings(f)) + 2 * fetcher__round_trip_of_set(f);
}

// 0 without a recent rate. One from before the link narrowed would ask for a response that never arrives.
static uint64_t bytes_within(const struct fetcher *f, mono_us us)
{
    const struct catch_up *c = &f->catch_up;
    return node_now(f->loop) < c->measured + RATE_LIFE_US ? c->bytes_per_ms * us / 1000 : 0;
}

// A leader with a slow disk answers late whatever the size. Responses that shrank for that would only slow
// the copy, so they keep a least size, unless that would fill a narrow link for seconds.
static uint64_t least_response_bytes(const struct fetcher *f)
{
    uint64_t usual = (uint64_t)BYTES_MIN >> halvings(f), smallest = BYTES_MIN >> HALVINGS_MAX;
    uint64_t bearable = bytes_within(f, NARROW_US + response_us_max(f));
    if (bearable >= usual)
        return usual;
    return bearable > smallest ? bearable : smallest;
}

// Whether an append that was no larger than the last one has not saved even half of its share of the time.
static bool is_no_faster(struct append_sample now, struct append_sample last)
{
    return last.took > APPEND_US_MAX && now.bytes <= last.bytes &&
           2 * now.took * last.bytes >= last.took * (now.bytes + last.bytes);
}

// Appends run on the loop. Where a slow disk blocks them, a response that the link brings at once can hold
// the loop for seconds, and the next one is there by then. The broker would learn late that it is demoted,
// and would take as long to send its clients to the new leaders and coordinators. So a response that took too
// long to append limits the next ones, even below the least size: the disk copies no faster in larger pieces.
// The limit only doubles, since a slow disk also lets some appends through at once.
//
// Another disk takes the same time for a write of any size. Ever smaller responses would then hold the loop
// as long as before, and the replica would never catch up. So a step down that has not helped is taken back.
void fetcher__review_appends(struct fetcher *f, size_t record_bytes, mono_us took)
{
    struct catch_up *c = &f->catch_up;
    if (record_bytes == 0)
        return;
    struct append_sample last = c->last_append, now = {record_bytes, took};
    c->last_append = now;
    if (took > APPEND_US_MAX && is_no_faster(now, last))
        c->append_bytes_max = 2 * last.bytes;
    else if (took > APPEND_US_MAX)
        c->append_bytes_max = (record_bytes * APPEND_US_MAX / took) + 1;
    else if (took < APPEND_US_MAX / 2)
        c->append_bytes_max = c->append_bytes_max < INT32_MAX ? 2 * c->append_bytes_max : 0;
}

static int32_t response_bytes(const struct fetcher *f)
{
    uint64_t usual = node_now(f->loop) >= f->home->data->awaited_at + IDLE_US ? BYTES_IDLE : BYTES_MIN;
    uint64_t bytes = f->round_trip * BYTES_PER_US > usual ? f->round_trip * BYTES_PER_US : usual;
    uint64_t timely = bytes_within(f, response_us_max(f)), least = least_response_bytes(f);
    if (bytes > timely)
        bytes = timely > least ? timely : least;
    if (f->catch_up.append_bytes_max > 0 && bytes > f->catch_up.append_bytes_max)
        bytes = f->catch_up.append_bytes_max;
    int32_t allowed = f->broker->config->replica_fetch_response_max_bytes;
    return bytes < (uint64_t)allowed ? (int32_t)bytes : allowed;
}

// ---- the order ----

// An estimate, from the size of the records that the replica has.
static int64_t bytes_behind(const struct followed *e)
{
    int64_t records = e->leader_mark > e->at.log_end ? e->leader_mark - e->at.log_end : 0;
    return (records < INT32_MAX ? records : INT32_MAX) * e->at.record_bytes;
}

static int64_t bytes_expected(const struct followed *e)
{
    int64_t behind = bytes_behind(e), allowed = followed__bytes_max(e);
    return behind < allowed ? behind : allowed;
}

// The leader begins to wait for a replica that has nearly caught up. If that replica then took turns with
// large backlogs, its writes would stall for seconds. So the nearest come first, also above the minimum.
static unsigned rank_of(const struct followed *e)
{
    unsigned distance = 0;
    int64_t far = e->at.need == NEED_MOVE ? 0 : bytes_behind(e) / NEAR_BYTES;
    for (; far > 0 && distance < DISTANCES - 1; far /= 2)
        distance++;
    return (e->at.need * DISTANCES) + distance;
}

// Returns the first rank of those that lack records, and notes the greatest need and whether others follow.
//
// With only replica.fetch.max.bytes for each, a few first partitions would leave a distant link idle, and the
// order would cost speed. So they also get what that limit allows the held ones.
static unsigned find_first_rank(struct fetcher *f)
{
    struct catch_up *c = &f->catch_up;
    unsigned first = UINT_MAX;
    int64_t lacking_count = 0, first_count = 0;
    c->need = NEED_MOVE;
    LIST_FOR_EACH(node, &f->in_state[FOLLOWED_FETCHING])
    {
        const struct followed *e = LIST_ENTRY(node, struct followed, link);
        bool lacks = bytes_behind(e) > 0;
        if ((lacks || e->leader_mark == 0) && e->at.need < c->need)
            c->need = e->at.need;
        if (!lacks)
            continue;
        unsigned rank = rank_of(e);
        if (rank < first) {
            first = rank;
            first_count = 0;
        }
        first_count += rank == first;
        lacking_count++;
    }
    LIST_FOR_EACH(node, &f->in_state[FOLLOWED_SYNCING]) // they are being copied too
    {
        const struct followed *e = LIST_ENTRY(node, struct followed, link);
        c->need = e->at.need < c->need ? e->at.need : c->need;
    }
    c->holds = lacking_count > first_count;
    int64_t allowed = f->broker->config->replica_fetch_max_bytes;
    int64_t share = c->holds ? allowed * lacking_count / first_count : allowed;
    c->partition_bytes_max = share < INT32_MAX ? (int32_t)share : INT32_MAX;
    return first;
}

void fetcher__plan_catch_up(struct fetcher *f)
{
    struct catch_up *c = &f->catch_up;
    unsigned first = find_first_rank(f);
    c->bytes_max = response_bytes(f);
    // A connection's first fetch only learns the lags. Its time is also the only sure measure of the round
    // trip, which a narrow link would otherwise seem to make long.
    bool is_first = f->round_trip == 0;
    c->holds |= is_first;
    // If the leader sent nothing of what came first, as under its throttle, the others need not wait for it.
    // A short response is no such sign, since every response ends with a segment.
    c->is_turn_of_held = !is_first && (++c->fetches % TURNS == 0 || c->was_refused);
    c->expected_bytes = 0;
    c->is_limited = false;
    int64_t turn_room = c->is_turn_of_held ? c->bytes_max : 0;
    struct list had_turn;
    list_init(&had_turn);
    LIST_FOR_EACH_SAFE(node, &f->in_state[FOLLOWED_FETCHING])
    {
        struct followed *e = LIST_ENTRY(node, struct followed, link);
        int64_t bytes = bytes_expected(e);
        bool is_later = bytes > 0 && rank_of(e) > first;
        followed__hold(e, is_first || (is_later && turn_room <= 0));
        if (e->held)
            continue;
        c->expected_bytes += bytes;
        c->is_limited |= bytes_behind(e) > bytes;
        if (is_later) {
            turn_room -= bytes;
            list_remove(node);
            list_add_tail(&had_turn, node);
        }
    }
    list_splice_tail(&f->in_state[FOLLOWED_FETCHING], &had_turn);
}

// A few partitions cannot fill a response, since each has its own limit. Then further responses may use the
// rest. The pipeline lasts until they have caught up, or a busy one would fall back each time that it ends.
int32_t fetcher__catch_up_window(const struct fetcher *f)
{
    const struct catch_up *c = &f->catch_up;
    bool begins = c->is_limited && 2 * c->expected_bytes <= c->bytes_max;
    if (c->holds || !(begins || fetcher__is_pipelined(f)))
        return -1;
    return c->expected_bytes < c->bytes_max ? c->bytes_max - (int32_t)c->expected_bytes : 0;
}

// ---- rests ----

// Until when some fetcher is expected to copy for a need below `bound`; 0 if none ever has.
static mono_us busy_until(const struct fetcher *f, enum follower_need bound)
{
    mono_us latest = 0;
    for (enum follower_need need = 0; need < bound; need++) {
        mono_us until = atomic_load(&f->owner->signals->busy_until[need]);
        latest = until > latest ? until : latest;
    }
    return latest;
}

// The earlier signal is taken back, or the fetcher would rest for a need that it has met itself.
static void signal_busy(struct fetcher *f, mono_us until)
{
    struct catch_up *c = &f->catch_up;
    _Atomic mono_us *signals = f->owner->signals->busy_until;
    if (c->signalled_until > 0)
        (void)atomic_compare_exchange_strong(&signals[c->signalled_need], &c->signalled_until,
                                             node_now(f->loop));
    if (until > atomic_load(&signals[c->need]))
        atomic_store(&signals[c->need], until);
    c->signalled_need = c->need;
    c->signalled_until = until;
}

static bool rest_until(struct fetcher *f, mono_us until)
{
    mono_us now = node_now(f->loop);
    if (until > now)
        node_timer_start(f->loop, &f->catch_up.rest, (until - now + 999) / 1000);
    return until > now;
}

// The rest ends early once the greater need is met.
static bool give_way(struct fetcher *f)
{
    mono_us busy = busy_until(f, f->catch_up.need), limit = f->catch_up.gives_way_until;
    return rest_until(f, busy < limit ? busy : limit);
}

static void rest_cb(struct node_timer *t)
{
    struct fetcher *f = LIST_ENTRY(t, struct fetcher, catch_up.rest);
    if (!give_way(f))
        fetcher_advance(f);
}

static mono_us end_of_rest(const struct fetcher *f, mono_us us)
{
    return node_now(f->loop) + (us < REST_US_MAX ? us : REST_US_MAX);
}

static void review_catch_up(struct fetcher *f, mono_us took, size_t bytes)
{
    struct catch_up *c = &f->catch_up;
    int64_t expected = c->expected_bytes < c->bytes_max ? c->expected_bytes : c->bytes_max;
    c->was_refused = bytes == 0 && expected > 0;
    if (bytes == 0 || (int64_t)bytes < expected / 2) // the time was not spent on copying
        return;
    c->bytes_per_ms = bytes * 1000 / (took + 1) + 1;
    c->measured = node_now(f->loop);
    signal_busy(f, node_now(f->loop) + 2 * took + BUSY_SLACK_US);
    c->gives_way_until = end_of_rest(f, took * (TURNS - 1));
    c->rest.fire = rest_cb;
    // A response has at least one batch, so with large ones only a rest frees the link for in-sync
    // partitions. A partition that refuses writes does not rest for those that are only slow.
    bool is_oversized =
        halvings(f) == HALVINGS_MAX && bytes / 2 > (size_t)c->bytes_max && took > response_us_max(f);
    if (!give_way(f) && is_oversized && c->need != NEED_MIN_ISR)
        (void)rest_until(f, end_of_rest(f, took));
}

void followed__note_need(struct followed *e)
{
    if (e->at.need < e->fetcher->catch_up.need)
        node_timer_stop(e->fetcher->loop, &e->fetcher->catch_up.rest);
}

// ---- the fetchers of in-sync partitions ----

// A response holds all that the leader had when it began to send. So on a narrow link a replica seems to be
// at the high watermark after each one, while they grow to megabytes that hold up its other partitions.
//
// A response below the least size of a catch-up has only queued behind others. Its partitions would gain
// nothing by going back, and the leader, which now waits for them, would wait for two crossings.
bool fetcher__response_is_stale(const struct fetcher *f)
{
    return f->response.record_bytes > BYTES_MIN >> HALVINGS_MAX &&
           f->response.took > f->response.wait_us + 2 * fetcher__round_trip_of_set(f) + RESPONSE_US_MAX;
}

bool fetcher__is_jammed(const struct fetcher *f)
{
    return f->kind != FETCHER_CATCH_UP &&
           f->response.took > f->response.wait_us + 2 * fetcher__round_trip_of_set(f) + JAMMED_US;
}

bool fetcher__is_overdue(const struct fetcher *f)
{
    mono_us usual = ((mono_us)f->pending.wait_ms * 1000) + (2 * fetcher__round_trip_of_set(f));
    return f->pending.count > 0 && node_now(f->loop) > f->pending.since + usual + RESPONSE_US_MAX;
}

// The time of a long poll says nothing about the link. So while the broker catches up, a response with
// records is followed by a fetch that waits little.
static void review_in_sync(struct fetcher *f, mono_us took, size_t bytes)
{
    mono_us now = node_now(f->loop), busy = busy_until(f, NEEDS);
    bool catches_up = busy > 0 && now < busy + WATCH_US;
    f->probes = catches_up && bytes > 0;
    if (!catches_up || took < f->response.wait_us + 2 * fetcher__round_trip_of_set(f) + LATE_US)
        return;
    mono_us until = atomic_load(&f->owner->signals->yields_until);
    mono_us latest = now + (mono_us)(HALVINGS_MAX + 1) * HALVING_US;
    until = (until > now ? until : now) + HALVING_US;
    atomic_store(&f->owner->signals->yields_until, until < latest ? until : latest);
}

void fetcher__review_catch_up(struct fetcher *f, size_t record_bytes)
{
    mono_us took = f->response.took;
    if (f->kind == FETCHER_CATCH_UP)
        review_catch_up(f, took, record_bytes);
    else
        review_in_sync(f, took, record_bytes);
}
