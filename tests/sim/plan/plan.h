// SPDX-License-Identifier: Apache-2.0
// A plan: everything that a run of the simulator does, as a value made from one seed.
//
// A plan is a cluster (how many nodes, with which settings), clients, and a list of events in order of time:
// faults and what the operator does. The run executes it; delays and interleavings come from streams of their
// own, all seeded by plan.seed. So a plan can be written down, cut shorter by the shrinker, and run again
// after the planner has changed: the corpus keeps plans as text.
//
// What an event needs (a node that is up, a disk that may be lost) is looked at when its time comes; one that
// does not fit then is skipped, and the trace says so.
#ifndef KRAFT_SIM_PLAN_H
#define KRAFT_SIM_PLAN_H

#include <stdio.h>
#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"

#define PLAN_NODES_MAX 16
#define PLAN_CLIENTS_MAX 16
#define PLAN_NODE_ACTIVE (-2) // as `node`: whichever controller is active when the time comes
// As `node`: the event waits for a running reassignment and then hits
#define PLAN_NODE_MOVE_SOURCE (-3)     // the leader that is copied from
#define PLAN_NODE_MOVE_TARGET (-4)     // a broker that gains a replica
#define PLAN_NODE_MOVE_CONTROLLER (-5) // the active controller
#define PLAN_TOPICS_MAX 8              // topic numbers
#define PLAN_NAME_BYTES 24             // of a topic, with its NUL
#define PLAN_ZONES 3                   // the nodes take turns in them
#define PLAN_DISTANT_US 15000          // a link with such a delay leads to another zone, and has no fault
#define PLAN_AMPLE_RATE 100000   // bytes a second: such a link carries every plan's load, and has no fault
#define PLAN_STALL_MS 150        // a pause up to this length is a stall, in which no peer misses the node
#define PLAN_SHORT_PAUSE_MS 1990 // one up to this length moves no leader
#define PLAN_FULL_FACTOR 3       // to which a topic grows if nobody has named its factor
#define PLAN_EVENTS_MAX 2000     // of a plan
// As `node` or `other` in a plan with pause_ms: of the first partition of topic 0, when the round begins
#define PLAN_NODE_LEADER (-6)
#define PLAN_NODE_FOLLOWER (-7)
// The topic that group members subscribe to; no drawn event changes it.
#define PLAN_GROUP_TOPIC PLAN_TOPICS_MAX
#define PLAN_GROUP_TOPIC_NAME "t8"
#define PLAN_GROUP_PARTITIONS 4
// The topic that only transactional clients use; drawn events only move its replicas.
#define PLAN_TXN_TOPIC (PLAN_TOPICS_MAX + 1)
#define PLAN_TXN_TOPIC_NAME "t9"
#define PLAN_TXN_PARTITIONS 3
// The topic whose files PLAN_COPY replaces. It has one partition and a client of its own.
#define PLAN_COPY_TOPIC (PLAN_TOPICS_MAX + 2)
#define PLAN_COPY_TOPIC_NAME "t10"
// The topic that is deleted by mistake and brought back. It has a client of its own.
#define PLAN_UNDO_TOPIC (PLAN_TOPICS_MAX + 3)
#define PLAN_UNDO_TOPIC_NAME "t11"
// The same for a trim or a lowered retention, and the topic that their undo creates.
#define PLAN_TRIM_TOPIC (PLAN_TOPICS_MAX + 4)
#define PLAN_TRIM_TOPIC_NAME "t12"
#define PLAN_UNTRIMMED_TOPIC (PLAN_TOPICS_MAX + 5)
#define PLAN_UNTRIMMED_TOPIC_NAME "t13"

enum plan_mode {
    PLAN_SURVIVE, // faults stay within what the cluster must survive
    PLAN_BREAK,   // they go beyond: loss must be detected and reported, never silent
};

