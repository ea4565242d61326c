// SPDX-License-Identifier: Apache-2.0
// The controller half of a node: the quorum, the active controller's queue, and what the log's observers see.
//
// Happy path of an operation: a handler submits it; at the end of the turn the queue is worked off in order,
// each operation decided against the latest image (uncommitted changes included), its records replayed on it
// and added to the batch; the batch is proposed; when it is committed every operation that was decided on it
// is answered. Failures:
//  - not active: the operation is failed with NOT_CONTROLLER at once; while the barrier or the first records
//    of a new term are under way it waits;
//  - leadership lost: the uncommitted image is dropped and everything pending is failed with NOT_CONTROLLER;
//  - the quorum is busy: the operation stays queued and is decided anew after the next commit;
//  - no disk space: failed with KAFKA_STORAGE_ERROR.
// An operation without records waits for the commit of a batch that was proposed after it was decided (of one
// without records where there is no other): only that shows that this node still led, and that the image was
// the newest. Internal ones and heartbeats wait only for the image that they were decided on. Everything on
// the controller loop.
#ifndef KRAFT_SERVER_CONTROLLER_NODE_H
#define KRAFT_SERVER_CONTROLLER_NODE_H

#include "core/base/list.h"
#include "core/base/logline.h"
#include "core/controller/controller.h"
#include "core/protocol/gen/errors.h"
#include "core/security/authorize.h"
#include "core/server/request/request.h"
#include "raft/quorum.h"

struct controller_op;
struct reach;
struct server_config;

// What an operation is; constant. One per API (in the API's file) and per internal job.
struct controller_op_type {
    const char *name; // for log lines
    // Decides: fills op->out and adds records. May be called again when the batch could not be proposed.
    void (*decide)(struct controller_op *op, struct controller *c, struct record_list *records);
    // Fills op->out with the error. Nothing was done, but with NOT_CONTROLLER what was proposed may still be
    // committed. NULL for an internal operation, which has no answer.
    void (*fail)(struct controller_op *op, enum kafka_error error);
    void (*reply)(struct controller_op *op); // answers with op->out; the operation is gone afterwards
    bool unconfirmed; // without records it is answered without asking whether this node still leads
};

struct controller_op {
    struct list_node link;                 // queue, batch or nothing
    const struct controller_op_type *type; // what it is
    struct controller_node *node;          // whose
    struct request *rq;                    // request; NULL for an internal one
    struct arena *arena;                   // memory of in, out and records: the request's or its own
    const void *in;                        // decoded request
    int64_t mutations;                     // charged to its quota when it was last decided
    void *out;                             // response to be filled
    bool committed;                        // set before `reply`: it was carried out (not failed)
    struct audit_line *audit;              // what its records change
    uint32_t audit_count;                  // lines
    mono_us submitted;                     // when it was queued; 0 unknown
};

// One who fetches the metadata log without a vote (DescribeQuorum).
struct controller_observer {
    node_id id;                // replica id of its Fetch
    struct uuid directory_id;  // its metadata directory; zero when it does not say
    log_offset log_end_offset; // its fetch offset
    time_ms last_fetch_ms;     // wall clock of its last fetch
    time_ms last_caught_up_ms; // wall clock when it last had everything
    char *listener;            // of a controller, as NAME://HOST:PORT; NULL for a broker
    bool was_voter;            // its own log names it as one
    mono_us listener_told;     // when it last said so
};
#define CONTROLLER_LISTENER_BYTES (QUORUM_LISTENER_BYTES + QUORUM_HOST_BYTES + 16) // longest such text
#define CONTROLLER_OBSERVERS_MAX 1024 // remembered ones; the longest silent one makes room

