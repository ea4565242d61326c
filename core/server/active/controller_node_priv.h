// SPDX-License-Identifier: Apache-2.0
// The controller half's state; private to controller_node*.c.
#ifndef KRAFT_SERVER_CONTROLLER_NODE_PRIV_H
#define KRAFT_SERVER_CONTROLLER_NODE_PRIV_H

#include "core/health/critical_count.h"
#include "core/server/active/controller_node.h"
#include "core/server/active/controller_stats.h"
#include "core/server/active/other_quorums.h"
#include "core/server/active/standby_reports.h"

#define CONTROLLER_BATCH_BYTES (1024 * 1024) // a batch is proposed when it has this much: one Raft message
#define CONTROLLER_OUTSTANDING_BYTES (1024 * 1024) // above this much in flight the queue waits
#define CONTROLLER_TURN_RECORDS 4000 // no further operation is decided in a turn, so that Raft is served
#define CONTROLLER_YIELD_MS 1    // between the parts of a long walk, in which the loop serves its connections
#define CONTROLLER_TICK_MS 250   // sessions are looked at this often: a fraction of the shortest timeout
#define CONTROLLER_PAUSE_MS 1000 // a longer gap between ticks is a pause of the controller itself
#define CONTROLLER_JOBS 18       // rows of the table in controller_jobs.c
#define CONTROLLER_OBSERVER_FORGET_MS                                                                        \
    300000                             // an observer that has not fetched for so long is no longer listed
#define CONTROLLER_TWIN_CALLS 3        // they come once a second
#define CONTROLLER_TWIN_GAP_US 3000000 // a longer one ends the series

enum controller_state {
    CONTROLLER_FOLLOWING,  // not active: operations are refused
    CONTROLLER_ACTIVATING, // the first records of this term are not committed yet: operations wait
    CONTROLLER_SERVING,    // active
};

// Operations whose records were proposed together, and those that only looked at the image behind them.
struct controller_batch {
    struct list_node link;        // node->batches, in order of proposing
    struct controller_node *node; // whose
    struct image *before;         // image that it was built on
    struct list ops;              // answered when it is committed
    bool confirms;                // has no records: shows that this node still leads
    struct arena arena;           // bytes of the values, until they are proposed
    struct slice *values;         // framed records
    uint32_t count, cap;          // records, room
    size_t bytes;                 // about what it takes
    log_offset base_offset;       // of the first record
    mono_us created;              // for the metrics
};

struct job_timer {
    struct node_timer timer;
    struct controller_node *node;
};

struct voter_watch {
    mono_us due;     // the next look
    uint32_t silent; // at the last one; a bit for each member of the quorum
};

