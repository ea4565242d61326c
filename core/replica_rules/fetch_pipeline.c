// SPDX-License-Identifier: Apache-2.0
// The round trip, the depth and the window of a follower's fetches, and the leader's pace and cursor.
#include "core/replica_rules/fetch_pipeline.h"

#include "core/replica_rules/partition_state.h"

#define DISTANT_US 500      // over a shorter round trip, a second fetch would save less than it costs
#define NEAR_DEPTH 2        // of a follower that syncs; a distant one has at least BURST + 1
#define INTERVAL_US_MIN 250 // between answers: a distant follower gets no more of them than a near one
#define BURST 4             // answers that may go at once; they make up for a timer that counts milliseconds
#define SAMPLES_MIN 3       // one alone may be a hiccup of either node
#define BUSY_US 5000000     // after records. An idle follower's fetches would only take the leader's memory
#define PERIOD_US 2000000
#define HELD_US_MAX 1000000 // over a longer wait, the two clocks may drift by more than a near round trip
#define IDLE_LINK_BYTES (16 << 10)
#define WINDOW_BYTES_MIN (64 << 10) // light traffic never waits for the window
#define LATE_US 10000               // beyond two round trips
#define INTERVAL_US_MAX 100000      // that a leader accepts

// ---- the follower ----

mono_us pipeline_transit_us(const struct kp_pipeline_response *r, mono_us now)
{
    mono_us took = now > r->sent_at ? now - r->sent_at : 0;
    return took > r->held_us ? took - r->held_us : 0;
}

// The least sample is the best one, but a route can also become longer. A rise must not come from the
// pipeline's own records, which queue up on a narrow link: the window would grow with the round trip that it
// causes, and the queue with it. So the round trip rises only after a period in which the link was once idle.
static void sample_round_trip(struct pipeline_follower *p, const struct kp_pipeline_response *r, mono_us now)
{
    mono_us sample = pipeline_transit_us(r, now) + 1;
    if (p->samples == 0 || sample < p->round_trip)
        p->round_trip = sample;
    p->samples += p->samples < SAMPLES_MIN;
    if (p->period.samples++ == 0) {
        p->period.began = now;
        p->period.least = sample;
        p->period.had_idle_link = false;
    }
    p->period.least = sample < p->period.least ? sample : p->period.least;
    p->period.had_idle_link |= r->unread_bytes <= IDLE_LINK_BYTES;
    if (now < p->period.began + PERIOD_US || p->period.samples < SAMPLES_MIN)
        return;
    if (p->period.had_idle_link)
        p->round_trip = p->period.least;
    p->period.samples = 0;
}

// The window doubles in each round trip while responses come in time. Late ones have queued, and dropped ones
// were sent in vain, so a round trip of those halves what was really on its way.
static void resize_window(struct pipeline_follower *p, const struct kp_pipeline_response *r, int64_t bytes,
                          bool is_too_large)
{
    int64_t window = p->window_bytes + bytes, most = PIPELINE_WINDOW_BYTES_MAX - WINDOW_BYTES_MIN;
    if (is_too_large) {
        int64_t used = r->unread_bytes > 0 ? r->unread_bytes : 0;
        window = (used < p->window_bytes ? used : p->window_bytes) - (bytes / 2);
    }
    window = window < most ? window : most;
    p->window_bytes = window > 0 ? window : 0;
}

void pipeline_follower_answered(struct pipeline_follower *p, const struct kp_pipeline_response *r,
                                size_t bytes, size_t dropped_bytes, mono_us now)
{
    p->is_supported = true;
    p->read_bytes = r->sent_bytes;
    if (r->held_us <= HELD_US_MAX)
        sample_round_trip(p, r, now);
    bool is_late = pipeline_transit_us(r, now) > (2 * p->round_trip) + LATE_US;
    if (bytes == 0)
        return;
    p->busy_until = now + BUSY_US;
    resize_window(p, r, (int64_t)bytes, is_late || dropped_bytes > bytes / 2);
}

struct kp_pipeline_request pipeline_follower_request(const struct pipeline_follower *p, bool syncs,
                                                     mono_us now)
{
    struct kp_pipeline_request r = {.sent_at = now, .read_bytes = p->read_bytes, .depth = 1};
    if (p->samples >= SAMPLES_MIN && p->round_trip >= DISTANT_US && now < p->busy_until) {
        mono_us interval = (p->round_trip / (PIPELINE_DEPTH_MAX - BURST)) + 1;
        interval = interval > INTERVAL_US_MIN ? interval : INTERVAL_US_MIN;
        r.depth = (uint32_t)((p->round_trip + interval - 1) / interval) + BURST;
        r.interval_us = (uint32_t)(interval < INTERVAL_US_MAX ? interval : INTERVAL_US_MAX);
    } else if (syncs && p->is_supported) {
        r.depth = NEAR_DEPTH;
    }
    if (r.depth > 1)
        r.window_bytes = (uint32_t)(WINDOW_BYTES_MIN + p->window_bytes);
    return r;
}

