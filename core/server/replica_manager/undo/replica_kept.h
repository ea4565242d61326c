// SPDX-License-Identifier: Apache-2.0
// Reviews this broker's kept logs (storage/undo/kept_log.h) against the history (kept_topic.h).
//
// A review removes the logs that no event covers, expires kept segments, evicts while a disk is short of
// room, syncs the new logs, and tells the controller which logs this broker lacks or has taken. It looks only
// at the events and logs that have changed, and at all of them now and then.
#ifndef KRAFT_SERVER_REPLICA_KEPT_H
#define KRAFT_SERVER_REPLICA_KEPT_H

#include "core/metadata/delta.h"
#include "storage/undo/kept_log.h"

struct event;
struct replica_manager;

#define REPLICA_KEPT_REVIEW_MS 250

struct replica_kept *replica_kept_create(struct replica_manager *m);
void replica_kept_destroy(struct replica_kept *k);
// At the start, before any log is opened: evicts what the disks have no room for. Blocks.
void replica_kept_open(struct replica_manager *m);

// The thread that applies images calls these before and after each.
void replica_kept_applying(struct replica_manager *m, const struct image *image);
void replica_kept_applied(struct replica_manager *m, const struct image_delta *delta);

// Any thread.
// The name of an event's kept log, which points to `topic`.
struct kept_log_name replica_kept_name(const struct event *e, partition_id index,
                                       char topic[KEPT_TOPIC_BYTES]);
void replica_kept_expiry_due(struct replica_manager *m); // after a pass of retention
// Around the keeping of several segments, between which a log would look smaller than it was.
void replica_kept_hold_expiry(struct replica_manager *m, bool holds);
bool replica_kept_has_evicted(struct replica_manager *m); // since the start
uint64_t replica_kept_process(struct replica_manager *m); // the `process` of kept_log.h
struct kept_size {
    log_offset event;
    partition_id partition;
    unsigned dir; // index in log.dirs
    uint64_t bytes;
};
// What is kept, in a row for each log, by directory and event. Free it with mem_free. No log of an event up
// to *up_to is still on its way, or in a directory that is offline.
struct kept_size *replica_kept_sizes(struct replica_manager *m, size_t *count, log_offset *up_to);
// Whether this node's own copy of the metadata log had a registration at the start but not a later event,
// which no earlier process has applied then.
bool replica_kept_is_new_event(struct replica_manager *m, broker_epoch epoch, log_offset event);

bool replica_kept_review_due(struct replica_manager *m); // on the scheduler's loop, where it sends reports
void replica_kept_review(struct replica_manager *m);     // blocks

#endif
