// SPDX-License-Identifier: Apache-2.0
// The replica manager's own struct, shared by its files and by upkeep.
#ifndef KRAFT_SERVER_REPLICA_INTERNAL_H
#define KRAFT_SERVER_REPLICA_INTERNAL_H

#include "core/base/hmap.h"
#include "core/base/node.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/replica_observer.h"
#include "core/server/replica_manager/undo/replica_removed.h"

#define RESTORE_ADVICE                                                                                       \
    "If it is a backup: stop the broker, remove the backup's partition.metadata, and put it in place again"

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

// Something that was taken out of a log and is removed from the disk once its delay is over.
struct pending_deletion {
    struct pending_deletion *next; // list
    mono_us due;                   // when
    bool has_failed;               // so `due` holds on a full disk too

    struct plog_pending_deletion files; // segments; count 0: a partition's directory instead
    struct pending_segments segments;   // the same, for an undo
    int64_t grace_ms;                   // after which an undo looks at them again; 0 never
    mono_us grace_end;                  // of that time
    int64_t rest_ms;                    // of their delay, once that is over
    struct log_dir *dir;                // where that is; NULL for segments
    char *topic;                        // whose; own copy
    partition_id partition;             // "
    int64_t bytes;                      // of that directory
    char uuid_text[33];                 // as plog_delete was given it
};

// A partition of a stalled directory that is no longer in the table.
struct stranded {
    struct stranded *next;       // list
    struct partition *partition; // one reference
};

// A replica that has no log yet, because its name is not free or its kept log could not be opened.
struct postponed_replica {
    struct list_node link;
    struct uuid topic_id;
    partition_id index;
    bool is_new; // this process has seen the partition's creation
};

struct replica_manager {
    struct broker_env *env;   // which it completes
    struct file_cache *files; // descriptors of all logs
    struct replica_dir *dirs; // as in settings.log_dirs
    unsigned dirs_count;
    struct mutex lock;                  // guards `topics` and `pending_deletions`
    struct hmap topics;                 // topic id -> topic_replicas
    struct hmap stored;                 // name -> stored_log; used by the applying thread only
    struct replica_observer *observers; // constant from the first image on
    atomic_uint removals;               // partitions that left `topics` so far; written under `lock`
    struct removed_replica *removed;    // the latest of them, for the loops' caches; under `lock`
    struct stranded *stranded;          // closed with the manager
    bool opened;                        // replica_manager_open has succeeded
    struct list postponed;       // of struct postponed_replica; belongs to the thread that applies images
    _Atomic mono_us retry_at;    // when those are tried again; 0: there are none
    atomic_bool has_freed_names; // since they last were
    struct retirement_queue *retirements;       // for each directory
    _Atomic log_offset stored_end;              // see replica_manager_set_stored_end
    bool seen_image;                            // the first image was applied
    struct pending_deletion *pending_deletions; // to be removed later
    atomic_bool timed_flush;                    // some topic has flush.ms: look every second

    struct replica_aside *aside;               // sums of what is set aside
    struct replica_kept *kept;                 // what is kept for an undo
    struct replica_retention *retention;       // the clocks that retention goes by
    struct retention_report *retention_report; // what it has deleted too early
    struct premature_expiries *premature_expiries;
    struct unacknowledged_tails *unacknowledged; // as the last process has left them; constant

    // Directories for replicas that are not here yet (replica_placement.c).
    struct list interrupted;         // moves; until the first image
    struct list planned_moves;       // placement; see replica_plan_move
    struct list preferences;         // oldest first; under `lock`
    struct hmap preferences_by_name; // the same
};

// ---- replica_group_sync.c ----
enum group_sync_chore {
    GROUP_SYNC_CREATE = 1,   // journal_keeper_want
    GROUP_SYNC_REVIEW = 2,   // journal_keeper_review
    GROUP_SYNC_CHECK = 4,    // journal_keeper_check
    GROUP_SYNC_NOTE_STOP = 8 // log_synced_note_stop
};
struct group_sync *group_sync_create(struct replica_manager *m, struct log_dir *dir, struct flusher *flusher);
void group_sync_destroy(struct group_sync *c); // after the pools have stopped; NULL allowed
void group_sync_want(struct partition *p);     // broker_env.want_flush: joins the directory's group sync
// p->flushes_served are done. Gives up the queue's reference, unless more were asked for meanwhile.
void group_sync_release(struct partition *p);
void group_sync_ask(struct group_sync *c, enum group_sync_chore chore); // any thread

