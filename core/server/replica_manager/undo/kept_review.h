// SPDX-License-Identifier: Apache-2.0
// The state of the reviews of kept logs (replica_kept.h), for the files that make them.
#ifndef KRAFT_SERVER_REPLICA_MANAGER_UNDO_KEPT_REVIEW_H
#define KRAFT_SERVER_REPLICA_MANAGER_UNDO_KEPT_REVIEW_H

#include "core/controller/undo/history.h"
#include "core/controller/undo/kept_topic.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "storage/undo/kept_list.h"
#include "storage/undo/kept_room.h"

// A report about one event, with one detail.
struct kept_report {
    log_offset id;
    enum event_type type;
    struct uuid topic_id;
    struct slice key; // constant
    char *value;
};

#define KEPT_SENDINGS_MAX 64 // reports in flight, which share the controller's syncs

struct kept_sending {
    struct replica_kept *k; // NULL: the place is free
    char *value;            // that `detail` points to
    struct kp_report_history_request report;
    struct kp_report_history_request_detail detail;
};

struct kept_dir {
    struct kept_logs logs;
    uint64_t bytes;     // of those
    bool is_listed;     // `logs` lacks nothing
    mono_us full_since; // 0: it is not full
    struct kept_freed freed;
};

struct replica_kept {
    struct replica_manager *manager;

    struct mutex lock;           // guards this group
    const struct image *latest;  // the image that is being applied, or was last; NULL before the first
    const struct image *applied; // the last one that was applied in full
    struct hmap changed_events;  // ids, up to that image
    int64_t deletions;           // events of that type in it
    struct strbuf due;           // of struct kept_report, to be sent
    struct strbuf sizes;         // of struct kept_size
    log_offset sizes_up_to;      // see replica_kept_sizes

    atomic_bool changed;      // an event has, since the last review began
    atomic_bool expiry_due;   // for all kept segments
    atomic_int expiry_holds;  // see replica_kept_hold_expiry
    atomic_bool has_logs;     // as of the last review
    atomic_bool has_evicted;  // since the start
    _Atomic mono_us next;     // when a review is due in any case; 0 never
    _Atomic uint64_t process; // 0 until it is needed

    // Only reviews use these.
    struct kept_dir *dirs;   // as in log.dirs
    struct hmap open_events; // ids of those that the next review looks at
    struct hmap evicted;     // ids of the removals whose eviction the image does not show yet
    mono_us next_scan;
    bool told_worth;                       // the last review
    mono_us first_unsynced, last_unsynced; // changes of logs; 0 none

    struct kept_sending sendings[KEPT_SENDINGS_MAX]; // these belong to the scheduler's loop
};

struct review {
    struct replica_manager *m;
    struct replica_kept *k;
    const struct image *applied; // NULL before the first
    log_offset retired;          // the lists have the logs of all deletions up to this one
    bool is_complete;            // all directories are listed
    bool can_report;             // no controller of Kafka would refuse to hear of expiry and worth
    bool tells_worth;            // the history has many deletions
    struct strbuf due;           // of struct kept_report
    struct arena arena;
};

// replica_kept.c: brings the lists and the sizes up to date.
void kept_review_refresh(struct review *r);

// kept_eviction.c
bool kept_eviction_is_due(struct replica_manager *m);
void kept_eviction_run(struct review *r);
struct kept_worth kept_worth_here(const struct review *r, const struct event *deletion);

// kept_expiry.c: removes the segments of a removal's log that the topic would no longer have without it.
void kept_expiry_run(struct review *r, const struct event *e, unsigned dir, struct kept_log *log);

// kept_reports.c
// Adds what the controller must learn of the event to r->due. True: it waits for a report, now or later.
bool kept_reports_add(struct review *r, const struct event *e);
void kept_reports_send(struct replica_kept *k); // on the scheduler's loop
void kept_reports_free(struct strbuf *reports);

#endif
