// SPDX-License-Identifier: Apache-2.0
// The failure detector's verdict on one peer.
#include "core/replica_rules/liveness.h"

#define RECONNECT_PERIODS 3           // for a peer to replace a closed connection and log in
#define RECONNECT_ROUND_TRIPS 8       // of TCP, TLS, SASL and ApiVersions
#define ROUND_TRIP_PERIODS_MAX 4      // a peer whose replies take longer is not judged
#define DETOUR_US_MAX 90000           // a round trip that has grown by more is a fault
#define ROUND_TRIP_WINDOW_US 10000000 // a slow reply is remembered for one to two of these
#define AWAIT_PERIODS 40              // a follower that fetches no more has probably lost its last partition
#define FIRST_CONTACT_PERIODS 8       // for a peer to learn of the observer and connect
#define REPLY_PERIODS 4               // between the probes of a closely watched peer that is never quiet

void liveness_init(struct liveness *l, uint32_t period_ms)
{
    *l = (struct liveness){.period = (int64_t)period_ms * 1000};
}

void liveness_ignore_reply(struct liveness *l)
{
    l->overdue = l->asked != 0;
}

void liveness_forget(struct liveness *l)
{
    l->state = PEER_UNKNOWN;
    l->trusted = false;
    l->one_way_in = 0;
    liveness_ignore_reply(l);
}

// The threads that report events read the clock at different moments, so `now` may be slightly behind.
static int64_t elapsed(mono_us since, mono_us now)
{
    return now > since ? (int64_t)(now - since) : 0;
}

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

// How long a reply may take. The quarter period that is left is for noticing that a probe is due.
static int64_t patience(const struct liveness *l)
{
    int64_t round_trip = l->round_trip[0] > l->round_trip[1] ? l->round_trip[0] : l->round_trip[1];
    if (!l->connected && !l->refused)
        return RECONNECT_PERIODS * l->period + RECONNECT_ROUND_TRIPS * round_trip;
    return l->period * 3 / 4 + 2 * round_trip;
}

static void note_life(struct liveness *l, mono_us now)
{
    if (now > l->heard)
        l->heard = now;
    l->quiet = 0;
    l->refused = false;
}

// The peer sends this on a tick of the loop that also replies to probes and replaces connections. So it says
// little for a peer that owes either: that loop runs, and still nothing has come.
void liveness_heard(struct liveness *l, mono_us now)
{
    note_life(l, now);
    if (l->asked && l->connected)
        l->quiet = l->period / 4;
    if (l->state == PEER_ONE_WAY || l->one_way_in > 0)
        return;
    if (l->trusted && !l->overdue) {
        int64_t left = patience(l) - l->unanswered;
        if (!l->connected)
            l->one_way_in = left > l->period ? left : l->period;
        return;
    }
    l->one_way_in = l->trusted ? l->period : FIRST_CONTACT_PERIODS * l->period;
    l->trusted = false;
    if (l->state != PEER_SILENT)
        l->state = PEER_UNKNOWN;
    if (!l->connected && !l->asked)
        liveness_probed(l, now);
}

// One of the peer's own connections works. If it still owes its reply, the fault is in the probe connection.
static void note_reached(struct liveness *l, mono_us now)
{
    note_life(l, now);
    l->reached = l->heard;
    l->one_way_in = 0;
    if (peer_is_missed(l->state) || l->overdue)
        liveness_forget(l);
}

void liveness_fetched(struct liveness *l, mono_us now)
{
    l->awaited_until = 0;
    note_reached(l, now);
}

void liveness_await_fetch(struct liveness *l, mono_us now)
{
    l->awaited_until = now + (mono_us)(AWAIT_PERIODS * l->period);
}