// One row a kind: enum name, word in text and --fault, what `a` and `b` are.
#define PLAN_KINDS(X)                                                                                        \
    /* faults of nodes */                                                                                    \
    X(CRASH, "crash", "process dies; for_ms until it is started again, 0: stays down")                       \
    X(POWER, "power", "machine dies; a: peers are not told; b: again at that disk call of its start")        \
    X(CRASH_AT_CALL, "crash-at-call", "dies at the a-th changing disk call; b: machine")                     \
    X(STOP, "stop", "orderly stop; for_ms until it is started again")                                        \
    X(PAUSE, "pause", "process stands still for for_ms")                                                     \
    X(CLONE, "clone", "a copy of a running node starts on another machine")                                  \
    /* faults of links */                                                                                    \
    X(CUT, "cut", "no bytes between node and other (-1: all), both ways; a: all but clients")                \
    X(CUT_ONE_WAY, "cut-one-way", "no bytes from node to other (-1: all); a: to node from other")            \
    X(RESET, "reset", "connections between node and other (-1: all) are reset, what flies is lost")          \
    X(LINK_DELAY, "link-delay", "a..b more us on the link between node and other (-1: all)")                 \
    X(CLOSE_PORT, "close-port",                                                                              \
      "a firewall closes a port of node; a: enum plan_port, b: it refuses, else drops")                      \
    /* faults of disks */                                                                                    \
    X(SLOW_DISK, "slow-disk", "jobs take a..b us")                                                           \
    X(STUCK_DISK, "stuck-disk", "jobs wait; with latency-ms, a: only the calls in that log directory")       \
    X(WRITE_ERROR, "write-error", "the a-th write fails, all later ones too when b")                         \
    X(SYNC_ERROR, "sync-error",                                                                              \
      "the a-th sync fails, all later ones too when b is odd; b / 2: of files, directories, file systems")   \
    X(DISK_FULL, "disk-full", "a bytes are left")                                                            \
    X(FEW_FILES, "few-files", "a more files can be open, no more")                                           \
    X(READ_ROT, "read-rot", "reads give wrong bytes: about one in a; b: it lasts (rot on the disk)")         \
    X(WIPE, "wipe", "process dies, its disk comes back empty under the same node id, after for_ms")          \
    X(RESTORE_OLD, "restore-old",                                                                            \
      "process dies; its disk as it was a ms ago comes back after for_ms: b 0 under "                        \
      "the same id, 1 under a new one, 2 as well, but its files still name the old one")                     \
    X(DAMAGE, "damage",                                                                                      \
      "a file of a broker's replicas is damaged; a: enum plan_damage, b: plan_damage_time")                  \
    X(VOTER_DAMAGE, "voter-damage",                                                                          \
      "process dies, and a file of its metadata log is damaged; a: enum plan_damage, b 1: all of its kind")  \
    /* clocks */                                                                                             \
    X(CLOCK_JUMP, "clock-jump", "wall clock jumps by a ms")                                                  \
    X(CLOCK_DRIFT, "clock-drift", "clock runs a ppm faster")                                                 \
    X(CLOCK_WRONG, "clock-wrong", "wall clock is a days ahead for for_ms, on one node at a time")            \
    /* the object store, in tiered plans; b: for all nodes */                                                \
    X(STORE_ERROR, "store-error", "a percent of the calls to the store fail; b: of all nodes")               \
    X(STORE_SLOW, "store-slow", "calls to the store take up to a ms; b: of all nodes")                       \
    X(STORE_UNMOUNTED, "store-unmounted", "the node sees an empty store; b: all nodes")                      \
    X(STORE_LOSS, "store-loss", "a percent of the committed segments vanish until the faults end")           \
    X(STORE_LATE, "store-late", "a percent of puts and deletes time out and happen later; b: of all nodes")  \
    /* the quorum; a feature of its own */                                                                   \
    X(RECOVER, "recover",                                                                                    \
      "all controllers die, node founds a new quorum; a: its disk is lost, b: old voters return")            \
    /* a restore; a feature of its own */                                                                    \
    X(COPY, "copy", "all replicas of a partition get other files; a: enum plan_copy, b: enum plan_copy_way") \
    /* only with --slow */                                                                                   \
    X(LINK_RATE, "link-rate", "node receives a and sends b bytes a second; 0: no limit")                     \
    X(LINK_LOSS, "link-loss", "a percent of the messages between node and the others lose a packet")         \
    X(DISK_RATE, "disk-rate", "the disk writes a bytes a second")                                            \
    X(SLOW_CPU, "slow-cpu", "process runs for a us, and then waits for b us")                                \
    X(NO_LOOKUPS, "no-lookups", "node's name server is dead")                                                \
    /* only with --mistakes */                                                                               \
    X(MISTAKE, "mistake", "the operator ignores health for for_ms; a: enum plan_mistake, b: topic number")   \
    /* between the two clusters of a mirror plan */                                                          \
    X(SITE_LINK, "site-link", "node (-1: all) and the other cluster; a: enum plan_link, b: us of a delay")   \
    X(MIRROR, "mirror", "the operator's next step, once the last one is through; a: enum plan_mirror_step")  \
    /* the operator */                                                                                       \
    X(TOPIC_CREATE, "topic-create", "topic number a, b partitions (drawn assignment)")                       \
    X(TOPIC_DELETE, "topic-delete", "topic number a")                                                        \
    X(PARTITIONS_ADD, "partitions-add", "topic number a, to b partitions")                                   \
    X(CONFIG_SET, "config-set", "topic number a (broker where a < 0), key number b, drawn value")            \
    X(CONFIG_DELETE, "config-delete", "the same, removed")                                                   \
    X(RECORDS_DELETE, "records-delete", "topic number a, partition b, up to a drawn offset")                 \
    X(LEADER_MOVE, "leader-move", "the active controller hands over")                                        \
    X(UNREGISTER, "unregister", "broker node is unregistered (stopped first when a)")                        \
    X(VOTER_ADD, "voter-add", "controller node becomes a voter")                                             \
    X(VOTER_REMOVE, "voter-remove", "controller node is no longer one")                                      \
    X(ELECT, "elect", "preferred leaders are elected; a: unclean ones where a partition has none")           \
    X(REASSIGN, "reassign", "topic number a, partition b moves to drawn brokers, or its move is cancelled")  \
    X(DRAIN, "drain", "broker node is drained; a: undrained")                                                \
    X(REBALANCE, "rebalance", "replicas are rebalanced; a: the running plan is cancelled")                   \
    X(LOG_DIR_MOVE, "log-dir-move",                                                                          \
      "broker node moves topic number a, partition b to a drawn log directory")                              \
    X(DEMOTE, "demote", "broker node is demoted for maintenance; a: its demotion is ended")                  \
    /* only with --growth */                                                                                 \
    X(JOIN, "join", "broker node starts for the first time")                                                 \
    X(LEAVE, "leave", "broker node is drained, stopped and unregistered; a: once all topics have grown")

