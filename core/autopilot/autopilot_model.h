// SPDX-License-Identifier: Apache-2.0
// The cluster as one decision of the autopilot sees it: the image joined with the load reports.
#ifndef KRAFT_CONTROLLER_AUTOPILOT_MODEL_H
#define KRAFT_CONTROLLER_AUTOPILOT_MODEL_H

#include "core/autopilot/autopilot.h"
#include "core/controller/autopilot/autopilot_notes.h"
#include "core/controller/moves/intent.h"
#include "core/planner/planner.h"

// ---- absence (autopilot_absence.c) ----

// So many absent brokers are more likely cut off than dead, and copying their data could swamp the rest.
struct hold {
    const char *reason;  // NULL: nothing is held
    struct slice rack;   // that is away, if one is
    int32_t missed, all; // else brokers
};

struct hold autopilot__hold(const struct image *img);
// A broker has returned after `missed_ms`. Those that left with it get the whole dead timer again.
void autopilot__excuse_companions(struct autopilot_watch *w, int64_t missed_ms, int64_t dead_after_ms);
// Goes on from the times that an earlier controller has noted.
void autopilot__resume_absences(struct autopilot_watch *w, const struct image *img, int64_t dead_after_ms);
void autopilot__note_absences(struct controller *c, const struct autopilot_decision *d,
                              struct record_list *records);

// ---- the model (autopilot_model.c, autopilot_disks.c) ----

// One file system, whichever directories and brokers are on it.
struct model_disk {
    uint64_t file_system;   // 0: unknown
    int64_t capacity, used; // bytes
    int64_t arriving;       // bytes that planned copies, transfers and a minute of writes will add
    int64_t leaving;        // bytes that transfers and pending deletions will free
    mono_us measured;
    struct model_broker *owner; // the first broker on it
    bool shared;                // with other brokers
};

struct model_broker {
    const struct image_broker *info; // NULL: not registered
    struct broker_watch *watch;      // in the decision
    broker_summary *summary;         // the same
    const struct broker_load *load;  // NULL: none
    bool fresh;                      // the report is recent and shows the last round
    struct model_disk **disks;       // for each directory of the report; NULL unless it is up and has one
    struct model_disk *landing;      // where it puts a new replica; NULL nowhere
    const char *closed;              // why it takes no replicas, to follow "broker N "; NULL: it does
    bool closed_briefly;             // that ends by itself
    bool last_resort;                // although closed, it takes a needed copy that no other broker can
    struct shedding shedding;
    int64_t preferred_traffic; // of the partitions that prefer it
};

// Why a partition is not moved. Of several reasons the earliest counts, so the order matters.
enum skip {
    // Nothing moves it.
    SKIP_PLANNED,
    SKIP_NO_LEADER,
    SKIP_PINNED,
    SKIP_DAMAGED,
    SKIP_UNMEASURED,
    // A lost broker in the target of its reassignment is replaced.
    SKIP_COPYING,
    // Its lost replicas are replaced. A reassignment that only removes replicas, as a withdrawn move may,
    // waits for all others to be in sync, so healing takes it over.
    SKIP_SHRINKING,
    SKIP_ASKED,
    // Its preferred leader may change too.
    SKIP_CUTOFF,
    SKIP_TRANSFER,
    SKIP_FAILING,
    SKIP_BACKING_OFF,
    // It also leaves a disk that is above the urgent mark.
    SKIP_RESTING,
    // It leaves any full disk.
    SKIP_DEGRADED,
    // The rest is found by the goals.
    SKIP_CHOSEN,
    SKIP_LOST_TARGET,
    SKIP_FULL_TARGET,
    SKIP_TOO_FEW_BROKERS,
    SKIP_TOO_FEW_RACKS,
    SKIP_NO_ROOM,
    SKIP_HOME_FULL,
    SKIP_NONE
};

struct model_partition {
    const struct image_topic *topic;
    const struct image_partition *state;
    partition_id index;
    struct broker_list replicas; // once its reassignment and the autopilot's pending move have ended
    int64_t size;                // bytes of one replica
    int64_t write_rate;          // bytes per second
    enum skip skip;              // SKIP_NONE: it is free to move
    int64_t rest_ms;             // left of its rest after a move
    enum choice choice;
    struct home home;
    struct setback setback;
    int64_t backoff_ms;            // left of that
    const struct plan_move *own;   // the autopilot's move in the plan; NULL none
    const struct plan_move *asked; // an operator's
    bool own_runs, asked_runs;     // else they are pending
    bool has_lost;                 // a replica that it keeps is lost
    bool stalls;                   // copies of its topic have stalled lately
};

// A move that a goal wants.
struct offer {
    struct model_partition *partition;
    struct plan_move move;
};

struct model {
    struct autopilot_decision *d;
    struct controller context;    // image, options and the scratch arena; no sessions
    struct hold hold;             // under one, the goals are only asked what a confirmation would start
    struct model_broker *brokers; // these three are as many as d->watch.brokers, in its order
    struct planner_broker *plan_brokers;
    int32_t brokers_count;
    struct model_disk *disks;
    int32_t disks_count;
    int32_t optional_mark;              // up to which optional moves fill a disk
    struct model_partition *partitions; // these two are adjacent by topic
    struct planner_partition *plan_partitions;
    int32_t partitions_count;
    struct hmap topics; // id -> its model_partition pointers, by index
    bool plan_active;
    int32_t own_moves[AUTOPILOT_GOALS]; // in the plan, by goal; the first is their sum
    int32_t out_of_sync;                // partitions that wait for a replica that is not lost
    struct offer *offers;               // of the goal that is being tried; at most one for each partition
    int32_t offers_count;
    bool unhindered;                    // the planner is only asked what it would do if all disks had room
    const struct model_broker *busiest; // NULL: no broker is busy
};

void model_build(struct model *m, struct autopilot_decision *d, struct arena *scratch);
void model_fini(struct model *m);
struct model_broker *model_broker(const struct model *m, broker_id id); // NULL: it is unknown
struct model_partition *model_partition(const struct model *m, struct uuid topic,
                                        partition_id index); // the same
// Time until the replicas that a broker is missing count as lost; not positive once they do.
int64_t model_countdown(const struct model *m, const struct model_broker *b);
// Whether the replica has been away, or in a failed directory, for long enough to be replaced.
bool model_is_lost(const struct model *m, const struct image_partition *p, broker_id id);
// The broker's report of a replica; NULL if it has none, or `b` is NULL.
const replica_load *model_report(const struct model_broker *b, const struct model_partition *p);

void model_add_disks(struct model *m, struct model_broker *b);
// After all disks are added and the brokers' roles are known.
void model_set_optional_mark(struct model *m);
// Bytes that a disk can take until it is `mark` points above the high mark.
int64_t model_disk_room(const struct model *m, const struct model_disk *disk, int32_t mark);
// Bytes by which it stays above such a mark even after what is leaving it has gone.
int64_t model_disk_excess(const struct model *m, const struct model_disk *disk, int32_t mark);
int32_t model_disk_percent(const struct model_disk *disk);
// The broker's directory that has the most room below that mark, and at least `size`; -1 if there is none.
int32_t model_roomiest_dir(const struct model *m, const struct model_broker *b, int64_t size, int32_t mark);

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
static inline struct planner_partition *model_plan_of(const struct model *m, const struct model_partition *p)
{
    return &m->plan_partitions[p - m->partitions];
}

#endif
