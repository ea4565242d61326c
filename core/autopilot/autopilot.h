// SPDX-License-Identifier: Apache-2.0
// The autopilot: decides which replicas and leaders should move, and hands them to the plan runner in rounds.
//
//   autopilot_observe   on the controller's tick: how long each broker has been up or away
//   autopilot_prepare   takes a snapshot of the image, the load reports and those times
//   autopilot_decide    pure, and slow in a large cluster, so it runs on a pool
//   autopilot_learn     keeps what the next decision needs of this one
//   autopilot_apply     an operation of the controller that starts or withdraws moves
//
// The goals are tried in order, and the first that has moves makes the round. Nothing here is needed after a
// failover: the plan is in the metadata log, and the new controller counts every time from zero.
#ifndef KRAFT_CONTROLLER_AUTOPILOT_H
#define KRAFT_CONTROLLER_AUTOPILOT_H

#include "core/controller/autopilot_state.h"
#include "core/controller/broker_load.h"
#include "core/controller/plan_store.h"
#include "core/protocol/gen/describe_autopilot_response.h"

// Times, as multiples of the interval. The comments are for its default of 10 seconds.
enum {
    AUTOPILOT_STALE = 3,   // 30 s: a report is too old, or a move's target is down
    AUTOPILOT_LEADERS = 3, // 30 s in sync, until a broker gets its leaders back
    AUTOPILOT_RESTART = 6, // 1 min up, until a restart is over; also for a voter's old directory
    AUTOPILOT_SETTLE = 30, // 5 min up, until optional moves; also the length of a round
    AUTOPILOT_WINDOW = 60, // 10 min of uneven traffic
    AUTOPILOT_REST = 360,  // 1 h between the moves of a partition
};

struct autopilot_settings {
    int64_t interval_ms;   // kraft.autopilot.interval.ms
    int64_t dead_after_ms; // kraft.autopilot.dead.after.ms
    int64_t throttle;      // kraft.autopilot.throttled.rate
    int32_t high_percent;  // kraft.autopilot.disk.high.percent
    bool returns_leaders;  // the settings of the leader rebalance allow it
};

// The marks of a disk, in points from the high one.
enum { AUTOPILOT_DISK_LOW = -10, AUTOPILOT_DISK_LIMIT = -5, AUTOPILOT_DISK_URGENT = 10 };

enum autopilot_goal {
    AUTOPILOT_NO_GOAL,
    AUTOPILOT_REPLACE,
    AUTOPILOT_RELIEVE,
    AUTOPILOT_RACKS,
    AUTOPILOT_FILL, // this one and the next need the mode balance
    AUTOPILOT_TRAFFIC,
    AUTOPILOT_GOALS
};
const char *autopilot_goal_name(enum autopilot_goal goal);

// ---- times (autopilot_watch.c) ----

// The times are those of `autopilot_watch.clock_ms`.
struct broker_watch {
    broker_id id;
    broker_epoch epoch;      // -1: not registered
    bool up;                 // unfenced
    bool has_failed;         // the last decision found replicas in a failed directory
    uint64_t dirs;           // a hash of its online directories
    int64_t since;           // it came up, or went away
    int64_t failed_since;    // those replicas appeared, or its directories changed
    int64_t displaced_since; // it has been in sync without leading all that prefers it
    int64_t backlog;         // the least that the running round had left to copy to it; 0 nothing
    int64_t gained;          // when that last fell
    int64_t even_until;      // the last time that it was not busy
    int64_t shunned_until;   // it gets no replicas, because copies to it did not gain
};

struct autopilot_watch {
    mono_us observed;               // when autopilot_observe last ran; 0 never
    int64_t clock_ms;               // time for which this controller has been active and running
    struct broker_watch *brokers;   // sorted by id; the registered ones, and others that hold replicas
    int32_t brokers_count;          // of them
    struct plan plan;               // as last seen
    log_offset settled_offset;      // reports from before it do not show the last round
    int64_t settled_since;          // when that last changed
    enum autopilot_goal unfinished; // its last round did not hold all its moves
};

