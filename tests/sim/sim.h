// SPDX-License-Identifier: Apache-2.0
// One run of the simulator: what the plan, the cluster, the clients and the checkers share.
//
// Rooms: world (time, memory, network, disks), plan (what is to happen), cluster (nodes under test), load
// (clients), check (checkers), runner (executor, children, shrinker). Everything hangs from one struct sim.
//
// What happens is told in notes: cluster and clients send them (sim_note), checkers take them. A checker
// that finds a fault calls sim_fail, which prints seed, step, checker and reason and ends the process.
#ifndef KRAFT_SIM_SIM_H
#define KRAFT_SIM_SIM_H

#include "core/base/uuid.h"
#include "tests/sim/excuses.h"
#include "tests/sim/plan/plan.h"
#include "tests/sim/world/world.h"

struct sim_cluster;
struct sim_load;
struct sim_checks;
struct sim_copies;
struct sim_mirror;
struct sim_node;
struct sim_share;
struct sim_store;

struct sim {
    const struct plan *plan;
    struct world *world;
    struct sim_cluster *cluster;
    struct sim_load *load;
    struct sim_checks *checks;
    struct sim_store *store;   // NULL unless the plan is tiered
    struct sim_copies *copies; // NULL unless the plan restores a partition; see copies.h
    struct sim_mirror *mirror; // NULL unless the plan has two clusters; see mirror.h
    struct sim *peer;          // the other one
    unsigned site;             // which of them this is
    uint64_t step;             // events of the world so far
    uint64_t clock_set_ms;     // when a wall clock last jumped; 0: never
    mono_us hung_timeout_us;   // when a client last gave up a new connection to a node with a stuck disk
    struct sim_span {
        mono_us from, to;
    } blocked_waits[PLAN_CLIENTS_MAX]; // each client's last long wait at a broker that its slow disk blocks
    uint32_t stateless_shares;         // partitions, as bits, for which health has listed share_state_missing
    int64_t share_backlog;             // the share group's highest lag since the producers have stopped
    bool calm;                         // faults are over: everything must be well soon
    bool quiet;                        // all clients have finished writing
    bool rest;                         // all clients have left
    struct sim_tally tally;            // of site 0, for both
    FILE *trace;                       // one line an event; NULL: the last lines are kept only
    uint64_t counts[PLAN_KINDS_COUNT]; // events that were executed, by kind
    uint64_t skipped[PLAN_KINDS_COUNT]; // that did not fit when their time came
};

// A removal that failed is tried again after ten seconds.
#define SIM_IDLE_MS 14000
#define SIM_STALL_US 2000000      // longer than any client waits between two ticks
#define SIM_GROUP_SESSION_MS 3000 // session and rebalance timeout of group members
#define SIM_GROUP_HEARTBEAT_MS 400
#define SIM_OFFSETS_TOPIC "__consumer_offsets"
#define SIM_TXN_STATE_TOPIC "__transaction_state"
#define SIM_TXN_STATE_PARTITIONS 2
#define SIM_TXN_TIMEOUT_MS 3000
#define SIM_TXN_WRITES_MAX 4 // batches of a transaction

static inline bool sim_topic_is_internal(const char *name)
{
    return name[0] == '_';
}

static inline bool sim_topic_is_restored(const char *name)
{
    return strcmp(name, PLAN_COPY_TOPIC_NAME) == 0;
}

// The ledger does not follow a topic across its undo, so load/undo_user.c and load/trim_user.c judge the
// records of these.
static inline bool sim_topic_is_undone(const char *name)
{
    return strcmp(name, PLAN_UNDO_TOPIC_NAME) == 0 || strcmp(name, PLAN_TRIM_TOPIC_NAME) == 0 ||
           strcmp(name, PLAN_UNTRIMMED_TOPIC_NAME) == 0;
}

// Plain producers and consumers stay away from these, so the ledger has none of their records.
static inline bool sim_topic_is_reserved(const char *name)
{
    return sim_topic_is_internal(name) || strcmp(name, PLAN_TXN_TOPIC_NAME) == 0 ||
           sim_topic_is_restored(name) || sim_topic_is_undone(name);
}

// Whether it has flush.messages=1 by now.
static inline bool sim_topic_syncs(const struct sim *s, const char *name)
{
    return plan_topic_is_flushed(s->plan, name) && world_now(s->world) / 1000 >= s->plan->syncs_from_ms;
}

