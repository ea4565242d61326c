// SPDX-License-Identifier: Apache-2.0
// One entry of log.dirs: its lock, its checkpoints, its clean-stop marks, the partitions in it, and whether
// it is online.
//
// Life: log_dir_open (locks, reads checkpoints and marks, deletes the marks), log_dir_list (what is there),
// plog_open for each, journal_replay and log_dir_loaded once all were opened; then log_dir_checkpoint from
// time to time, and at the end plog_close of each and log_dir_close. `meta.properties` belongs to
// storage/format/meta_properties.h. Any thread unless it says otherwise: the directory has a mutex of its own
// (taken after a partition's, never held over I/O of others).
#ifndef KRAFT_STORAGE_LOG_DIR_H
#define KRAFT_STORAGE_LOG_DIR_H

#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/base/uuid.h"
#include "storage/file_cache.h"
#include "storage/vfs.h"

struct log_dir;
struct partition_log;

struct budget_share;
struct log_dir_options {
    struct vfs *fs;           // the real disk or a test's
    const char *path;         // the directory; made if missing
    struct uuid id;           // directory.id of meta.properties; zero if it does not matter
    struct file_cache *files; // descriptors, shared by the node; outlives the directory
    uint64_t reserve_bytes;   // size of the reserve file that is given up on a full disk so that recovery can
                              // run; 0 none
    uint64_t keep_free_bytes; // appends to partitions leave this much free space (ERR_NOSPACE); 0 no limit
    struct budget_share *producers_budget; // memory for producer state; NULL: no limit
    bool metadata_only;                    // the directory has no partitions to describe
    bool tiering;                          // Kafka may have tiered partitions in it (log_foreign.h)
    // Called once, from any thread, when the directory goes offline; may be NULL. Must not call back into
    // storage.
    void (*offline)(void *data, struct log_dir *dir, const char *reason);
    // Called whenever log_dir_is_full changes.
    void (*space_changed)(void *data, struct log_dir *dir);
    // Called when files that are not a log's own were in its place, and are now the stray `name`.
    void (*set_aside)(void *data, struct log_dir *dir, const char *name, const char *reason);
    // Calls `work` for each index below `count` at once, and waits for all calls. NULL: they take turns.
    void (*run_parallel)(void *data, unsigned count, void (*work)(void *work_data, unsigned index),
                         void *work_data);
    void *data;
};
// ERR_LOCKED: another process uses it. A checkpoint file that cannot be read counts as empty and makes the
// directory unclean; log_dir_warning says so. Slow.
int log_dir_open(const struct log_dir_options *opts, struct log_dir **out, struct errmsg *msg);

const char *log_dir_path(const struct log_dir *d);
const char *
log_dir_warning(const struct log_dir *d); // what was wrong with its files at the start; "" nothing
struct vfs *log_dir_fs(const struct log_dir *d);
struct uuid log_dir_id(const struct log_dir *d);
bool log_dir_was_clean(const struct log_dir *d); // .kafka_cleanshutdown was there
broker_epoch log_dir_previous_epoch(
    const struct log_dir *d); // broker epoch in it; -1 when it was not there (BrokerRegistration)

// ---- contents ---------------------------------------------------------------------------------------------
enum log_dir_kind {
    LOG_DIR_PARTITION, // TOPIC-N
    LOG_DIR_DELETED,   // TOPIC-N.UUID-delete: finish the removal (log_dir_remove_pending)
    LOG_DIR_STRAY,     // TOPIC-N.UUID-stray
    LOG_DIR_FUTURE,    // TOPIC-N.UUID-future
    LOG_DIR_HELD,      // TOPIC-N that must not be opened (log_foreign.h)
    LOG_DIR_FOREIGN,   // no partition directory: leave alone
};
struct log_dir_entry {
    enum log_dir_kind kind;
    char name[256];  // directory name
    char topic[250]; // for partitions
    partition_id partition;
    struct uuid topic_id; // zero unless the manifest has it
    bool clean;           // no scan is needed
    bool from_manifest;   // the manifest describes it
};
// Calls `each` for every partition directory (the metadata log included), without a look into any. A non-zero
// answer ends the walk and is returned. Slow.
int log_dir_list(struct log_dir *d, int (*each)(void *data, const struct log_dir_entry *e), void *data,
                 struct errmsg *msg);
// Takes over the manifest entry of partition `name` from `from`, if `d` does not expect that partition: it
// was moved by hand, and opens as after a clean stop, with *topic_id. Call it before any log is opened.
bool log_dir_take_expected(struct log_dir *d, const struct log_dir *from, const char *name,
                           struct uuid *topic_id);