// Queues and pauses make round trips vary, and a longer route does not.
static void measure_distance(struct liveness *l, int64_t taken)
{
    int64_t shortest = taken, longest = taken;
    for (int i = LIVENESS_STEADY_TRIPS - 1; i > 0; i--) {
        l->latest[i] = l->latest[i - 1];
        shortest = least(shortest, l->latest[i]);
        longest = l->latest[i] > longest ? l->latest[i] : longest;
    }
    l->latest[0] = taken;
    l->nearest = l->nearest > 0 ? least(l->nearest, taken) : taken;
    if (longest - shortest <= shortest / 4 && shortest < l->nearest + DETOUR_US_MAX)
        l->distance = shortest;
    else if (l->distance == 0 || taken < l->distance)
        l->distance = taken;
}

static void measure_round_trip(struct liveness *l, mono_us now)
{
    if (elapsed(l->window, now) >= ROUND_TRIP_WINDOW_US) {
        l->round_trip[1] = l->round_trip[0];
        l->round_trip[0] = 0;
        l->window = now;
    }
    int64_t taken = l->unanswered + least(elapsed(l->listened, now), l->period / 2);
    measure_distance(l, taken + 1);
    if (taken > l->round_trip[0])
        l->round_trip[0] = taken;
}

// A reply that ends a silence measures the outage, not the network. The next one, which is asked for at once
// and cannot be late, shows which of the two it was.
void liveness_replied(struct liveness *l, mono_us now)
{
    bool late = l->overdue || l->unanswered > ROUND_TRIP_PERIODS_MAX * l->period;
    note_reached(l, now);
    if (l->asked && l->connected && !late) {
        measure_round_trip(l, now);
        l->trusted = true;
        l->state = PEER_ALIVE;
    }
    l->connected = true;
    l->replied = now;
    l->asked = 0;
    l->overdue = false;
}

void liveness_probed(struct liveness *l, mono_us now)
{
    l->asked = l->listened = now;
    l->unanswered = l->quiet = 0;
}

void liveness_disconnected(struct liveness *l, mono_us now)
{
    l->connected = false;
    if (!l->asked)
        liveness_probed(l, now);
}

void liveness_refused(struct liveness *l)
{
    l->refused = true;
}

static bool is_unsuspected(const struct liveness *l)
{
    if (!l->replied)
        return l->state != PEER_ONE_WAY && l->one_way_in == 0;
    return l->state == PEER_ALIVE && l->connected && !l->overdue;
}

int64_t liveness_suspicion_us(struct liveness *l, bool observer_unsure, mono_us now)
{
    if (!observer_unsure && is_unsuspected(l)) {
        l->is_suspected = false;
        return -1;
    }
    if (!l->is_suspected)
        l->suspected_at = now - (mono_us)(l->asked ? l->unanswered : 0);
    l->is_suspected = true;
    return elapsed(l->suspected_at, now);
}

bool liveness_probe_is_due(const struct liveness *l, mono_us now, bool watched_closely)
{
    if (!l->connected || l->asked)
        return false;
    int64_t quiet = elapsed(l->heard, now);
    return !l->trusted || (now < l->awaited_until && elapsed(l->reached, now) >= l->period / 10) ||
           (watched_closely &&
            (quiet >= l->period || elapsed(l->replied, now) >= REPLY_PERIODS * l->period)) ||
           elapsed(l->replied, now) >= LIVENESS_KEEPALIVE_MS * 1000LL;
}

void liveness_listen(struct liveness *l, mono_us now)
{
    if (!l->asked)
        return;
    int64_t gap = elapsed(l->listened, now);
    l->listened = now;
    if (gap > l->period / 2) { // the observer was paused, and listens for a whole period before it judges
        l->quiet = -l->period / 4;
        if (l->state == PEER_SILENT || l->state == PEER_DEAD)
            l->state = PEER_UNKNOWN;
        return;
    }
    if (l->one_way_in > 0 && l->one_way_in <= gap)
        l->state = PEER_ONE_WAY;
    l->one_way_in -= least(l->one_way_in, gap);
    l->unanswered += gap;
    l->quiet += least(gap, elapsed(l->heard, now));
    l->overdue |= l->trusted && l->unanswered >= patience(l);
    if (l->trusted && l->quiet >= patience(l))
        l->state = l->refused ? PEER_DEAD : PEER_SILENT;
}