enum plan_kind {
#define PLAN_KIND_ENUM(name, word, what) PLAN_##name,
    PLAN_KINDS(PLAN_KIND_ENUM)
#undef PLAN_KIND_ENUM
        PLAN_KINDS_COUNT,
};
enum plan_port { PLAN_PORT_OF_BROKER = 1, PLAN_PORT_OUTBOUND = 2 }; // bits; 0: to the node's controller port
enum plan_controller_place {                                        // of the active controller
    PLAN_CONTROLLER_ON_LEADER,
    PLAN_CONTROLLER_ON_FOLLOWER, // PLAN_NODE_FOLLOWER
    PLAN_CONTROLLER_ON_THIRD,    // the other follower
    PLAN_CONTROLLER_APART,       // on a node without a broker
    PLAN_CONTROLLER_AWAY,        // the same, and it fails too
};
enum plan_link { PLAN_SITES_CUT, PLAN_SITES_ONE_WAY, PLAN_SITES_RESET, PLAN_SITES_DELAY };
enum plan_mirror_step {
    PLAN_MIRROR_CREATE,   // site 1 copies site 0
    PLAN_MIRROR_PAUSE,    // for for_ms
    PLAN_MIRROR_PROMOTE,  // the source's writers rest after for_ms; b: they go on afterwards
    PLAN_MIRROR_FORCE,    // they do not rest
    PLAN_MIRROR_SWITCH,   // by hand, as with 0.3.0: a failback that fences them, then a promotion
    PLAN_MIRROR_FAILBACK, // by hand: the old source copies the promoted site
    PLAN_MIRROR_REVERSE,  // either of the two as a stored switch; b: enum plan_interruption, after for_ms
    PLAN_MIRROR_DRILL,    // for for_ms; b: the site is promoted by force right after the discard
};
enum plan_interruption {
    PLAN_UNINTERRUPTED,
    PLAN_SOURCE_IS_NOT_TOLD,
    PLAN_CANCEL_AT_STANDBY,
    PLAN_CANCEL_AT_SOURCE,
    PLAN_FORCE_STANDBY,
    PLAN_FORCE_SOURCE,
    PLAN_FORCE_BOTH,
};
enum plan_mistake {
    PLAN_MISTAKE_OTHER, // the events that follow are the mistake
    PLAN_MISTAKE_PAUSE_AUTOPILOT,
    PLAN_MISTAKE_PAUSE_CLEANUP,
    PLAN_MISTAKE_MIN_ISR,  // as high as the replication factor
    PLAN_MISTAKE_THROTTLE, // of node, as follower of the topic
};
enum plan_copy {
    PLAN_COPY_OLDER, // a backup of the running leader
    PLAN_COPY_NEWER, // what the last restore has replaced
    PLAN_COPY_KAFKA, // a backup as Kafka would have written it
};
enum plan_copy_way { // bits
    PLAN_COPY_AFTER_KILL = 1,
    PLAN_COPY_INTO_NEW_TOPIC = 2,
    PLAN_COPY_UNDECLARED = 4, // the operator forgets the file that says that it is a copy
};
enum plan_damage {
    PLAN_DAMAGE_FLIP,
    PLAN_DAMAGE_CUT,
    PLAN_DAMAGE_DELETE,
    PLAN_DAMAGE_STALE,
    // One block of 4 KiB:
    PLAN_DAMAGE_ZEROS,
    PLAN_DAMAGE_GARBAGE,
    PLAN_DAMAGE_FOREIGN, // it gets a block of another file
    PLAN_DAMAGE_UNREADABLE,
};
// Whether the file keeps its size, so that it can happen under a running broker.
static inline bool plan_damage_is_in_place(int64_t how)
{
    return how == PLAN_DAMAGE_FLIP || how >= PLAN_DAMAGE_ZEROS;
}
enum plan_damage_time { // but for the first, it is down for for_ms
    PLAN_DAMAGE_RUNNING,
    PLAN_DAMAGE_KILLED,
    PLAN_DAMAGE_STOPPED,
    PLAN_DAMAGE_JOURNAL, // it has lost power, and the file is a journal
};
// Key numbers of PLAN_CONFIG_SET. Only plans with blackouts have the last, for a topic or for all brokers.
enum { PLAN_KEY_FLUSH_MS = 6, PLAN_KEY_MIN_ISR = 7, PLAN_KEY_FLUSH_MESSAGES = 8 };
const char *plan_kind_word(enum plan_kind k);
const char *plan_kind_what(enum plan_kind k); // what its numbers mean
int plan_kind_of(struct slice word);          // -1: none
bool plan_kind_is_fault(enum plan_kind k);    // not the operator's
bool plan_kind_is_of_store(enum plan_kind k);
bool plan_kind_is_of_capacity(enum plan_kind k);

