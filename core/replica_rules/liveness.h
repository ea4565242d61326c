// SPDX-License-Identifier: Apache-2.0
// Decides whether one peer broker is alive, silent or dead, from its signs of life and its replies to probes.
//
//   UNKNOWN --a probe's round trip is measured--> ALIVE
//   ALIVE   --a probe stays unanswered, and nothing else is heard--> SILENT, or DEAD if dials are refused
//   SILENT, DEAD, ONE_WAY --it fetches or replies--> UNKNOWN
//   SILENT, DEAD --a pause of the observer--> UNKNOWN
//   any     --it is heard on the observer's connection, but its own ones bring nothing--> ONE_WAY
//
// Only time in which the observer was listening counts against a peer, and the patience grows with the recent
// round trips. A peer without a failure detector stays UNKNOWN. Pure; `period` is kraft.failover.silence.ms.
#ifndef KRAFT_REPLICA_LIVENESS_H
#define KRAFT_REPLICA_LIVENESS_H

#include "core/base/types.h"

#define LIVENESS_KEEPALIVE_MS 5000 // longest time between two probes of a connection
#define LIVENESS_STEADY_TRIPS 3

enum peer_state {
    PEER_UNKNOWN, // no verdict, so the ordinary timeouts apply
    PEER_ALIVE,   // answers probes
    PEER_SILENT,  // shows no sign of life
    PEER_DEAD,    // the same, and its address refuses connections
    PEER_ONE_WAY, // lives, but cannot reach the observer's listener
};

struct liveness {
    enum peer_state state; // the verdict
    int64_t period;        // in microseconds
    mono_us heard;         // last sign of life; 0 never
    mono_us reached;       // the last one on a connection of its own
    mono_us replied;       // last message on the probe connection
    mono_us awaited_until; // until then its next fetch is due
    mono_us asked;         // when the unanswered probe left or the connection closed; 0: nothing is owed
    mono_us listened;      // last liveness_listen since `asked`
    int64_t unanswered;    // listening time since `asked`
    int64_t quiet;         // the part of it since the last sign of life or pause
    int64_t one_way_in;    // listening time left until PEER_ONE_WAY; 0: no such suspicion
    int64_t round_trip[2]; // the longest of this window and of the one before
    int64_t latest[LIVENESS_STEADY_TRIPS]; // round trips, the newest first
    int64_t distance;     // the last round trip that was steady, or a shorter one since; 0 none yet
    int64_t nearest;      // the shortest round trip of all; 0 none yet
    mono_us window;       // when this window began
    mono_us suspected_at; // since when, if `is_suspected`
    bool is_suspected;    // see liveness_suspicion_us
    bool overdue;         // the reply that is owed is late
    bool trusted;         // the probe connection has worked, so a missing reply means something
    bool connected;       // there is a probe connection
    bool refused;         // its address has refused a connection since the last sign of life
};

static inline bool peer_is_missed(enum peer_state state)
{
    return state == PEER_SILENT || state == PEER_DEAD || state == PEER_ONE_WAY;
}

void liveness_init(struct liveness *l, uint32_t period_ms);
void liveness_ignore_reply(struct liveness *l); // the one that is owed, which would measure an outage
void liveness_forget(struct liveness *l);       // back to UNKNOWN, until the next round trip

void liveness_heard(struct liveness *l, mono_us now);        // on the observer's own connection to it
void liveness_fetched(struct liveness *l, mono_us now);      // the fetch that was due has come
void liveness_await_fetch(struct liveness *l, mono_us now);  // a fetch was answered, so the next one is due
void liveness_replied(struct liveness *l, mono_us now);      // it has replied to a probe, or has connected
void liveness_disconnected(struct liveness *l, mono_us now); // the probe connection has closed
void liveness_refused(struct liveness *l);                   // a dial to it was refused

// For how long something has suggested that the link to the peer has failed; -1 if nothing does, or the peer
// has no failure detector. `observer_unsure`: the verdicts may be out of date, which counts as a suspicion
// too. A suspicion begins with the probe that stays unanswered, and a pause of the observer before the first
// call does not count. Call it several times a period.
int64_t liveness_suspicion_us(struct liveness *l, bool observer_unsure, mono_us now);
// Whether a probe should leave now. A peer that is `watched_closely` is probed after one quiet period.
bool liveness_probe_is_due(const struct liveness *l, mono_us now, bool watched_closely);
void liveness_probed(struct liveness *l, mono_us now);
// The observer has just read what the peer may have sent. Call it several times a period while `asked` is
// set.
void liveness_listen(struct liveness *l, mono_us now);

#endif
