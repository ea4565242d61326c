// SPDX-License-Identifier: Apache-2.0
// Inside of a log directory: its struct, and what logs ask of it.
#ifndef KRAFT_STORAGE_LOG_DIR_IMPL_H
#define KRAFT_STORAGE_LOG_DIR_IMPL_H

#include <stdatomic.h>
#include "core/base/thread_slot.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/mutex.h"
#include "storage/dir/log_dir.h"
#include "storage/dir/log_origin.h"
#include "storage/log/log_verdict.h"
#include "storage/layout.h"
#include "storage/format/manifest.h"

#define LOG_DIR_LOCK_NAME ".lock"
#define LOG_DIR_RESERVE_NAME ".kraft-reserve"
#define LOG_DIR_FAILED_SYNC_NAME ".kraft-doubt"
#define LOG_DIR_NAME_BYTES 300 // "TOPIC-N.UUID-delete" before it is capped, with its NUL

// What was checkpointed for a partition, or what it was when it was closed.
struct log_dir_saved {
    char *name;       // "TOPIC-N"; mem_alloc; key of the map
    size_t topic_len; // bytes of TOPIC in it
    partition_id partition;
    log_offset recovery, watermark, start; // -1: not in that file
    log_offset clean_offset;               // of the cleaner checkpoint; 0: not in it
    leader_epoch watermark_epoch;          // see log_watermark.c; -1 none
    bool damaged;                          // the log was closed with a damaged range
    bool manifest;                         // the rest is known as well
    bool changed;                          // written to since the directory was opened
    struct uuid topic_id;                  // zero: not known
    log_offset first_base;                 // -1 not known
    struct log_expected expected;          // as in the manifest
};

// A log that was retired: its entries stay in the checkpoint files until they are written next.
struct log_dir_gone {
    bool left_out; // of the checkpoint that is being written
    char name[];   // "TOPIC-N"; key of the map
};

enum log_dir_phase {
    LOG_DIR_LOADING,       // the logs of the start are being opened
    LOG_DIR_AWAITING_SYNC, // the same, and the journal's replay will then sync all recovered logs at once
    LOG_DIR_LOADED,        // log_dir_loaded was called
};

struct log_dir {
    struct vfs *fs;
    char *path;               // mem_alloc
    struct file_cache *files; // the node's
    struct uuid id;           // directory.id
    struct vfs_file *lock;    // held while the directory is open
    void (*offline)(void *data, struct log_dir *dir, const char *reason);
    void (*space_changed)(void *data, struct log_dir *dir);
    void (*set_aside)(void *data, struct log_dir *dir, const char *name, const char *reason);
    void (*run_parallel)(void *data, unsigned count, void (*work)(void *work_data, unsigned index),
                         void *work_data);
    void *data;
    struct mutex mutex;              // around the lists and maps below
    struct list logs;                // open logs
    struct hmap saved;               // name -> struct log_dir_saved: as read at the start
    struct hmap closed;              // the same, as logs were closed
    struct hmap withheld;            // the same, of partitions that stay untouched; constant after the start
    struct hmap gone;                // name -> struct log_dir_gone: the checkpoint files may still have it
    struct hmap kept_changes;        // the names of kept logs that kept_logs_refresh has yet to look at
    struct hmap list_crcs;           // of the previous process, until all logs are open (shm_checkpoint.c)
    struct hmap losses;              // name -> a log that lost records (log_dir_losses.c)
    bool losses_changed;             // since their file was written
    bool rewritten;                  // the checkpoint files are no longer those of the start
    bool lacks_starts;               // the start has found no usable checkpoint of the log starts
    bool metadata_only;              // see log_dir_options
    enum log_origin origin;          // of this start; constant after log_dir_open
    bool had_failed_sync;            // the page cache may hold what the disk never got
    enum log_dir_phase phase;        // of the start
    bool close_unsynced;             // closed logs wrote files that were not synced
    bool close_failed;               // a log was not closed cleanly
    struct mutex writer;             // held by the thread that writes checkpoints; taken before `mutex`
    bool has_cleaner_file;           // a cleaner checkpoint may exist; under `writer`
    broker_epoch previous;           // of the mark; -1 none
    broker_epoch intact;             // see shm_checkpoint_intact_epoch
    _Atomic broker_epoch last_epoch; // this process's registration, or until then `intact`
    struct synced_file *synced;      // log_synced.h
    struct log_journal *_Atomic journal;   // log_journal.h; NULL until it is used
    struct journal_found *journal_found;   // of the last process, until it is replayed; may be NULL
    atomic_bool journal_was_incomplete;    // see journal_replay.h
    atomic_bool journal_was_damaged;       // see log_journal.h
    struct vfs_memory *shm_early;          // until all logs are open; may be NULL
    struct vfs_memory *_Atomic shm;        // may be NULL
    struct errmsg warning;                 // what was wrong with the files at the start; "" nothing
    uint64_t reserve_bytes;                // size of the reserve file; 0 none
    atomic_bool reserve_there;             // the reserve file exists
    struct budget_share *producers_budget; // NULL: no limit
    uint64_t keep_free_bytes;              // free space that appends leave; 0 no limit
    _Atomic uint64_t kept_bytes;           // of its kept logs (kept_room.h)
    _Atomic uint64_t evictable_bytes;      // of those on its file system, less what may always stay
    _Atomic uint64_t available_seen;       // free bytes, when an append or the journal last looked
    _Atomic int64_t room;                  // bytes that may be appended before the file system is asked again
    _Atomic int64_t room_lump;             // how much of it a loop takes ahead
    struct slot_counter room_taken[THREAD_SLOTS]; // what each thread slot has taken from `room` and not used
    uint64_t device;                              // file system that it is on
    struct mutex sync_all;  // around a sync of `device`, because the kernel reports an error once
    atomic_bool fs_lost;    // such a sync has failed
    atomic_bool is_offline; // for the life of the process
    atomic_bool reason_set; // `reason` is being or was written
    atomic_bool abandoned;  // it went offline without the failed-sync file
    struct errmsg reason;   // why
    atomic_uint full;       // reviews that it still needs to have room again
    atomic_uint retired, retired_synced; // directories that were renamed; how many of them durably
    atomic_bool has_kept_changes;
    atomic_bool touched_hw, touched; // checkpointed values have changed
};