// Whether it can have had flush.messages=1 at some time.
static inline bool sim_topic_may_sync(const struct sim *s, const char *name)
{
    if (s->plan->syncs || plan_topic_is_flushed(s->plan, name))
        return true;
    // They sync while any topic does, and the topic of the fault `copy` is such a one.
    return (strcmp(name, SIM_TXN_STATE_TOPIC) == 0 || strcmp(name, SIM_OFFSETS_TOPIC) == 0) &&
           (s->plan->flushed_topics > 0 || plan_has_event(s->plan, PLAN_COPY) ||
            (s->plan->mistakes && plan_topic_is_flushed(s->plan, PLAN_UNDO_TOPIC_NAME)));
}

static inline bool sim_topic_is_compacted(const struct sim *s, const char *name)
{
    return sim_topic_is_internal(name) || (s->plan->purge_ms && strcmp(name, PLAN_TXN_TOPIC_NAME) == 0);
}

// What happened, for checkers and trace. Pointers live for the call only.
enum sim_note_kind {
    NOTE_NODE_UP,        // node: server created and started (or create_error in `error`)
    NOTE_NODE_DOWN,      // node; `cause`
    NOTE_DISK_CHANGED,   // node: its disk was wiped, rotted, restored (`cause`): what it held may be gone
    NOTE_WRONG_READ,     // node: a read of the file `text` has returned wrong bytes
    NOTE_PRODUCE_SENT,   // client, topic, partition, first/count of its record numbers
    NOTE_PRODUCE_ANSWER, // the same, `error` (kafka error; -1: unknown outcome), `offset` base when 0
    NOTE_READ,        // client, topic, partition, `bytes` = one batch as fetched, at offset; `high_watermark`
    NOTE_READ_END,    // client, topic, partition: a Fetch says that the log ends at `high_watermark`
    NOTE_READ_ERROR,  // client, topic, partition, error
    NOTE_COMMIT_SENT, // client, partition, group: OffsetCommit of `offset`, which counts all commits from 1
    NOTE_COMMIT_ANSWER,  // the same, `error`; there is none for an unknown outcome
    NOTE_OFFSET_FETCHED, // client, partition, group, error: the coordinator has `offset`
    NOTE_SHARE,          // client, share (share.h)
    NOTE_TXN,            // client, txn
    NOTE_ADMIN_SENT,     // client, admin
    NOTE_ADMIN_ANSWER,   // client, admin, error (-1: unknown outcome)
    NOTE_VOTERS,         // client: DescribeQuorum was answered without an error: `voters`
    NOTE_ADDRESSES,      // client, node: it has answered DescribeCluster: `addresses`
    NOTE_GHOST,   // a request of a dead incarnation or epoch was obeyed or refused: `text`, error, `obeyed`
    NOTE_CALM,    // faults are over
    NOTE_WELL,    // everything is well, and nothing is done any more that changes that
    NOTE_OUTCOME, // client, node: a request of a client has its outcome: `request`; only when all is calm
    NOTE_TOLD,    // client, node: a broker answered what it knows of the cluster: `told`
    NOTE_ASKED,   // client: it sends a request, which is the `answer` of `told`
    NOTE_WRITE_MADE, // client, topic, partition: a steady producer has a new batch
    NOTE_WAITING,    // client, effort: it has tried in vain to do `text`, with topic and partition
    NOTE_REFUSED,    // client, error, refusal: an answer to a correct request had that error
    NOTE_IDLE,       // nobody has asked for anything for SIM_IDLE_MS, and there was no fault
    NOTE_REST,       // node: it serves, and no client is left: what it holds is `held`
    NOTE_LOG,        // node wrote a log line: level in error, `text`
    NOTE_FAULT,      // an event of the plan was executed: `event`
};

enum sim_cause {
    CAUSE_PROCESS,
    CAUSE_MACHINE,
    CAUSE_ORDERLY,
    CAUSE_STOPPED_ITSELF,
    CAUSE_WIPED,
    CAUSE_RESTORED,
    CAUSE_ROTTED
};