// ---- replica_journal.c: for the group sync, on its thread ----
struct journal_keeper;
// Free it with mem_free, after the pools have stopped.
struct journal_keeper *journal_keeper_create(struct replica_manager *m, struct log_dir *dir,
                                             struct flusher *flusher);
void journal_keeper_want(struct journal_keeper *k);    // a log would use a journal
void journal_keeper_written(struct journal_keeper *k); // after each group
void journal_keeper_check(struct journal_keeper *k);   // every second
void journal_keeper_review(struct journal_keeper *k);  // its job has ended; may write the journal

// replica_manager.c: tables of topic_replicas. `put` takes over a reference and returns the one it replaces.
struct partition *replica_table_get(const struct hmap *topics, struct uuid topic_id, partition_id index);
struct partition *replica_table_put(struct hmap *topics, struct partition *p);
// replica_flush.c
// What waits for a flush is in the log: the answer must not say that it is not, or a producer would send it
// once more under a new epoch.
int16_t flush_error(int err);
struct flusher *flusher_create(struct replica_manager *m, struct log_dir *dir);
void flusher_destroy(struct flusher *f); // after the pools have stopped; NULL allowed
// From the group sync, which gets them back. They are linked by `flush_link`.
void flusher_take(struct flusher *f, struct list *partitions, unsigned count);
void flusher_sweep(struct flusher *f); // flushes what nobody waits for, on its pool. Any thread
void flusher_stop(struct flusher *f); // ends the freeing of the journal, which would delay a stop. Any thread
bool flusher_is_stopping(const struct flusher *f);
int16_t replica_flush_partition(struct partition *p, struct wake_list *wl); // one partition, the three steps
// These block. The first flushes up to the present log end. The second syncs the file system for all, and
// returns false if some are left for the first.
bool replica_flush_to_end(struct partition *p);
bool flusher_flush_together(struct flusher *f, struct partition *const *partitions, size_t count);
// replica_removal.c
bool replica_removal_due(struct replica_manager *m);
void replica_removal_run(struct replica_manager *m);            // removes what has waited long enough; blocks
void replica_pending_deletion_free(struct pending_deletion *d); // not its segments
// The first takes over the lists of `files`. It needs p->lock, and the io_lock under which they left the log.
// The second must follow, with no lock held, and blocks.
struct pending_deletion *replica_defer_deletion_begin_locked(struct partition *p,
                                                             const struct plog_pending_deletion *files);
void replica_defer_deletion_finish(struct replica_manager *m, struct pending_deletion *d);
// What plog_delete has left of a partition.
void replica_defer_deletion_directory(struct replica_manager *m, struct log_dir *dir, const char *topic,
                                      partition_id partition, const char uuid_text[33], int64_t delay_ms,
                                      int64_t bytes);
// replica_placement.c
void replica_placements_init(struct replica_manager *m);
void replica_placements_fini(struct replica_manager *m);
int replica_take_preferred_dir(struct replica_manager *m, struct slice topic, partition_id index); // -1 none
// At startup: `dir` holds the future log of a move that a stop or crash interrupted.
void replica_note_interrupted_move(struct replica_manager *m, unsigned dir, const char *name,
                                   struct uuid topic_id, partition_id index);
// After the first image: calls `move` for those that are still wanted, and removes the others. Blocks.
void replica_resume_moves(struct replica_manager *m, int16_t (*move)(struct partition *p, unsigned dir));
// Both on the thread that applies images: notes a move of a new replica, and starts those once it has its
// role.
void replica_plan_move(struct replica_manager *m, struct uuid topic_id, partition_id index, unsigned dir);
void replica_start_planned_moves(struct replica_manager *m,
                                 int16_t (*move)(struct partition *p, unsigned dir));
// replica_open.c
int replica_dirs_open(struct replica_manager *m, struct errmsg *msg);
// replica_settings.c
void replica_read_settings(struct replica_manager *m, const struct image *image);
// replica_apply.c
void replica_notify(struct replica_manager *m, const struct role_change *change);
// replica_stored.c
void replica_random_hex(struct replica_manager *m, char out[33]); // for the name of a retired directory
void replica_retire_strays(struct replica_manager *m);

#endif