struct plan_event {
    unsigned id;         // 1.. in the plan as it was made; stays when others are removed
    uint64_t at_ms;      // since the start of the run
    uint64_t for_ms;     // how long; 0: once, or until the end of the faults
    enum plan_kind kind; // what
    int node, other;     // index of the node, -1: none or all, PLAN_NODE_ACTIVE
    int64_t a, b;        // see PLAN_KINDS
    unsigned site;       // the cluster that it hits; 1 only in mirror plans
};

enum plan_client_kind {
    PLAN_PRODUCER,
    PLAN_IDEMPOTENT_PRODUCER,
    PLAN_CONSUMER,
    PLAN_ADMIN,
    PLAN_GHOST,
    PLAN_CLASSIC_MEMBER,
    PLAN_CONSUMER_MEMBER,
    PLAN_TXN_PRODUCER,    // uses transaction version 2 if the cluster has it, like the Java client
    PLAN_TXN_PRODUCER_V1, // never does, like librdkafka
    PLAN_TXN_CONSUMER,
    PLAN_SHARE_DISPATCHER, // the share group works through the transactional topic
    PLAN_SHARE_WORKER,
    PLAN_STREAMS_MEMBER, // never beside members of the other protocols
};
// Whose timeouts and retries a producer has (load/library.h).
enum plan_library { PLAN_LIBRARY_NONE, PLAN_LIBRARY_JAVA, PLAN_LIBRARY_RDKAFKA };
static inline uint32_t plan_request_timeout_ms(enum plan_library library)
{
    return library == PLAN_LIBRARY_JAVA ? 30000 : 60000;
}
struct plan_client {
    enum plan_client_kind kind;
    uint32_t pace_ms;     // mean pause between its operations
    uint32_t batch;       // most records at a time
    uint32_t value_bytes; // most bytes of a record
    uint32_t in_flight;   // most requests under way
    int32_t acks;         // producers: -1, 1 or 0
    uint32_t epochs;      // idempotent and transactional producers: left to a new producer id; 0: all
    bool steady;          // idempotent producers: a batch every pace_ms, however many wait
    uint32_t topic;       // the number of the one that a steady producer writes to
    bool impatient;       // idempotent producers: like Java, they do not wait for a former leader's answers
    bool compressed;      // producers: batches of drawn codecs
    unsigned site;        // the cluster that it uses
    enum plan_library library;
};

