// SPDX-License-Identifier: Apache-2.0
// A replica fetcher: one connection and one fetch session to one leader. Shared by fetcher*.c and
// replica_fetchers.c.
//
// It lives on a data loop, and writes fetched batches straight from the receive buffer. It has one request in
// flight, or a pipeline of fetches (core/replica_rules/fetch_pipeline.h) if the leader is distant or the
// partitions sync their appends (core/replica_rules/synced_writes.h). Whatever needs the connection or the
// session for itself interrupts the fetches, and waits for their responses.
//
// Only FETCHING and SYNCING partitions are in the session, so one that waits never delays the others:
//
//   FETCHING --error, full, congested or hung disk--> DELAYED --timer--> FETCHING
//   FETCHING --load, create files, truncate, flush--> ON_DISK --done--> FETCHING
//   FETCHING --flush, in a pipeline--> SYNCING --all is synced--> FETCHING
//   SYNCING --the pipeline ends--> ON_DISK                            SYNCING --else--> as from FETCHING
//   FETCHING --new, far behind or moved to tiered storage--> ON_DISK --restarted or failed--> FETCHING
//   FETCHING --throttle used up--> THROTTLED --timer--> FETCHING
//   FETCHING --offset out of range--> ASKING_END --> ASKING_START --> ON_DISK or DELAYED
//   log start from disk --> ASKING_START --> ASKING_UNEXPIRED --> FETCHING, or ON_DISK for a full resync
//   any --epoch is over--> STOPPED --new epoch--> FETCHING            any --other leader--> REMOVED
//   FETCHING --belongs to another kind--> CROSSING --no request names it--> REMOVED, and FETCHING there
//
// Fetchers come in sets on one loop, with one of each kind. Only those that have partitions connect. A set
// runs one lane (fetcher_routes.h), and may give the partitions of its sessions to another while no request
// is in flight.
#ifndef KRAFT_SERVER_FETCHER_H
#define KRAFT_SERVER_FETCHER_H

#include "core/base/hmap.h"
#include "core/replica_rules/divergence.h"
#include "core/replica_rules/fetch_pipeline.h"
#include "core/server/link/partition_key.h"
#include "core/server/link/peer_line.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_follow.h"

enum fetcher_kind {
    FETCHER_PLAIN,    // for the replicas that acknowledgements may wait for
    FETCHER_SYNCED,   // the same with flush.messages=1, whose syncs must not delay the others
    FETCHER_CATCH_UP, // for those outside the ISR and behind the high watermark, in small responses
    FETCHER_BULK,     // for topics that would make the responses of the first two slow
    FETCHER_KINDS
};

enum followed_state {
    FOLLOWED_STOPPED,
    FOLLOWED_FETCHING,
    FOLLOWED_SYNCING, // it goes on appending, but reports only what it has synced
    FOLLOWED_DELAYED,
    FOLLOWED_THROTTLED,
    FOLLOWED_ON_DISK,
    FOLLOWED_ASKING_END,
    FOLLOWED_ASKING_START,
    FOLLOWED_ASKING_UNEXPIRED,
    FOLLOWED_CROSSING,
    FOLLOWED_REMOVED, // kept until the session has forgotten it
    FOLLOWED_STATES
};

// What a partition takes along to another fetcher of the same leader.
struct followed_luggage {
    struct partition *partition; // one reference
    struct follower_position at;
    struct follower_source source;
    log_offset saved_start;
    mono_us tier_resync_after, bulk_until;
    uint8_t failures;
    bool behind, is_stale, accepted, disk_full;
};

struct fetcher;

// What the fetchers of a broker tell each other, from all loops (fetcher_catch_up.c). A lost update is
// harmless.
struct catch_up_signals {
    _Atomic mono_us busy_until[NEEDS]; // a fetcher is copying for that need
    _Atomic mono_us yields_until;      // in-sync partitions have waited; the later, the more often
};

// The records of one response, and for how long their append has held the loop.
struct append_sample {
    uint64_t bytes;
    mono_us took;
};