// A zeroed watch is ready for use, and so is one after autopilot_watch_clear.
void autopilot_watch_clear(struct autopilot_watch *w);
void autopilot_observe(struct autopilot_watch *w, const struct image *img, mono_us now);

// ---- the decision (autopilot_decide.c) ----

typedef struct kp_describe_autopilot_response_broker broker_summary;
typedef struct kp_describe_autopilot_response_wait autopilot_wait;

#define AUTOPILOT_WAITS_MAX 32

// A move between the log directories of a broker.
struct autopilot_transfer {
    broker_id broker;
    struct uuid topic;
    partition_id index;
    int64_t size;
    struct uuid dir;
};

struct autopilot_decision {
    // Set by autopilot_prepare. The references last until autopilot_learn or autopilot_decision_fini.
    const struct controller_opts *opts;
    const struct image *image;
    struct autopilot_settings settings;
    mono_us now;
    struct autopilot_watch watch; // a copy, which the decision updates
    struct broker_load **loads;   // for each broker of the watch; may hold NULL
    int32_t loads_count;          // of them
    struct arena arena;           // everything else

    // Set by autopilot_decide.
    bool early;                           // reports are still due, so no goal was looked at
    enum autopilot_goal goal;             // of the moves and transfers
    bool acts;                            // they are to start; else they are advice
    const char *summary;                  // what they are and why, for the history
    struct plan_moves moves;              // of one round
    struct autopilot_transfer *transfers; // of the same
    int32_t transfers_count;
    int64_t throttle;              // for the round
    struct plan_moves withdrawals; // of the running round
    const char *withdrawn_for;     // the reason for the first of them
    autopilot_wait waits[AUTOPILOT_WAITS_MAX];
    int32_t waits_count;
    broker_summary *brokers; // for each broker of the watch

    int32_t took_ms; // set by whoever has run it
};

void autopilot_prepare(struct autopilot_decision *d, const struct controller *c,
                       const struct autopilot_watch *w, const struct autopilot_settings *settings);
void autopilot_decide(struct autopilot_decision *d);
void autopilot_learn(struct autopilot_watch *w, struct autopilot_decision *d);
void autopilot_decision_fini(struct autopilot_decision *d);

// ---- operations (controller_autopilot.c, autopilot_reports.c); see controller.h for their contract ----

struct kp_alter_autopilot_request;
struct kp_alter_autopilot_response;
struct kp_describe_autopilot_request;
struct kp_report_load_response;

// Carries out a decision unless the brokers, the plan or the operator's settings have changed since. Returns
// the line that it has added to the history; NULL none.
const char *autopilot_apply(struct controller *c, const struct autopilot_decision *d,
                            struct record_list *records);
// Elects the preferred leaders on brokers that have been in sync for long enough. True: more are left.
bool autopilot_return_leaders(struct controller *c, struct autopilot_watch *w,
                              const struct autopilot_settings *settings, struct record_list *records);

void controller_alter_autopilot(struct controller *c, const struct kp_alter_autopilot_request *in,
                                struct kp_alter_autopilot_response *out, struct record_list *records);
// `last` is the latest decision; NULL none.
void controller_describe_autopilot(struct controller *c, const struct autopilot_decision *last,
                                   const struct kp_describe_autopilot_request *in,
                                   struct kp_describe_autopilot_response *out);
// Keeps the report, and answers with the strays that can go and the broker's transfers of `last`.
void controller_report_load(struct controller *c, const struct autopilot_settings *settings,
                            const struct autopilot_decision *last, const struct kp_report_load_request *in,
                            struct kp_report_load_response *out);
// Whether the operator's settings are those that the decision saw.
bool autopilot_settings_hold(const struct autopilot_decision *d, const struct image *img);

#endif