struct controller_node_opts {
    struct node *node;                        // the world
    struct node_loop *loop;                   // controller loop
    struct log_sink *log;                     // may be NULL
    const struct quorum_opts *quorum;         // all but the hooks, which are set here
    const struct controller_opts *controller; // outlives the node
    const struct server_config *config;       // of this node; outlives it
    uint32_t idle_noop_ms;                    // metadata.max.idle.interval.ms; 0 = none
    uint32_t balance_interval_ms; // leader.imbalance.check.interval.seconds; 0 = no automatic balance
    uint32_t unclean_interval_ms; // how often leaderless partitions are looked at for unclean election
    uint32_t quick_fencing_ms;    // for a suspected broker to answer the liveness check; 0 = sessions only
    // A newer committed image. On the controller loop; takes its own reference. May be NULL.
    void (*on_image)(void *data, struct image *image);
    // Another leader is known (never -1). On the controller loop; may be NULL.
    void (*on_leader)(void *data, node_id leader, leader_epoch epoch);
    void (*on_cut_off)(void *data, bool cut_off);     // see quorum_hooks; may be NULL
    void (*on_clone)(void *data, const char *reason); // the same
    void (*on_voters)(void *data);                    // the same
    // quorum_shutdown is done.
    void (*stopped)(void *data);
    void *data;
    struct reach *reach;                    // the node's
    const struct dial_security *to_brokers; // for liveness probes; NULL: plaintext
    struct tls_provider *tls; // the node's certificates; NULL if it has none, or its broker reports them
    struct start_check *start_check;      // NULL in the same cases
    struct budget_share *requests_budget; // of memory; NULL if its broker reports it
};

struct controller_node;
// Reads the directory and starts the quorum; blocks. On the controller loop. Errors: those of quorum_create.
int controller_node_create(const struct controller_node_opts *opts, struct controller_node **out,
                           struct errmsg *msg);
void controller_node_shutdown(struct controller_node *cn); // `stopped` comes when done
void controller_node_destroy(
    struct controller_node *cn); // on the loop, in `stopped` or later: gives everything back but itself
void controller_node_free(struct controller_node *cn); // after the loop has ended

// Queues an operation that lives in rq->arena and is answered by type->reply. Handlers use
// controller_node_handle.
void controller_node_submit(struct controller_node *cn, struct controller_op *op);
void controller_node_sweep_history_soon(struct controller_node *cn);
// Makes the operation of a request whose body is decoded; `out_size` bytes are reserved for the response.
void controller_node_handle(struct request *rq, const struct controller_op_type *type, const void *in,
                            size_t out_size);

// Fills a decider's context on the committed image, for what does not go through the queue.
void controller_node_context(struct controller_node *cn, struct arena *arena, struct controller *out);
struct controller_stats;
void controller_node_count_in(struct controller_node *cn, struct controller_stats *stats);
struct quorum *controller_node_quorum(struct controller_node *cn);
struct image *
controller_node_image(struct controller_node *cn); // newest committed image; borrowed for this turn
// The image to authorize by, borrowed; NULL until this node has caught up with the quorum once.
const struct image *controller_node_acls(struct controller_node *cn);
struct controller_voters controller_node_voters(struct controller_node *cn);
const struct controller_opts *controller_node_opts_of(struct controller_node *cn);
const struct server_config *controller_node_config(struct controller_node *cn);
bool controller_node_is_serving(
    const struct controller_node *cn); // active, and the first records of its term are committed
// A heartbeat came over this request's connection: the broker is not taken for dead while that is open.
void controller_node_watch_broker(struct controller_node *cn, struct request *rq, broker_id id,
                                  broker_epoch epoch);

struct uuid controller_node_directory_id(const struct controller_node *cn); // of the metadata directory

// ---- while this controller is itself an observer ----
// Takes a committed image that did not come from the quorum member, if it is newer.
void controller_node_follow_image(struct controller_node *cn, const struct image *image);
void controller_node_follow_leader(struct controller_node *cn,
                                   node_id leader); // -1: none, or it observes no more
node_id controller_node_followed_leader(const struct controller_node *cn);

// ---- observers of the log -------------------------------------------------------------------------------
void controller_node_observe(struct controller_node *cn, node_id id, struct uuid directory_id,
                             log_offset log_end_offset);
// Notes the listener of an observer. One that has not fetched yet is listed from now on.
void controller_node_observe_controller(struct controller_node *cn, node_id id, struct uuid directory_id,
                                        struct slice listener, bool was_voter);
// A controller that gets no log has asked under this node's own id and directory. One such request may be a
// late one of this process; a series comes from a copy of its disk.
void controller_node_observe_twin(struct controller_node *cn);
bool controller_node_has_twin(const struct controller_node *cn);
const struct controller_observer *controller_node_observers(const struct controller_node *cn,
                                                            unsigned *count);
// A fetch that waits for the high watermark to pass `offset`.
struct controller_waiter {
    struct list_node link;
    struct node_timer timer;
    struct controller_node *node;
    void (*wake)(
        struct controller_waiter *w); // once, in a later turn: the high watermark moved or the time is over
};
void controller_node_wait(struct controller_node *cn, struct controller_waiter *w, uint32_t wait_ms);

#endif