// Of a FETCHER_CATCH_UP. The first seven describe its last fetch.
struct catch_up {
    enum follower_need need;           // the greatest of its partitions
    int32_t bytes_max;                 // of the response
    int32_t partition_bytes_max;       // of each partition in it
    int64_t expected_bytes;            // that its partitions could give
    bool holds;                        // its partitions have several ranks
    bool is_limited;                   // a partition lacks more than a response may have of it
    bool is_turn_of_held;              // it also asked for some that are not due
    bool was_refused;                  // the last response had none of the records that were expected
    unsigned fetches;                  // so far
    uint64_t bytes_per_ms;             // at which the last full response came; 0 not known
    mono_us measured;                  // when that was
    uint64_t append_bytes_max;         // of a response, for the sake of a slow disk; 0 no limit
    struct append_sample last_append;  // of a response with records
    enum follower_need signalled_need; // what it has last put into `busy_until`
    mono_us signalled_until;           // the same
    mono_us gives_way_until;           // to a greater need, at the longest
    struct node_timer rest;            // no fetch is sent while it runs
};

struct fetcher_owner {
    struct catch_up_signals *signals; // of the broker
    mono_us surplus_since; // it wants to take partitions away, for which a pipeline must end; 0 not
    // A response has been read in `work_us`. If no request is in flight, it may call followed_leave.
    void (*answered)(struct fetcher_owner *owner, struct fetcher *f, mono_us work_us);
};

// A partition of a fetcher.
struct followed {
    struct partition_key key;       // which
    struct fetcher *fetcher;        // whose
    struct partition *partition;    // one reference; NULL when REMOVED
    struct follower_position at;    // what the next fetch says, unless it is SYNCING
    struct epoch_end synced;        // what it says then
    struct follower_cursor cursor;  // which responses apply to it
    struct follower_source source;  // where the log was copied from
    struct list_node link;          // in the fetcher's list for its state
    struct list_node change_link;   // in `changed`
    struct node_timer timer;        // ends DELAYED
    struct disk_task *task;         // while ON_DISK or SYNCING
    struct disk_task *saving;       // saves the log start while fetching goes on; or NULL
    struct list_node throttle_link; // in `throttled`
    log_offset saved_start;         // the log start that a crash would keep, which fetches report
    mono_us tier_resync_after;      // the store has failed: until then, fetch whatever the leader has
    mono_us bulk_until;             // its topic is bulk until then
    log_offset leader_mark;         // the leader's high watermark in its last answer here; 0 none
    int32_t granted_bytes;          // by its throttle, for the next fetch
    bool held;                      // it is fetched without records, since others are in greater need
    bool behind;                    // of the leader's high watermark, or not known
    bool is_stale;                  // its last records took so long that it is behind again
    uint8_t state;                  // enum followed_state
    uint8_t failures;               // in a row, in this epoch; saturates
    bool accepted;                  // the leader has answered without an error in this epoch
    bool asked;                     // the ListOffsets in flight names it, in its current state
    bool disk_full;                 // the next fetch tells the leader that the last records found no room
    bool in_session;                // the leader's session holds it
};