struct plan {
    uint64_t seed;             // of everything that the events leave open
    enum plan_mode mode;       // see there
    bool keeps_promises;       // its faults stay within what costs no data, so no loss is excused
    uint32_t controllers;      // 1, 3 or 5: nodes 0 .. controllers - 1 are first voters
    uint32_t observers;        // controllers more, that may become voters
    uint32_t brokers;          // 1..7 (0..7 with `combined`), nodes after the controllers
    bool combined;             // controllers are brokers as well
    bool dynamic;              // quorum kind
    uint32_t topics;           // topic numbers 0 .. topics - 1 are used
    uint32_t flushed_topics;   // the first so many are created with flush.messages=1
    bool syncs;                // they and the reserved topics get it from the cluster's default instead
    uint32_t syncs_from_ms;    // that is off until an event has set it, by then; 0: it is Kraft's own
    bool blackouts;            // the planner has added power cuts of all nodes (plan_blackouts.c)
    bool proves;               // nothing disturbs the brokers' promises, so no loss may be listed
    uint32_t name_bytes;       // length of their names, which differ in one digit; 0: t0, t1 and so on
    uint32_t name_digit;       // position of that digit
    uint32_t replicas;         // replication factor of every topic
    uint32_t min_isr;          // their min.insync.replicas
    uint32_t lag_ms;           // replica.lag.time.max.ms; 0: default
    uint32_t balance_s;        // leader.imbalance.check.interval.seconds; 0: default
    uint32_t autopilot_ms;     // kraft.autopilot.interval.ms; 0: default
    uint32_t dead_after_ms;    // kraft.autopilot.dead.after.ms; 0: default
    bool has_grace;            // kraft.failover.silence.ms is not set, so a short silence moves no leader
    bool balances;             // the autopilot's mode is balance, else heal
    bool uneven;               // the brokers' disks differ in size, and their files in the defaults of topics
    bool crowded;              // and until the faults end, others fill every third disk to 90 or 93 %
    bool mistakes;             // the operator makes some, and repairs only what health tells it to
    bool forgets;              // the coordinators have little memory, and an application fills it with names
    bool backfills;            // producers date their records back beyond producer.id.expiration.ms
    bool retries_jobs;         // the share group has neither a delivery limit nor a dead-letter topic
    bool grows;                // no file or client names a factor or a minimum, and brokers join and leave
    bool elr;                  // eligible leader replicas (KIP-966)
    bool tiered;               // every topic of the clients is
    uint32_t local_ms;         // their local.retention.ms
    bool mirror;               // there are two clusters of this shape: sites 0 and 1
    bool keeps;                // the mirror's setting `keep`
    uint32_t throttle;         // and `throttle`
    uint32_t purge_ms;         // the transactional topic is compacted, with this delete.retention.ms; 0: not
    uint32_t log_dirs;         // of each broker
    uint32_t data_loops;       // that serve the clients of each broker
    uint64_t faults_ms;        // faults come within this time
    uint64_t settle_ms;        // then everything must be well within this
    uint64_t calm_ms;          // and clients go on for this long
    uint32_t latency_ms;       // of writes (runner/slow.c), and each disk call waits; 0: neither
    uint32_t mild_ms;          // for which an ISR may be short (runner/mild.c); 0: the faults are not mild
    bool keeps_leaders;        // they are so mild that no leader may move either
    uint32_t lone_broker;      // the id of the only one in a second rack; 0: there are no racks
    bool appends_block;        // see WORLD_APPENDS_BLOCK
                               // With pause_ms the faults come in rounds (runner/pauses.c).
    uint32_t pause_ms;         // no round may stall the producer for longer; 0: there are none
    uint32_t named_ms;         // by then the metadata must name another leader; 0: it need not
    uint32_t controller_place; // enum plan_controller_place, before each round
    bool leader_returns;       // the preferred leader is elected before each round
    uint32_t net_us_min, net_us_max, disk_us_min, disk_us_max; // of the world
    uint32_t zone_us; // further delay between nodes in different zones, in each direction
    bool large_zones; // failed brokers are fenced first, and leave their partitions afterwards
    uint32_t election_ms, snapshot_bytes, snapshot_ms, segment_bytes, metadata_segment_bytes; // 0: default
    uint32_t session_ms, heartbeat_ms;                                                        // 0: default
    uint32_t transaction_version;                                                             // feature level
    struct plan_client clients[PLAN_CLIENTS_MAX];
    uint32_t clients_count;
    struct plan_event *events; // in order of at_ms, then id; malloc'd
    size_t events_count;
};

