// SPDX-License-Identifier: Apache-2.0
// The clients from inside: what all kinds share.
//
// A client's state is libc's memory, not its node's: clients are never crashed, and sim_load_free gives all
// of it back. Random draws come from a stream of the client's own, so that a client that is left out changes
// nothing for the others.
#ifndef KRAFT_SIM_LOAD_PRIV_H
#define KRAFT_SIM_LOAD_PRIV_H

#include "core/base/assert.h"
#include "core/protocol/gen/apis.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/load/library.h"
#include "tests/sim/load/load.h"
#include "tests/sim/load/topics.h"
#include "tests/sim/load/wire.h"

struct client;

// What a kind of client does. All on the client's loop but `make` and `drop`.
struct client_type {
    const char *name;                     // for people
    void *(*make)(struct client *c);      // its state
    void (*start)(struct client *c);      // begins; may be NULL
    uint64_t (*tick)(struct client *c);   // acts; answers ms until the next one
    void (*metadata)(struct client *c);   // new metadata is there; may be NULL
    bool (*idle)(const struct client *c); // after stop: nothing under way; NULL: always
    void (*drop)(struct client *c);       // gives the state back
};

struct client {
    struct sim_load *load;          // whose
    const struct client_type *type; // what it does
    int number;                     // of the plan's clients; the operator is one more; -1: the last reader
    struct plan_client plan;        // how
    struct world_host *host;        // machine
    struct node_loop *loop;         // its loop
    uint64_t rng;                   // its random stream
    struct wire wire;               // connections
    struct topics topics;           // what it knows
    struct library_trouble trouble; // if its plan names a library
    struct node_timer timer;        // next tick
    bool started;                   // it runs
    bool stopped;                   // no new work
    void *state;                    // of its kind
};

#define LOAD_SHARED_IDS_MAX 256

struct sim_load {
    struct sim *sim;                          // the run
    struct client *clients[PLAN_CLIENTS_MAX]; // the plan's
    unsigned count;                           // of them
    struct client *operator_client;           // carries out the plan's events
    struct client *reader;                    // of the end; NULL before
    uint64_t operations;                      // numbers given to admin operations
    int64_t commits;                          // offsets committed by group members
    uint32_t transactions;                    // begun so far

    int64_t
        shared_ids[LOAD_SHARED_IDS_MAX]; // the first that its producers got, which another site may give too
    unsigned shared_ids_count;           // of them
    char waiting[300];                   // answer of sim_load_waiting_for
};

extern const struct client_type producer_type, consumer_type, operator_type, ghost_type, member_type,
    reader_type, txn_producer_type, txn_consumer_type, share_dispatcher_type, share_worker_type,
    copy_user_type, undo_user_type, trim_user_type, offsets_user_type, neighbours_type;

// The client is still at it. The effort begins anew after a pause. `topic` may be NULL.
void client_tries(struct client *c, struct effort *e, const char *what, const char *topic, int32_t partition);

uint64_t client_random(struct client *c);
uint64_t client_between(struct client *c, uint64_t min, uint64_t max); // inclusive
bool client_chance(struct client *c, uint32_t percent);
uint64_t client_now_ms(const struct client *c);         // of the world
uint64_t client_pause(struct client *c);                // drawn around plan.pace_ms
void client_note(struct client *c, struct sim_note *n); // fills in the client and sends it
// Notes an error, if it is one, of the answer that is being handled.
void client_note_partition_error(struct client *c, int error, struct uuid topic_id, int32_t partition);
void client_note_error(struct client *c, int error);
// Runs `fn` on the client's loop; from outside of the world's events.
void client_run(struct client *c, void (*fn)(void *data), void *data);
bool client_rests(const struct client *c); // a writer of a mirror plan begins nothing new for now

// ---- what kinds tell each other ----
// Producer: a batch that is surely in a flushed log under an older epoch of a producer id; for ghosts.
struct old_producer {
    struct uuid topic_id;
    int32_t partition;
    int64_t producer_id;
    int16_t epoch;        // over
    leader_epoch over_in; // earlier leaders may not know that, and rightly answer a duplicate of it
};
bool producer_old_epoch(const struct client *c, uint64_t draw, struct old_producer *out);
// Operator: carries out an event of the plan. From outside of the world's events.
bool operator_removes_voter(const struct client *c);
void admin_describe_quorum(struct client *c);      // asks who the voters are; on its loop
void admin_describe_controllers(struct client *c); // asks one of them where all are; on its loop
void operator_event(struct client *c, const struct plan_event *e);
// Reader: what is to be read is taken from the active controller's image at its start.
bool reader_is_done(const struct client *c);
void reader_waiting_for(const struct client *c, char *out, size_t size);

#endif