void log_dir__attach(struct log_dir *d, struct partition_log *log);
void log_dir__detach(struct log_dir *d, struct partition_log *log);
void log_dir__note_closed(struct log_dir *d, const struct partition_log *log,
                          bool good);                                 // for the checkpoints and the manifest
int log_dir__sync_each_closed(struct log_dir *d, struct errmsg *msg); // where log_dir_sync_all is unsupported
// Flushes loaded logs that no other thread uses, in as many syncs in a row as one of them takes. After
// ERR_NOSPACE and ERR_BUSY, some of them are not flushed.
int log_dir__flush_together(struct log_dir *d, struct partition_log *const *logs, size_t count,
                            struct errmsg *msg);
int log_dir__sync_files(struct log_dir *d, const char *name); // of one directory in it, if that exists
// Whether the directory is offline, or another thread is taking it offline.
bool log_dir__has_failed(const struct log_dir *d);
// Creates an abandoned directory's failed-sync file. Call it on the thread of the failed sync or write-back.
void log_dir__note_failed_sync(struct log_dir *d);
// Removes the failed-sync file, once recovery has written the page cache again and that is synced.
void log_dir__end_failed_sync(struct log_dir *d);
void log_dir__note_full(struct log_dir *d);
// May `bytes` be appended? Asks the file system now and then, more often the fuller it is. Any thread.
bool log_dir__has_room(struct log_dir *d, uint64_t bytes);
void log_dir__forget_room(struct log_dir *d);  // the next append measures the disk again
bool log_dir__give_reserve(struct log_dir *d); // unlinks the reserve file; false: there is none (left)
void log_dir__touch(struct log_dir *d, bool watermark_only); // a checkpointed value has changed
// What is known of a partition; NULL-named where nothing is. `name` is not to be freed.
void log_dir__saved(struct log_dir *d, const char *topic, partition_id partition, struct log_dir_saved *out);
// Finds or adds the partition's entry. NULL: the name is too long.
struct log_dir_saved *log_dir__obtain(struct hmap *map, struct slice topic, partition_id partition);
void log_dir__map_clear(struct hmap *map);
void log_dir__free_with_values(struct hmap *map);             // each value is one allocation
void log_dir__note_gone(struct log_dir *d, const char *name); // of a log that is no longer in the list
// Removes a former log's entries from the checkpoint files before a new log takes its name, or the next start
// would take them for the new log's. It may write the files, so all logs must be open.
int log_dir__forget_gone(struct log_dir *d, const char *topic, partition_id partition, struct errmsg *msg);
// The name that log_dir_retire gives.
int log_dir__retired_name(const char *name, const char *uuid_text, enum log_dir_kind kind,
                          char out[2 * LOG_DIR_NAME_BYTES], struct errmsg *msg);
// log_dir_retire without the sync.
int log_dir__rename_retired(struct log_dir *d, const char *name, const char *uuid_text,
                            enum log_dir_kind kind, struct errmsg *msg);
int log_dir__remove(struct log_dir *d, const char *name, struct errmsg *msg); // a directory with its files
// Removes the *-delete directories that `chosen` accepts, and counts them in *removed unless that is NULL.
int log_dir__remove_chosen(struct log_dir *d, bool (*chosen)(const char *name), unsigned *removed,
                           struct errmsg *msg);
void log_dir__path(const struct log_dir *d, const char *name, char buf[LAYOUT_PATH_BYTES]);
// Into `saved`; sets `warning` and `origin`. Sets *must_scan if the recovery points cannot be read.
int log_dir__read_checkpoints(struct log_dir *d, struct manifest_sums *sums, bool *must_scan,
                              struct errmsg *msg);
// Whether the checkpoint has a recovery point above `offset` for the log, or is getting one. Any thread.
bool log_dir__stores_more(const struct partition_log *log, log_offset offset);
// Writes the checkpoint if that still holds once a write under way has ended. Slow.
int log_dir__store_less(const struct partition_log *log, log_offset offset, struct errmsg *msg);
int log_dir__read_losses(struct log_dir *d, struct errmsg *msg);
int log_dir__write_losses(struct log_dir *d, struct errmsg *msg); // if they have changed; under `writer`
void log_dir__free_losses(struct log_dir *d);
int log_dir__write_all(struct log_dir *d, struct manifest_sums *sums, struct errmsg *msg);

#endif