enum plan_feature {
    PLAN_TIERED,
    PLAN_SHARE,     // a share group; implies replicated topics, as the next three do
    PLAN_AUTOPILOT, // its times are short enough for it to act
    PLAN_MIRRORED,  // two clusters and a mirror
    PLAN_MISTAKES,  // see the plan
    PLAN_BLACKOUTS, // all nodes lose power every few seconds
    PLAN_RECOVERS,  // the fault PLAN_RECOVER
    PLAN_COPIES,    // the fault PLAN_COPY
    PLAN_FEATURES_COUNT,
};
typedef unsigned plan_features; // a bit for each
static inline plan_features plan_feature_bit(enum plan_feature feature)
{
    return 1U << feature;
}
static inline bool plan_features_have(plan_features set, enum plan_feature feature)
{
    return (set & plan_feature_bit(feature)) != 0;
}

// The faults that a run may have; the planner draws a subset for each seed ("swarm").
struct plan_filter {
    bool only;                    // just `kinds`, all of them, instead of a drawn subset
    bool kinds[PLAN_KINDS_COUNT]; // which
    uint64_t faults_ms;           // length; 0: drawn
    bool replicated;              // every plan has replicated topics, instead of every other one
    plan_features features;       // of every plan
    bool draws_features;          // each seed draws them instead (plan_features.h)
    bool pauses;                  // a scenario of plan_pauses.h; nothing else applies
    bool slow;                    // a scenario of plan_slow.c; only faults_ms applies
    bool grows;                   // see the plan; it has no feature but, in some plans, a share group
    bool unsynced;                // syncing is turned off, at least at first; goes with all the others
    bool break_limits;            // PLAN_BREAK
};
void plan_make(struct plan *p, uint64_t seed, const struct plan_filter *f); // `f` may be NULL
void plan_init(struct plan *p); // the smallest cluster, no clients, no events: what a text leaves out
void plan_free(struct plan *p);
void plan_copy(struct plan *to, const struct plan *from);
void plan_remove_event(struct plan *p, size_t i);
void plan_print(const struct plan *p, FILE *to); // text, one line a setting, client or event
// ERR_MALFORMED with line and reason; ERR_IO. `p` needs no plan_free then.
int plan_load(struct plan *p, const char *path, struct errmsg *msg);
int plan_load_from(struct plan *p, FILE *from, const char *name, struct errmsg *msg); // the same
uint32_t plan_nodes(const struct plan *p);               // controllers, observers and brokers
bool plan_is_controller(const struct plan *p, int node); // an observer is one, too
bool plan_is_broker(const struct plan *p, int node);
// The broker of a partition whose place an operation has drawn: node.id.
broker_id plan_placed_at(const struct plan *p, uint64_t draw, partition_id partition);
// All `count` replicas of that partition, the broker above first.
void plan_place(const struct plan *p, uint64_t draw, partition_id partition, broker_id *out, uint32_t count);
void plan_topic_name(const struct plan *p, int64_t number, char out[PLAN_NAME_BYTES]);
bool plan_topic_is_flushed(const struct plan *p, const char *name);
bool plan_syncs_every_topic(const struct plan *p); // then a power cut is within the promises
// Whether the cluster has no flush key, and so syncs as Kraft does by default.
static inline bool plan_syncs_by_default(const struct plan *p)
{
    return p->syncs && p->syncs_from_ms == 0;
}
bool plan_has_event(const struct plan *p, enum plan_kind kind);
bool plan_has_group(const struct plan *p);
bool plan_has_streams_group(const struct plan *p);
bool plan_has_transactions(const struct plan *p);
bool plan_has_share_group(const struct plan *p);
uint32_t plan_brokers(const struct plan *p); // combined nodes included
static inline bool plan_is_replicated(const struct plan *p)
{
    return p->replicas > 1;
}
// What files and clients say of the copies; 0 and -1 where they leave that to the cluster.
static inline uint32_t plan_stated_min_isr(const struct plan *p)
{
    return p->grows ? 0 : p->min_isr;
}
static inline int16_t plan_stated_factor(const struct plan *p)
{
    return (int16_t)(p->grows ? -1 : (int)p->replicas);
}
// Does it stay within what a cluster must survive (PLAN_SURVIVE)? NULL, or why not. *event: the one that does
// not fit, -1: a setting; may be NULL. The run looks again when the time of an event comes.
const char *plan_limits_broken(const struct plan *p, ssize_t *event);

#endif