// "TOPIC-N" with N a number without sign or leading zeros; the last dash counts. False: no such name.
bool log_dir_parse_name(const char *name, char topic[250], partition_id *partition, enum log_dir_kind *kind);

// All logs were opened: from now on a clean stop may be marked (KAFKA-15375).
void log_dir_loaded(struct log_dir *d);

// Writes recovery-point, replication (high watermark) and log-start checkpoints, those that changed. Slow.
int log_dir_checkpoint(struct log_dir *d, struct errmsg *msg);
// Like log_dir_checkpoint, but it also waits for the write of another thread. Slow.
int log_dir_checkpoint_now(struct log_dir *d, struct errmsg *msg);
int log_dir_checkpoint_hw(struct log_dir *d, struct errmsg *msg); // only the high watermarks (every 5 s)
// Writes all checkpoints after a log was cut, or a start would report a loss or use the former start.
int log_dir_checkpoint_after_cut(struct log_dir *d, struct errmsg *msg);
// syncfs: for many dirty logs at once. Slow.
// ERR_UNSUPPORTED: it proves nothing on this file system, so sync each log.
int log_dir_sync_all(struct log_dir *d, struct errmsg *msg);
// The fallback for ERR_UNSUPPORTED of log_dir_sync_all. It hides errors, so it only speeds up later flushes.
void log_dir_write_all(struct log_dir *d);

// Renames a partition directory to TOPIC-N.UUID-SUFFIX (stray or delete); no log may be open there. Slow.
int log_dir_retire(struct log_dir *d, const char *name, const char *uuid_text, enum log_dir_kind kind,
                   struct errmsg *msg);
// Makes the renames of plog_delete_unsynced durable, with one sync for all. Slow.
int log_dir_sync_retired(struct log_dir *d, struct errmsg *msg);
// Removes every *-delete directory but the kept logs. Slow. Returns how many in `*removed` (may be NULL).
int log_dir_remove_pending(struct log_dir *d, unsigned *removed, struct errmsg *msg);
// Removes the directory that plog_delete has left of this partition. Slow. ERR_NOTFOUND: there is none.
int log_dir_remove_deleted(struct log_dir *d, const char *topic, partition_id partition,
                           const char *uuid_text, struct errmsg *msg);

// ---- health -----------------------------------------------------------------------------------------------
bool log_dir_is_offline(const struct log_dir *d);
const char *log_dir_offline_reason(const struct log_dir *d); // "" while online
void log_dir_offline(struct log_dir *d, const char *fmt, ...)
    __attribute__((format(printf, 2, 3))); // first reason counts
// Takes a directory offline without touching it, for a disk that does not respond.
void log_dir_abandon(struct log_dir *d, const char *reason);
// Whether `d` is on a file system that could not be synced, as `failed` has found. What was not on the disk
// is lost then for both, and the next sync says nothing of it.
bool log_dir_lost_with(const struct log_dir *d, const struct log_dir *failed);
bool log_dir_shares_disk(const struct log_dir *d, const struct log_dir *other);    // the same file system
int log_dir_space(struct log_dir *d, uint64_t *free_bytes, uint64_t *total_bytes); // as df says
// The same for deciding whether something fits: kept logs go when their room is needed (kept_room.h).
int log_dir_room(struct log_dir *d, uint64_t *free_bytes, uint64_t *total_bytes);
uint64_t log_dir_kept_bytes(const struct log_dir *d); // the size of this directory's kept logs
// How much of the kept logs on its whole file system would go for room.
uint64_t log_dir_evictable_bytes(const struct log_dir *d);
// Whether a write has found no space. Smaller writes may succeed, so only log_dir_review_space ends that.
bool log_dir_is_full(const struct log_dir *d);
// A full directory has room again once LOG_DIR_FULL_REVIEWS calls in a row have found free space, and no
// write has failed in between. Slow.
#define LOG_DIR_FULL_REVIEWS 3
void log_dir_review_space(struct log_dir *d);
int log_dir_reserve_restore(struct log_dir *d,
                            struct errmsg *msg); // makes the reserve file anew when there is room. Slow.

// ---- the end ----------------------------------------------------------------------------------------------
// Clean
// stop: call after plog_close of every log. Writes checkpoints, manifest and, if log_dir_loaded was called,
// everything closed without error and the directory is online, .kafka_cleanshutdown with the broker epoch,
// last of all. Unlocks and frees. Slow.
int log_dir_close(struct log_dir *d, broker_epoch epoch, struct errmsg *msg);
#define LOG_DIR_SAME_EPOCH (-2)       // as `epoch`: the one that the directory was opened with
void log_dir_drop(struct log_dir *d); // unlocks and frees without writing (logs must be dropped before)

#endif
