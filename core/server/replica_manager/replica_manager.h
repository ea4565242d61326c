// SPDX-License-Identifier: Apache-2.0
// This broker's partitions: opened, created, changed and deleted as the image says.
//
// Life: replica_manager_open (locks and lists the log directories, opens what they hold, recovers what was
// not stopped cleanly), then replica_manager_apply for each new image, replica_manager_close.
//
// A partition that is on disk but not in the first image is stray: its directory is renamed and kept.
#ifndef KRAFT_SERVER_REPLICA_MANAGER_H
#define KRAFT_SERVER_REPLICA_MANAGER_H

#include "core/base/err.h"
#include "core/base/uuid.h"
#include "core/metadata/delta.h"
#include "core/server/partition/partition.h"
#include "storage/dir/log_dir.h"

struct broker_env;
struct node_pool;
struct replica_manager;
struct stall_guard;

// Blocks on the disk. Errors: ERR_LOCKED, ERR_IO, ERR_CORRUPT when no directory could be opened; one that
// fails among several is offline.
int replica_manager_open(struct broker_env *env, struct replica_manager **out, struct errmsg *msg);
// Clean stop: closes all logs, writes checkpoints and marks. After the loops and pools have ended.
int replica_manager_close(struct replica_manager *m, broker_epoch epoch, struct errmsg *msg);

// Notes where this node's own copy of the metadata log ended at the start. Any thread.
void replica_manager_set_stored_end(struct replica_manager *m, log_offset end);

// Follows the image. From one thread at a time, in order. False: `guard` (may be NULL) abandoned this thread;
// its successor calls replica_manager_strand and applies the same delta again.
// Postponed replicas that it creates join `delta` as new ones, for all who act on that afterwards.
bool replica_manager_apply(struct replica_manager *m, const struct image *image, struct image_delta *delta,
                           struct stall_guard *guard);
// Whether a replica waits for its name or its kept log. Once a retry is due, an image must be applied, if
// only the same one again. Any thread.
bool replica_manager_retry_is_due(const struct replica_manager *m);
bool replica_manager_has_postponed(const struct replica_manager *m);
// Replaces the partitions of a stalled directory by offline ones. May leave a thread of `pool` blocked.
void replica_manager_strand(struct replica_manager *m, const struct log_dir *dir,
                            const struct image_delta *delta, struct node_pool *pool);

// The partition with a reference for the caller, or NULL where this broker has no replica of it. Any thread.
struct partition *replica_manager_find(struct replica_manager *m, const struct uuid *topic_id,
                                       partition_id index);
// Calls `each` for every partition, with a reference held meanwhile, without locks. Any thread.
void replica_manager_each(struct replica_manager *m, void (*each)(void *data, struct partition *p),
                          void *data);

uint64_t replica_manager_dir_backlog(const struct replica_manager *m, unsigned index); // see write_behind.h

unsigned replica_manager_dirs(const struct replica_manager *m); // log directories
struct log_dir *replica_manager_dir(const struct replica_manager *m,
                                    unsigned index); // NULL: could not be opened
bool replica_manager_lacks_descriptors(const struct replica_manager *m);
bool replica_manager_dir_is_online(const struct replica_manager *m, unsigned index);
void replica_manager_note_stop(struct replica_manager *m); // log_synced_note_stop, in the background
bool replica_manager_dir_is_cordoned(const struct replica_manager *m, unsigned index);
const char *replica_manager_dir_path(const struct replica_manager *m, unsigned index); // as clients name it
int replica_manager_dir_named(const struct replica_manager *m, struct slice path);     // its index; -1 none

// The replicas that have come into this directory in spite of its cordon, and are still there. Any thread.
int64_t replica_manager_arrivals_in_cordon(struct replica_manager *m, unsigned index);
// Remembers, until the broker stops, where to create a replica that is not here yet. Any thread.
void replica_prefer_dir(struct replica_manager *m, struct slice topic, partition_id index, unsigned dir);

#endif