struct fetcher {
    struct broker *broker;                 // whose
    struct broker_loop *home;              // the data loop it runs on
    struct node_loop *loop;                // of `home`
    struct fetcher *set;                   // the array that it is in
    enum fetcher_kind kind;                // its index there
    broker_id leader;                      // whom it fetches from
    struct fetcher_owner *owner;           // of the set
    broker_epoch leader_registration;      // which `host` and `port` come from
    bool stock_leader;                     // it is Apache Kafka
    char *host;                            // of the leader's inter-broker listener; NULL if it has none
    uint16_t port;                         // of that listener
    char client_id[48];                    // for request headers
    struct peer_line line;                 // to the leader
    struct node_timer backoff;             // nothing is dialed or sent while it runs
    unsigned failures;                     // of connections and whole requests, in a row
    struct hmap partitions;                // partition_key -> followed
    size_t count;                          // of those that are not REMOVED
    struct list in_state[FOLLOWED_STATES]; // FETCHING: the least recently served first
    struct list changed;                   // what the next incremental fetch adds, updates or forgets
    struct list throttled;                 // the FETCHING partitions that the throttle applies to
    struct node_timer throttle_timer;      // ends THROTTLED
    size_t copied_bytes;                   // of records that disk tasks hold
    struct list flushes_due;               // disk tasks that begin once the response is written
    struct list awaited;                   // disk tasks that the next fetch waits for
    struct node_timer disk_wait;           // limits that wait
    int32_t session_id;                    // 0 none
    int32_t session_epoch;                 // of the next fetch; 0 asks for a new session
    uint64_t serial;                       // of the last fetch
    struct {
        unsigned count;                  // of requests in flight
        struct kp_pipeline_request plan; // in the last fetch; with a depth above 1 they are a pipeline
        bool outdated;                   // the leader should hear something that the last one did not say
        bool interrupted;                // the leader was asked to answer them now
        bool begins_session;             // it is a full fetch
        int16_t api, version;            // of the requests
        int32_t correlation;             // of the oldest; the others follow it
        mono_us sent;                    // the last one
        mono_us since;                   // the oldest was sent, or the last response came
        int32_t wait_ms;                 // Fetch: for which the leader may wait for records
        enum followed_state asking;      // ListOffsets: the state of the partitions it names
    } pending;
    struct {
        mono_us took;    // since its request. In a pipeline: since the leader could have sent it
        mono_us wait_us; // of that, how long the leader may have waited for records
        size_t record_bytes;
        bool is_filler; // it has no records and came behind others, so its time says nothing of its own
    } response;         // the one that is being read
    struct pipeline_follower pipeline;
    mono_us round_trip;         // the shortest on this connection; 0 none yet
    bool was_redialed;          // by fetcher_redial_overdue, since the last response
    bool was_slow;              // the last response was large and late
    bool probes;                // the next fetch waits little, to show whether a catch-up delays it
    struct catch_up catch_up;   // if that is its kind
    int32_t idle_wait_ms;       // for a fetch that follows an empty response
    bool was_empty;             // the last response listed no partition
    mono_us clock_due;          // when a fetch next carries this node's wall clock
    struct arena arena;         // of the request being built or the response being read
    struct log_limit log_limit; // of warnings
};

// fetcher.c: the connection. The first six functions take or return the first fetcher and act on the set.
struct fetcher *fetcher_create(struct broker_loop *home, broker_id leader, unsigned lane,
                               struct fetcher_owner *owner);
void fetcher_destroy(struct fetcher *f);
void fetcher_locate(struct fetcher *f,
                    const struct image *image); // takes the leader's address from the image
bool fetcher_set_is_empty(const struct fetcher *f);
void fetcher_advance_set(struct fetcher *f);
void fetcher_redial_overdue(struct fetcher *set); // the leader has just become reachable
void fetcher_advance(struct fetcher *f);          // dials or sends what is due; call it after any change
void fetcher__send(struct fetcher *f, int16_t api, int16_t version, struct rope *body);
void fetcher__back_off(struct fetcher *f, const char *reason);
bool fetcher__may_log(struct fetcher *f);
mono_us fetcher__round_trip_of_set(const struct fetcher *f); // its own may be that of a large response