struct controller_node {
    struct controller_node_opts opts;    // as given
    struct quorum *quorum;               // the log and its voters
    struct uuid directory_id;            // of the metadata directory
    node_id followed_leader;             // while this controller observes; else -1
    enum controller_state state;         // see above
    bool caught_up;                      // `committed` has been up to date at least once
    bool activate_again;                 // its first records found no room: the tick tries again
    struct log_limit refused_limit;      // of the line that tells of refused proposals
    struct image *committed;             // newest committed image; one reference
    struct image *latest;                // with what is in flight; NULL while following
    struct controller_sessions sessions; // heartbeats
    struct list queue;                   // operations to be decided
    struct list batches;                 // in flight
    struct list asking;                  // decided without records: answered when leadership is confirmed
    bool confirming;                     // a batch without records is in flight to confirm it
    size_t outstanding_bytes;            // of them
    mono_us last_proposal;               // for the idle no-op
    struct node_hook turn_end;           // works the queue off
    struct node_timer tick;              // runs most of the periodic jobs
    struct job_timer job_timers[CONTROLLER_JOBS]; // of those with a period of their own
    mono_us tokens_swept;                      // when expired delegation tokens were last removed; 0: never
    mono_us history_due;                       // when the history is swept next
    bool mover_queued;                         // a step of the move plan is queued or in flight
    uint32_t mover_cursor;                     // where the next one continues
    struct autopilot_host *autopilot;          // moves that nobody has asked for
    struct list watches;                       // heartbeat connections
    struct connection_watch *connection_watch; // connections to the brokers; NULL once stopping
    struct node_timer gone_timer;              // looks at refused brokers again
    struct liveness_check liveness_check;      // who answers
    uint32_t quick_election_ms;                // for a quiet leader to answer it
    struct list held_calls;                    // their RollCall requests
    struct node_timer penalty_timer;           // reviews the leaders while a broker may have a penalty
    unsigned penalty_ops;                      // hand-overs that are queued or in flight
    int64_t penalty_survey_from;               // see election_penalty_survey
    bool departure_queued;                     // a step of the departures is queued or in flight
    bool demoting;                             // an operation for demotions is queued or in flight
    struct node_timer silence_timer;           // polls the liveness check while a broker is suspected
    unsigned silence_ops;                      // fencings of silent brokers that are queued or in flight
    int64_t silence_from;                      // broker id at which their round goes on; 0: it has ended
    mono_us silence_next;                      // no further round before
    struct node_timer reach_timer;             // reviews who can connect
    mono_us ticked;                            // when `tick` last fired
    struct list waiters;                       // parked fetches
    struct controller_stats *stats;            // NULL: nothing is counted
    log_offset high_watermark;                 // as last told to them
    struct controller_observer observers[CONTROLLER_OBSERVERS_MAX]; // who fetches
    unsigned observers_count;                                       // in use
    struct standby_reports standby_reports;
    struct other_quorums other_quorums;
    struct voter_watch voter_watch;
    struct critical_count critical;
    struct node_pool *health_pool;   // of controller_examine
    struct examination *examination; // the one under way; NULL none
    unsigned twin_calls; // ObserveQuorum requests in a row that came under this node's own identity
    mono_us twin_called; // the last of them
    bool stopping;       // shutdown has begun
};

extern const struct controller_op_type controller_op_activate, controller_op_departure;

void controller_node_process(struct controller_node *cn); // works the queue off; at the end of a turn
// An operation that no request has asked for: `size` zeroed bytes that begin with it. Its `reply` frees it.
struct controller_op *controller_op_new(struct controller_node *cn, const struct controller_op_type *type,
                                        size_t size);
void controller_op_free(struct controller_op *op);
void controller_jobs_start(struct controller_node *cn);
void controller_jobs_stop(struct controller_node *cn);
void controller_node_activate(
    struct controller_node *cn); // queues the first operation of a term, before all others
void controller_node_fence(struct controller_node *cn, broker_id id,
                           broker_epoch epoch);                 // queues the fencing of a gone broker
void controller_node_move_replicas(struct controller_node *cn); // queues a step of the move plan, if any
void controller_node_continue_departures(struct controller_node *cn); // queues their next step, if any
void controller_node_fail_list(struct list *ops, enum kafka_error error);
void controller_node_activated(struct controller_node *cn); // the first records of the term are committed
// Logs the unclean elections among records that lead from `latest` to `after`.
void controller_node_log_elections(struct controller_node *cn, const struct image *after,
                                   const struct record_list *records);
// The same for brokers that are fenced or unfenced.
void controller_node_log_fencings(struct controller_node *cn, const struct image *after,
                                  const struct record_list *records);
// Appends the timeline's records for what has changed in the quorum.
void controller_node_watch_voters(struct controller_node *cn, struct controller *c,
                                  struct record_list *records);
// Describes an operation's records, before they are replayed on `latest`.
void controller_audit_prepare(struct controller_op *op, const struct record_list *records);
// Logs the descriptions of a proposed batch. If it is not `committed`, the next leader may still commit it.
void controller_audit_write(struct list *ops, bool committed);
void controller_node_start_watching(struct controller_node *cn);
void controller_node_stop_watching(struct controller_node *cn);
void controller_node_fence_gone_brokers(struct controller_node *cn);
// Call it when a heartbeat has reported a cause of an election penalty.
void controller_node_check_penalties(struct controller_node *cn);
void controller_node_review_latency(struct controller_node *cn); // at every tick and heartbeat
void controller_node_check_silence(struct controller_node *cn);  // a heartbeat has named a silent broker
void controller_node_drop_watches(struct controller_node *cn);

#endif
