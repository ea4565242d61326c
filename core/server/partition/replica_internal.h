// SPDX-License-Identifier: Apache-2.0
// The replica manager's own struct, shared by its files only.
#ifndef KRAFT_SERVER_REPLICA_INTERNAL_H
#define KRAFT_SERVER_REPLICA_INTERNAL_H

#include "core/base/hmap.h"
#include "core/base/node.h"
#include "core/server/partition/broker.h"
#include "core/server/partition/log_mover.h"
#include "core/server/partition/partition_wake.h"
#include "core/server/partition/replica_manager.h"
#include "core/server/partition/replica_observer.h"
#include "core/server/scheduler/scheduler.h"

// The partitions of one topic that this broker has.
struct topic_replicas {
    struct uuid id;           // topic id
    struct partition **slots; // by partition index; NULL: no replica here
    int32_t slots_count;      // room of `slots`
    int32_t used;             // slots that are not NULL
};

// A log that was on disk at the start and no image has claimed yet.
struct stored_log {
    char *name;                // "TOPIC-N"; the key
    struct partition_log *log; // opened and recovered
    unsigned dir;              // directory it is in
    struct stored_log *twin;   // of the same name in another directory; NULL: none
};

// A directory of log.dirs.
struct replica_dir {
    struct log_dir *dir;               // NULL: could not be opened
    struct uuid id;                    // directory.id
    atomic_int partitions;             // logs in it: new ones go where there are fewest
    atomic_bool cordoned;              // listed in cordoned.log.dirs
    struct flusher *flusher;           // NULL without `dir`
    struct write_behind *write_behind; // the same
    struct node_pool *files_pool;      // creates the files that appends wait for
};

// Something that was taken out of a log and is removed from the disk once its delay is over.
struct doomed {
    struct doomed *next;      // list
    mono_us due;              // when
    struct plog_doomed files; // segments; count 0: a partition's directory instead
    struct log_dir *dir;      // where that is; NULL for segments
    char *topic;              // whose; own copy
    partition_id partition;   // "
    char uuid_text[33];       // as plog_delete was given it
};

// A partition of a stalled directory that is no longer in the table.
struct stranded {
    struct stranded *next;       // list
    struct partition *partition; // one reference
};

struct replica_manager {
    struct broker *broker;              // whose
    struct file_cache *files;           // descriptors of all logs
    struct replica_dir *dirs;           // as in settings.log_dirs
    unsigned dirs_count;                // number of them
    struct mutex lock;                  // guards `topics` and `doomed`
    struct hmap topics;                 // topic id -> topic_replicas
    struct hmap stored;                 // name -> stored_log; used by the applying thread only
    struct replica_observer *observers; // constant from the first image on
    struct log_tail_counts tails;       // partitions whose log_tail holds memory
    atomic_uint removals;               // partitions that left `topics` so far; written under `lock`
    struct removed_replica *removed;    // the latest of them, for the loops' caches; under `lock`
    struct stranded *stranded;          // closed with the manager
    bool seen_image;                    // the first image was applied
    _Atomic leader_epoch generation;    // of the metadata (core/recovery/generation.h)
    struct doomed *doomed;              // to be removed later
    struct scheduler scheduler;         // of background work, on the first data loop
    struct cleaner *cleaner;            // compaction; NULL until upkeep starts
    atomic_bool timed_flush;            // some topic has flush.ms: look every second
    unsigned flush_looks;               // times that the flush upkeep ran

    struct replica_aside *aside;         // sums of what is set aside
    struct replica_retention *retention; // the clocks that retention goes by

    struct throttle throttles[THROTTLE_KINDS]; // of replication and moves
    struct log_mover *mover;                   // moves between log directories
    struct damage_tracker *damage;             // suspected and known damage
    struct realigner *realigner;               // for replicas that need their remote tier
    struct scrubber *scrubber;                 // checks the logs in the background
    struct remote_cache *remote;               // of remote reads; NULL without an object store
    struct traffic *traffic;                   // counters per topic
};

// replica_manager.c: tables of topic_replicas. `put` takes over a reference and returns the one it replaces.
struct partition *replica_table_get(const struct hmap *topics, struct uuid topic_id, partition_id index);
struct partition *replica_table_put(struct hmap *topics, struct partition *p);
struct replica_dir *replica_dir_of(struct replica_manager *m, const struct log_dir *dir); // one of its own
// replica_flush.c
struct flusher *flusher_create(struct replica_manager *m, struct log_dir *dir);
void flusher_destroy(struct flusher *f); // after the pools have stopped; NULL allowed
void flusher_sweep(struct flusher *f);   // flushes what nobody waits for, on its pool. Any thread
int16_t replica_flush_partition(struct partition *p, struct wake_list *wl); // one partition, the three steps
// replica_upkeep.c
void replica_retain(struct replica_manager *m, struct partition *p); // one retention step; blocks
void replica_doomed_free(struct doomed *d);                          // not its segments
void replica_doom_segments(struct replica_manager *m, struct plog_doomed *files);
// What plog_delete has left of a partition.
void replica_doom_directory(struct replica_manager *m, struct log_dir *dir, const char *topic,
                            partition_id partition, const char uuid_text[33], int64_t delay_ms);
// replica_open.c
int replica_dirs_open(struct replica_manager *m, struct errmsg *msg);
// replica_settings.c
void replica_read_settings(struct replica_manager *m, const struct image *image);
// replica_apply.c
void replica_random_hex(struct replica_manager *m, char out[33]); // for the name of a retired directory
void replica_notify(struct replica_manager *m, const struct role_change *change);
void replica_retire_strays(struct replica_manager *m);

#endif