unsigned pipeline_waiting_fetches(const struct kp_pipeline_request *r)
{
    return r->depth == NEAR_DEPTH ? 1 : r->depth;
}

// A near follower's next report of a sync tells the leader soon enough, unless the window is about to close.
bool pipeline_follower_must_report(const struct pipeline_follower *p, const struct kp_pipeline_request *last)
{
    int64_t unreported = p->read_bytes > last->read_bytes ? p->read_bytes - last->read_bytes : 0;
    return unreported > (last->depth == NEAR_DEPTH ? last->window_bytes / 2 : 0);
}

bool follower_cursor_ask(struct follower_cursor *c, log_offset log_end, uint64_t serial)
{
    if (follower_cursor_is_at(c, log_end))
        return true;
    *c = (struct follower_cursor){log_end, serial};
    return false;
}

// Offsets may have gaps, as in a compacted log, so the batches cannot show that an earlier answer is missing.
// A follower that appended them behind one that it has dropped, or after a truncation, would lack records and
// report them as copied. So an answer counts only if it names this log's end.
bool follower_cursor_take(struct follower_cursor *c, struct kp_span span, log_offset log_end, bool is_error)
{
    bool applies = span.from == log_end;
    c->sent_end = applies && !is_error ? span.to : -1;
    return applies;
}

// ---- the leader ----

void pipeline_leader_take(struct pipeline_leader *p, struct kp_pipeline_request r, mono_us arrived)
{
    r.depth = r.depth < PIPELINE_DEPTH_MAX ? r.depth : PIPELINE_DEPTH_MAX;
    r.interval_us = r.interval_us < INTERVAL_US_MAX ? r.interval_us : INTERVAL_US_MAX;
    r.window_bytes = r.window_bytes < PIPELINE_WINDOW_BYTES_MAX ? r.window_bytes : PIPELINE_WINDOW_BYTES_MAX;
    r.read_bytes = r.read_bytes > 0 && r.read_bytes < INT64_MAX / 2 ? r.read_bytes : 0;
    if (r.depth <= 1 || r.read_bytes > p->sent_bytes) // nothing is on its way
        p->sent_bytes = r.read_bytes;
    p->newest = r;
    p->arrived = arrived;
}

bool pipeline_leader_window_is_full(const struct pipeline_leader *p, bool is_short_of_memory)
{
    int64_t unread = p->sent_bytes - p->newest.read_bytes;
    return pipeline_leader_is_on(p) && unread > 0 && (is_short_of_memory || unread >= p->newest.window_bytes);
}

mono_us pipeline_leader_delay_us(const struct pipeline_leader *p, mono_us now)
{
    mono_us allowed = now + ((mono_us)(BURST - 1) * p->newest.interval_us);
    return pipeline_leader_is_on(p) && p->spread_until > allowed ? p->spread_until - allowed : 0;
}

struct kp_pipeline_response pipeline_leader_answer(struct pipeline_leader *p, size_t bytes, mono_us now)
{
    // An answer that could not wait runs up no debt, or the end of a pipeline would delay the next one.
    if (pipeline_leader_delay_us(p, now) == 0)
        p->spread_until = (p->spread_until > now ? p->spread_until : now) + p->newest.interval_us;
    p->sent_bytes += (int64_t)bytes;
    return (struct kp_pipeline_response){.serial = p->newest.serial,
                                         .sent_at = p->newest.sent_at,
                                         .held_us = now > p->arrived ? now - p->arrived : 0,
                                         .sent_bytes = p->sent_bytes,
                                         .unread_bytes = p->sent_bytes - p->newest.read_bytes};
}

// Records that were sent before a cut may no longer be in the log. If the leader read on behind them, the
// follower's newest batch would fit the leader's log again, and no check for divergence would find the older
// ones. So a cut ends the cursor. The follower then sees an answer for another offset, and starts anew.
void fetch_cursor_seek(struct fetch_cursor *c, const struct partition_state *s, log_offset position)
{
    if (c->offset < position || c->cuts != s->cuts)
        *c = (struct fetch_cursor){.offset = position, .cuts = s->cuts};
}

// The leader may not learn that a follower has given up a connection, and then serves the fetches that wait
// there for many seconds. Each read would put the old position in the place of the one that the follower has
// reported since, and stall the high watermark or shrink the ISR. So a replaced position counts no more.
bool fetch_cursor_report(struct fetch_cursor *c, const struct partition_state *s, broker_id id,
                         log_offset position)
{
    bool is_repeated = c->has_reported;
    c->has_reported = true;
    for (const struct replica_progress *o = s->others; is_repeated && o < s->others + s->others_count; o++)
        if (o->id == id)
            return o->log_end == position || o->log_end < 0;
    return true;
}
