// SPDX-License-Identifier: Apache-2.0
// Tells which of the other brokers are alive, silent, dead or unable to reach this one.
// core/replica_rules/liveness.h has the rules.
//
// Requests arrive on data loops, which load can stall, so a broker does not probe by sending one. Instead
// each broker parks an AwaitProbe request at every peer, from its broker loop (probe_line.h). The peer probes
// by answering it, and the next request is the reply. The only data loop on that path is the observer's own,
// and it knows when it was not listening.
//
// Fetches count as signs of life. A probe leaves when a follower's next fetch is overdue, and when one of the
// three brokers with the next ids has been quiet for a period. So every broker has close observers, and the
// idle cost hardly grows with the cluster. Kafka's brokers stay PEER_UNKNOWN.
#ifndef KRAFT_SERVER_FAILURE_DETECTOR_H
#define KRAFT_SERVER_FAILURE_DETECTOR_H

#include "core/base/node.h"
#include "core/metadata/image.h"
#include "core/replica_rules/isr_removal.h"
#include "core/replica_rules/liveness.h"

struct failure_detector;
struct request;

struct peer_view {
    enum peer_state state; // PEER_UNKNOWN while it or this broker is fenced
    mono_us heard;         // its last sign of life; 0 never
    int64_t distance;      // the steady round trip in microseconds; 0 not known
    int64_t nearest;       // the shortest one
    // For how long the partitions that it leads have kept their starts and ends, as far as its last probe
    // tells, which is a few seconds old; 0: not known.
    int64_t still_ms;
};

struct failure_detector_opts {
    struct node_loop *loop;        // the broker loop
    struct node_loop *accept_loop; // the data loop that accepts connections
    struct log_sink *log;          // may be NULL
    broker_id self;                // not watched
    struct slice cluster_id;       // must outlive the detector
    uint32_t period_ms;            // kraft.failover.silence.ms, not 0
    uint32_t session_ms;           // broker.session.timeout.ms: for how long a suspicion holds up acks=1
    const struct dial_security *security; // of the inter-broker listener
    // On `loop`: the peer's state has changed, or its wait before it rejoins the ISRs is over.
    void (*changed)(void *data, broker_id id, enum peer_state state);
    void (*returned)(void *data, broker_id id); // on `loop`: a peer that was missed answers probes again
    // On `loop`: the connection to the peer is up, or has broken.
    void (*connected)(void *data, broker_id id, bool up);
    void *data;                // their first argument
    atomic_bool *bounds_moved; // broker_env's, which the detector clears
};

bool failure_detector_watches(const struct image_broker *b); // by its release

// On the broker loop.
struct failure_detector *failure_detector_start(const struct failure_detector_opts *opts);
void failure_detector_update(struct failure_detector *d, const struct image *image);
void failure_detector_stop(struct failure_detector *d);
void failure_detector_free(struct failure_detector *d); // after the loops have ended; NULL is allowed

// Any thread; `d` may be NULL. The detector's lock is taken last.
struct peer_view failure_detector_peer(struct failure_detector *d, broker_id id);
static inline bool failure_detector_misses(struct failure_detector *d, broker_id id)
{
    return peer_is_missed(failure_detector_peer(d, id).state);
}
struct follower_standing failure_detector_standing(struct failure_detector *d, broker_id id);
void failure_detector_fetched(struct failure_detector *d, broker_id id, mono_us now);     // a follower did
void failure_detector_await_fetch(struct failure_detector *d, broker_id id, mono_us now); // it was answered
void failure_detector_removed(struct failure_detector *d, broker_id id); // from an ISR, for its silence

// Keeps an AwaitProbe request until the broker is to be probed. Returns an enum kafka_error, and then the
// request is still the caller's. On the request's loop.
int16_t failure_detector_park(struct failure_detector *d, struct request *rq, broker_id id,
                              broker_epoch epoch);

#endif
