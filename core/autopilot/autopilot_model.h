// SPDX-License-Identifier: Apache-2.0
// The cluster as one decision of the autopilot sees it: the image joined with the load reports.
#ifndef KRAFT_CONTROLLER_AUTOPILOT_MODEL_H
#define KRAFT_CONTROLLER_AUTOPILOT_MODEL_H

#include "core/autopilot/autopilot.h"
#include "core/planner/planner.h"

// One file system of a broker, at the index of its first directory.
struct model_disk {
    int64_t arriving; // bytes that transfers and a minute of writes will add
    int64_t leaving;  // bytes that transfers and pending deletions will free
};

struct model_broker {
    const struct image_broker *info; // NULL: not registered
    struct broker_watch *watch;      // in the decision
    broker_summary *summary;         // the same
    const struct broker_load *load;  // NULL: none
    bool fresh;                      // the report is recent and shows the last round
    struct model_disk *disks;        // for each directory of the report
    int64_t arriving;                // bytes that running reassignments have yet to copy to it
    int64_t preferred_traffic;       // of the partitions that prefer it
};

// Why a partition is not moved. Of several reasons the earliest counts, so the order matters.
enum skip {
    // Nothing moves it.
    SKIP_NO_LEADER,
    SKIP_LOST_TARGET,
    SKIP_COPYING,
    SKIP_PINNED,
    SKIP_DAMAGED,
    SKIP_UNMEASURED,
    // Its lost replicas are replaced. A reassignment that only removes replicas, as a withdrawn move may,
    // waits for all others to be in sync, so healing takes it over.
    SKIP_SHRINKING,
    // Its preferred leader may change too.
    SKIP_CUTOFF,
    SKIP_TRANSFER,
    SKIP_FEW_REPLICAS,
    // It also leaves a disk that is above the urgent mark.
    SKIP_RESTING,
    // The planner has found no place for it.
    SKIP_TOO_FEW_BROKERS,
    SKIP_TOO_FEW_RACKS,
    SKIP_NO_ROOM,
    SKIP_NONE
};

struct model_partition {
    const struct image_topic *topic;
    const struct image_partition *state;
    partition_id index;
    int64_t write_rate; // bytes per second
    enum skip skip;     // SKIP_NONE: it is free to move
    int64_t rest_ms;    // left of its rest after a move
};

struct model {
    struct autopilot_decision *d;
    struct controller context;    // image, options and the scratch arena; no sessions
    struct model_broker *brokers; // these three are as many as d->watch.brokers, in its order
    struct planner_broker *plan_brokers;
    int32_t brokers_count;
    struct model_partition *partitions; // these two are adjacent by topic
    struct planner_partition *plan_partitions;
    int32_t partitions_count;
    int32_t out_of_sync;                // partitions
    bool unhindered;                    // the planner is only asked what it would do if all disks had room
    const struct model_broker *busiest; // NULL: no broker is busy
};

void model_build(struct model *m, struct autopilot_decision *d, struct arena *scratch);
struct model_broker *model_broker(const struct model *m, broker_id id); // NULL: it is unknown
// Bytes that the disk of a directory can take until it is `mark` points above the high mark.
int64_t model_disk_room(const struct model *m, const struct model_broker *b, int32_t dir, int32_t mark);
// Whether that disk stays above such a mark even after what is leaving it has gone; returns the excess.
int64_t model_disk_excess(const struct model *m, const struct model_broker *b, int32_t dir, int32_t mark);
// Whether the replica has been away, or in a failed directory, for long enough to be replaced.
bool model_is_lost(const struct model *m, const struct image_partition *p, broker_id id);

static inline int64_t model_age(const struct model *m, int64_t since)
{
    return m->d->watch.clock_ms - since;
}
static inline int64_t model_ms(const struct model *m, int64_t intervals)
{
    return intervals * m->d->settings.interval_ms;
}

static inline long long model_seconds(int64_t ms)
{
    return (ms + 999) / 1000;
}

// ---- autopilot_waits.c ----

// The partitions that a goal has skipped, by reason. It starts zeroed.
struct skipped {
    int32_t counts[SKIP_NONE];
    const struct model_partition *first[SKIP_NONE]; // of those that rest, the first to be free
};

// `blocked`: healing is due, and only an operator or a repair can let it go on.
void autopilot__wait(struct model *m, const char *reason, bool blocked, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void autopilot__count_skip(struct skipped *s, enum skip why, const struct model_partition *p);
// Adds a wait for each reason, and returns whether there was one.
bool autopilot__report_skips(struct model *m, enum autopilot_goal goal, const struct skipped *s);

// So many absent brokers are more likely cut off than dead, and copying their data could swamp the rest.
struct hold {
    const char *reason; // NULL: nothing is held
    const char *absent; // who
};

struct hold autopilot__hold_for_absence(const struct model *m);
void autopilot__report_countdowns(struct model *m);

// autopilot_review.c: lists the moves of the running round that are to be withdrawn.
// `held`: no move may start. `unsettled`: no optional one. `healing_due`: optional ones are in the way.
void autopilot__review(struct model *m, bool held, bool unsettled, bool healing_due);
enum autopilot_goal autopilot__running_goal(const struct image *img); // AUTOPILOT_NO_GOAL: no round runs

#endif