enum sim_admin_kind {
    ADMIN_CREATE,
    ADMIN_DELETE,
    ADMIN_PARTITIONS,
    ADMIN_CONFIG,
    ADMIN_RECORDS,
    ADMIN_UNREGISTER,
    ADMIN_VOTER_ADD,
    ADMIN_VOTER_REMOVE,
    ADMIN_ELECT_PREFERRED,
    ADMIN_ELECT_UNCLEAN,
    ADMIN_REASSIGN,
    ADMIN_DRAIN,
    ADMIN_UNDRAIN,
    ADMIN_REBALANCE,
    ADMIN_PLAN_CANCEL,
    ADMIN_LOG_DIR,
    ADMIN_MIRROR,
    ADMIN_AUTOPILOT,
    ADMIN_CONFIRM_LOSSES,
    ADMIN_CONFIRM_RESTORES,
    ADMIN_RETRY_LOG_DIRS,
    ADMIN_DEMOTE,
};
struct sim_admin {
    enum sim_admin_kind kind;
    uint64_t number;         // of this operation in the run
    mono_us asked_us;        // when it was first sent
    char topic[32];          // name, where it is of a topic
    struct uuid topic_id;    // in the answer of a create
    int32_t partitions;      // create, partitions: how many
    uint64_t placed;         // create, partitions: their brokers are told (plan_placed_at); 0: freely
    int32_t placed_from;     // and this is the first of them
    bool flushed;            // create: flush.messages=1
    int32_t partition;       // records
    log_offset offset;       // records: new start; in the answer the low watermark
    int32_t broker;          // unregister, config of a broker; -1
    char key[64], value[64]; // config; value "" with `remove`
    bool remove;             // config: deleted; demotion: ended
    struct uuid dir;         // voters: directory of the metadata that the node is known by
    int8_t action;           // enum autopilot_action, or enum mirror_action of the mirror in `topic`
    bool failback;           // mirror: created with that setting
};
// What an answer to DescribeQuorum says.
struct sim_voter {
    int32_t id;      // node.id
    struct uuid dir; // directory of its metadata; zero in a static quorum
};
struct sim_voters {
    mono_us asked_us;             // when the question left
    int32_t leader;               // node.id
    int32_t epoch;                // of the leader
    const struct sim_voter *list; // in order
    uint32_t count;               // of them
};

// What an answer to DescribeCluster says.
struct sim_address {
    int32_t id;        // node.id
    struct slice host; // name
    int32_t port;      // of its listener
    bool fenced;       // a broker
};
struct sim_addresses {
    mono_us asked_us;               // when the question left
    bool controllers;               // else brokers
    int32_t active;                 // controllers: node.id of the active one; -1: unknown
    const struct sim_address *list; // in order
    int32_t count;                  // of them
};

// A request of a client that has its outcome.
struct sim_request {
    int16_t api;      // key
    bool answered;    // else its connection ended, or there was none
    uint32_t wait_ms; // that the server was allowed to wait
    mono_us since_us; // when it was sent, or when all before it on its connection had their outcome
};

// What a client knows about a request that was refused.
struct sim_refusal {
    int16_t api;          // key
    bool transactional;   // it has a transactional id
    bool fenced;          // its epoch may have ended, by a timeout or because it was replaced
    bool replaced;        // another producer may have taken over its transactional id
    bool fenced_early;    // see EXCUSE_FENCED_EARLY
    uint32_t transaction; // the number of its last one; 0: none
};

// An OffsetCommit or OffsetFetch of a group member.
struct sim_group_request {
    mono_us sent_us;  // when it left
    mono_us owned_us; // commit: since when the member has owned the partition
};

// What a transactional producer or a read_committed consumer did or saw.
enum sim_txn_kind {
    TXN_BEGUN,
    TXN_WRITTEN,        // write, partition, offset: Produce succeeded
    TXN_OFFSET_WRITTEN, // partition: TxnOffsetCommit succeeded
    TXN_COMMIT_SENT,
    TXN_COMMITTED,   // EndTxn succeeded
    TXN_ABORTED,     // the same
    TXN_READ,        // write, partition, offset; `limit` is the last stable offset
    TXN_SKIPPED,     // the same, but the fetch listed it as aborted
    TXN_OFFSET_READ, // partition: the group has the offset of this transaction
    TXN_STABLE,      // partition: `offset` is its last stable offset and `limit` its high watermark
    TXN_KINDS,
};
struct sim_txn {
    enum sim_txn_kind kind;
    uint32_t number;   // of the transaction, from 1; 0: none
    uint32_t write;    // index of a batch within it
    int32_t partition; // of PLAN_TXN_TOPIC
    log_offset offset, limit;
    bool last_pass;         // read after all producers had finished
    mono_us asked_us;       // when the request left
    int64_t producer_id;    // of a producer's events
    int16_t producer_epoch; // the same
    uint8_t key;            // of a record, if the topic is compacted
    bool tombstone;         // that record has no value
};

