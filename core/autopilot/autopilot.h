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
// failover: the plan, the absences and the notes are in the metadata log, and other times begin anew.
#ifndef KRAFT_CONTROLLER_AUTOPILOT_H
#define KRAFT_CONTROLLER_AUTOPILOT_H

#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/broker_load.h"
#include "core/controller/moves/plan_store.h"
#include "core/protocol/gen/describe_autopilot_response.h"

// Times, as multiples of the interval. The comments are for its default of 10 seconds.
enum {
    AUTOPILOT_STALE = 3,   // 30 s: a report is too old, or a move's target is down
    AUTOPILOT_LEADERS = 3, // 30 s in sync, until a broker gets its leaders back
    AUTOPILOT_RESTART = 6, // 1 min up, until a restart is over; also a stall, and a voter's old directory
    AUTOPILOT_SETTLE = 30, // 5 min up, until optional moves; also a round, a withdrawal and its back-off
    AUTOPILOT_WINDOW = 60, // 10 min of uneven traffic
    AUTOPILOT_REST = 360,  // 1 h between the moves of a partition
};

struct autopilot_settings {
    int64_t interval_ms;   // kraft.autopilot.interval.ms
    int64_t dead_after_ms; // kraft.autopilot.dead.after.ms
    int64_t throttle;      // kraft.autopilot.throttled.rate
    int32_t high_percent;  // kraft.autopilot.disk.high.percent
    bool returns_leaders;  // the settings of the leader rebalance allow it
    int64_t step_ms_max; // a longer gap between observations is a pause of the controller, and does not count
};

// The marks of a disk, in points from the high one.
enum { AUTOPILOT_DISK_LOW = -10, AUTOPILOT_DISK_LIMIT = -5, AUTOPILOT_DISK_URGENT = 10 };

// ---- times (autopilot_watch.c) ----

// The times are those of `autopilot_watch.clock_ms`.
struct broker_watch {
    broker_id id;
    broker_epoch epoch; // -1: not registered
    bool up;            // unfenced
    bool has_failed;    // the last decision found replicas in a failed directory
    uint64_t dirs;      // a hash of its online directories
    int64_t since;      // it came up, or went away
    int64_t missed_ms;  // for so long it has been away, or those replicas have been missing
    int64_t excused_ms; // the part of that under a hold, or before the return of a broker that left with it
    int64_t displaced_since; // it has been in sync without leading all that prefers it
    int64_t even_until;      // the last time that it was not busy
};

// A running copy of the autopilot.
struct copy_watch {
    struct uuid topic;
    partition_id index;
    int64_t backlog; // the least that it has had left
    int64_t active;  // when it began, or it or another copy to its target last gained
    int64_t gained;  // when the backlog last fell; -1 never
};

struct autopilot_watch {
    mono_us observed;             // when autopilot_observe last ran; 0 never
    int64_t clock_ms;             // time for which this controller has been active and running
    struct broker_watch *brokers; // sorted by id; the registered ones, and others that hold replicas
    int32_t brokers_count;        // of them
    struct copy_watch *copies;
    int32_t copies_count;
    bool held;                      // at the last observation
    struct plan plan;               // as last seen
    log_offset planned_offset;      // of the image on which the last round was planned
    log_offset yielded;             // as last seen in the metadata
    int64_t yields_until;           // it adds nothing to the plan, so that an operator's command gets through
    log_offset settled_offset;      // reports from before it do not show the last round
    int64_t settled_since;          // when that last changed
    enum autopilot_goal unfinished; // its last round did not hold all its moves
};

// A zeroed watch is ready for use, and so is one after autopilot_watch_clear.
void autopilot_watch_clear(struct autopilot_watch *w);
void autopilot_observe(struct autopilot_watch *w, const struct image *img,
                       const struct autopilot_settings *settings, mono_us now);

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

// A key of private_state.h that has lost its meaning.
struct stale_note {
    const struct private_section *section;
    struct slice key;
};

struct autopilot_decision {
    // Set by autopilot_prepare. The references last until autopilot_learn or autopilot_decision_fini.
    const struct controller_opts *opts;
    const struct image *image;
    struct autopilot_settings settings;
    mono_us now;
    time_ms wall;
    struct autopilot_watch watch; // a copy, which the decision updates
    struct broker_load **loads;   // for each broker of the watch; may hold NULL
    int32_t loads_count;          // of them
    struct arena arena;           // everything else

    // Set by autopilot_decide.
    bool early;                           // reports are still due, so no goal was looked at
    enum autopilot_goal goal;             // of the moves and transfers
    bool acts;                            // they are to start; else they are advice
    const char *summary;                  // what they are and why, for the history
    struct plan_moves moves;              // of one round; without a goal, new targets for operators' moves
    struct autopilot_transfer *transfers; // of the same
    int32_t transfers_count;
    int64_t throttle;              // for the round
    struct plan_moves stalls;      // of its running moves, those whose trouble changes
    struct plan_moves withdrawals; // of its moves; a trouble is a setback
    const char *withdrawn_for;     // the reason for the first of them
    struct stale_note *stale;
    int32_t stale_count;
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