// fetcher_partition.c: the states of a partition
void fetcher_follow(struct fetcher *f, struct partition *p, leader_epoch epoch); // adds or updates
void fetcher_unfollow(struct fetcher *f, const struct partition_key *key);
struct fetcher *fetcher_of_set(struct fetcher *f, const struct partition_key *key); // its holder, or else `f`
// Unfollows a FETCHING, SYNCING or CROSSING partition. The fetcher has no request in flight, which could
// still report an older position to the leader.
struct followed_luggage followed_leave(struct followed *e);
void fetcher_take_over(struct fetcher *f, const struct followed_luggage *luggage); // with its reference
void fetcher__find_misplaced(struct fetcher *f); // makes FETCHING partitions of another kind CROSSING
void fetcher__cross(struct fetcher *f); // hands the CROSSING partitions to the fetchers of their kinds
struct followed *fetcher__find(struct fetcher *f, struct uuid topic_id, partition_id index); // NULL: none
void followed__act(struct followed *e, const struct follower_action *a, struct errmsg *why);
void followed__resume(struct followed *e);       // fetches from where the log ends now
void followed__synced(struct followed *e);       // a flush while SYNCING has made more of the log durable
void fetcher__end_syncing(struct fetcher *f);    // no pipeline is in flight
void fetcher__mark_behind(struct fetcher *f);    // after a timeout
void fetcher__mark_stale(struct fetcher *f);     // after a response of a jammed connection
void followed__report_start(struct followed *e); // has the next fetch name its saved log start
void followed__retry(struct followed *e, const char *reason);
void fetcher__apply_throttle(struct fetcher *f);       // before each fetch
int32_t followed__bytes_max(const struct followed *e); // in the next fetch, unless it is held
void followed__hold(struct followed *e, bool held);    // from the next fetch on
void followed__free(struct followed *e);

// fetcher_disk.c: work that waits for the disk. These tasks end with followed__resume or followed__retry.
bool followed__can_copy(const struct followed *e, const struct follower_action *a); // for start_blocking
void followed__start_blocking(struct followed *e, const struct follower_action *a);
void followed__want_flush(
    struct followed *e); // of all that the log has; again after each append while SYNCING
void fetcher__start_flushes(struct fetcher *f); // together, so that one group sync takes them all
void fetcher__stop_awaiting(struct fetcher *f); // any of the present tasks
void followed__start_tier_resync(struct followed *e);
void followed__abandon_task(struct followed *e);
// Saves the log start in the background, unless that is under way, and then has it reported.
void followed__save_start(struct followed *e);
void followed__abandon_saving(struct followed *e);

// fetcher_hung.c. Whether the partition must neither fetch nor write now.
bool followed__avoids_hung_dir(const struct followed *e);

// fetcher_bulk.c. Before a response's partitions are read. True: others may have changed their kind too.
struct kp_fetch_response;
bool fetcher__review_bulk(struct fetcher *f, const struct kp_fetch_response *r);

// fetcher_catch_up.c
void fetcher__plan_catch_up(struct fetcher *f);            // before the fetches of that kind
int32_t fetcher__catch_up_window(const struct fetcher *f); // by that plan; -1: one fetch at a time
void fetcher__review_catch_up(struct fetcher *f, size_t record_bytes); // before any response's partitions
void fetcher__review_appends(struct fetcher *f, size_t record_bytes, mono_us took); // and after them
bool fetcher__is_overdue(const struct fetcher *f);                                  // its next response
bool fetcher__response_is_stale(const struct fetcher *f); // the one that is being read
bool fetcher__is_jammed(const struct fetcher *f);         // by the same response
void followed__note_need(struct followed *e);             // ends a rest if it has a greater one

// fetcher_session.c and fetcher_offsets.c: the two requests. The readers return 0 or ERR_MALFORMED.
void fetcher__send_fetch(struct fetcher *f, struct kp_pipeline_request pipeline);
int fetcher__read_fetch(struct fetcher *f, struct kp_reader *body);
void fetcher__send_list_offsets(struct fetcher *f);
int fetcher__read_list_offsets(struct fetcher *f, struct kp_reader *body);

static inline bool fetcher__has(const struct fetcher *f, enum followed_state state)
{
    return !list_is_empty(&f->in_state[state]);
}

static inline bool fetcher__is_pipelined(const struct fetcher *f)
{
    return f->pending.count > 0 && f->pending.plan.depth > 1;
}

static inline bool fetcher__has_fetched(const struct fetcher *f)
{
    return fetcher__has(f, FOLLOWED_FETCHING) || fetcher__has(f, FOLLOWED_SYNCING);
}

static inline bool followed__is_fetched(const struct followed *e)
{
    return e->state == FOLLOWED_FETCHING || e->state == FOLLOWED_SYNCING;
}

#endif