// An answer that tells of metadata.
struct sim_told {
    int16_t api;        // key
    const void *answer; // decoded
    log_offset had;     // the broker had all up to here when it was asked; -1: it was not up
};

// What a node holds, but for what it keeps for reuse.
struct sim_held {
    uint64_t bytes;        // of memory
    unsigned blocks;       // of memory
    unsigned files;        // open ones
    unsigned conns;        // connections
    unsigned lost;         // those of them whose peer left while it was cut off: nobody has told the node
    unsigned segments;     // of the logs that it has open; each may have a file
    unsigned sessions;     // of fetches that are under way
    unsigned cutoff_files; // whose names a broker keeps from its first load report on
    unsigned kept; // what goes by itself: metadata log, fetch sessions, files to be removed, logs in use
};

// Something that a client tries to get done. Zero it whenever the client makes progress with it.
struct effort {
    mono_us since_us, last_us; // of the tries without progress
    mono_us named_us;          // when health last named a cause, or since_us
    broker_id leader;          // of its partition, when it last had one
    mono_us leads_since_us;    // when that leader was first seen; 0: none was
    mono_us long_term_us;      // when it last had a leader that had led for OUTAGE_GRACE_US
    mono_us failed_read_us;    // when its leader last knew of a failed read from the store
};

struct sim_note {
    enum sim_note_kind kind;
    struct sim_node *node; // NULL where it is of none
    enum sim_cause cause;
    int client;           // number of the client; -1
    const char *topic;    // name
    struct uuid topic_id; // zero where it is unknown
    int32_t partition;
    leader_epoch asked_epoch; // read: the client's leader epoch; produce answer: or its broker's, if lower
    int64_t producer_id;      // -1: not idempotent
    int16_t producer_epoch;
    int32_t sequence; // of the first record; -1
    int32_t acks;     // of a produce
    bool flushed;     // produce: the topic flushes before the answer
    uint64_t first;   // number of the first record of this client in this partition (see load.h)
    uint32_t count;   // of them
    log_offset offset;
    log_offset high_watermark, log_start;
    mono_us asked_us;           // read, read error, produce answer: when the request left; 0 not known
    log_offset expected_offset; // read, with asked_us: the next offset that it had not got
    struct slice bytes;
    int error;
    bool obeyed;
    struct effort *effort;
    bool *is_due;     // write made: set to whether it must be quick; its answer has the same
    uint64_t made_ms; // produce answer: when its batch was made
    const char *text;
    const struct sim_admin *admin;
    const struct sim_voters *voters;
    const struct sim_addresses *addresses;
    const struct sim_request *request;
    const struct sim_refusal *refusal;
    const struct sim_group_request *group;
    const struct sim_txn *txn;
    const struct sim_share *share;
    const struct sim_told *told;
    const struct sim_held *held; // of an orderly death: what the node did not give back
    const struct plan_event *event;
};

void sim_note(struct sim *s, const struct sim_note *n); // to trace and checkers
// Never returns. `checker` is one of the names of issue and docs, e.g. "acked-is-durable".
void sim_fail(struct sim *s, const char *checker, const char *fmt, ...)
    __attribute__((noreturn, format(printf, 3, 4)));
// A line of the trace (kept in a ring, written where sim.trace is set). No pointers, no wall clock.
void sim_trace(struct sim *s, const char *who, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

// ---- a run (tests/sim/runner/sim.c) ----
struct sim_result {
    uint64_t steps;      // events of the world
    uint64_t virtual_ms; // time that passed in it
    uint64_t trace_hash; // of everything that happened
    uint64_t pause_ms;   // the longest, in a plan with a bound for it
    uint64_t counts[PLAN_KINDS_COUNT];
    struct sim_tally tally;
};
// Runs a plan to its end in this process. Returns only when nothing failed.
void sim_run(const struct plan *p, FILE *trace, struct sim_result *out);

#endif
