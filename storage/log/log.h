// SPDX-License-Identifier: Apache-2.0
// One partition's log in Kafka's on-disk layout: append, read, truncate, retain, flush, recover.
//
// Locking. A log has no lock of its own: the owner (the partition, or the Raft log) holds one mutex around
// every plog_* call on it, except the ones marked "no lock". Calls marked "slow" read or write much and
// belong on a pool thread or a thread of the owner's. There are four ways to use the disk without the lock:
//  - `begin` under the lock takes counted handles, `run` without it does the slow part, and `end` under the
//    lock notes the result.
//  - A call with a `lock` parameter is made with that mutex held, and releases it while it waits.
//  - A call with a struct plog_owner (log_damage.h) is made with no lock held, and takes the owner's locks
//    itself. Use this one in new code.
//  - A loan (log_loan.h) loads an idle log while the lock is released.
//
// Memory. A log that was not used since the start is a struct of a few hundred bytes: no descriptor, no
// directory on disk (until its first append), no index. The first append, read or truncation loads it
// ("loaded"). Such a call reads the disk by itself, with the owner's lock held. A data loop must therefore
// have an idle log loaded on a pool first (core/server/broker/preload.h).
//
// Errors. ERR_NOSPACE: nothing was changed, the log stays usable for reads and for a later try. Any other
// failed write, sync or rename: the whole log directory goes offline with its reason (log_dir_offline), and
// every later call that writes answers ERR_OFFLINE. ERR_CORRUPT: what the disk holds is no log (file and
// position in the message). ERR_RANGE: offset outside the log.
//
// Files with similar names, here and in storage/repair. Those that find damage:
//  - log_verify verifies one located range for a reader, and records nothing.
//  - log_check verifies a part of the log and records its damaged ranges. In core/server/upkeep,
//    replica_check runs it over a whole replica, and verifier over the ranges that someone suspects.
// Those that fill a damaged range with the batches of other replicas:
//  - log_patch takes them from one replica, and writes them in place if they are as long as the range.
//  - log_mend pieces them together where every replica is damaged.
//  - log_rewrite writes the segment anew where they do not fit in place.
// Those that preserve what leaves the log:
//  - log_salvage saves what recovery cuts off, and log_cutoff what a truncation cuts off, in cutoff files.
//  - log_aside lists and removes those files, and stray partition directories.
#ifndef KRAFT_STORAGE_LOG_H
#define KRAFT_STORAGE_LOG_H

#include <stdatomic.h>
#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/base/uuid.h"
#include "storage/format/producer_state.h"
#include "storage/vfs.h"

struct log_dir;
struct mutex;
struct partition_log;
struct plog_lack;

// ---- configuration ----------------------------------------------------------------------------------------
// An immutable,
// counted value: one per topic whose settings differ; shared by its partitions, any thread.
struct log_config {
    atomic_uint refs;               // owners; set by log_config_new
    int64_t segment_bytes;          // segment.bytes
    int64_t segment_ms;             // segment.ms
    int64_t segment_jitter_ms;      // segment.jitter.ms: each segment rolls up to this much earlier
    int64_t index_bytes_max;        // segment.index.bytes: a full offset or time index rolls the segment
    int64_t index_interval_bytes;   // index.interval.bytes
    int64_t retention_bytes;        // retention.bytes; -1 no limit
    int64_t retention_ms;           // retention.ms; -1 no limit
    int64_t flush_messages;         // flush.messages; INT64_MAX never
    int64_t flush_ms;               // flush.ms; INT64_MAX never
    int64_t file_delete_delay_ms;   // file.delete.delay.ms
    int64_t producer_expiration_ms; // producer.id.expiration.ms
    int64_t delete_retention_ms;    // delete.retention.ms
    int64_t min_compaction_lag_ms;  // min.compaction.lag.ms
    int64_t max_compaction_lag_ms;  // max.compaction.lag.ms
    double min_cleanable_ratio;     // min.cleanable.dirty.ratio
    bool retention_is_default;      // nobody has set retention.ms, so it also counts from when a segment was
                                    // written
    bool preallocate;     // preallocate: reserve segment_bytes at creation (size stays what was written)
    bool cleanup_delete;  // cleanup.policy has "delete"
    bool cleanup_compact; // cleanup.policy has "compact"
};
void log_config_defaults(struct log_config *c);                   // Kafka's defaults; refs untouched
struct log_config *log_config_new(const struct log_config *from); // copy with one reference
struct log_config *log_config_ref(struct log_config *c);
void log_config_unref(struct log_config *c);

// ---- open and close ---------------------------------------------------------------------------------------
// What a recovery
// found and did. `cut_*` describe the last cut; kept beside the log if there is room.
struct plog_recovery {
    bool scanned;          // segments were read because there was no clean stop
    bool cut;              // something was cut off
    bool dropped;          // and there was no room to keep it
    bool had_unfinished;   // instead of a cut: an unfinished write was removed (log_unfinished.h)
    bool metadata_missing; // no partition.metadata was there (it is written anew, nothing is deleted)
    bool unreadable; // the first bad batch was whole by its header but its checksum or content wrong (else:
                     // torn)
    uint32_t indexes_rebuilt;   // index files that were missing or wrong
    log_offset end_offset;      // log end after recovery
    log_offset cut_segment;     // base offset of the segment file that was cut
    uint64_t cut_pos;           // first byte cut off in it
    uint64_t cut_bytes;         // bytes cut off, later segments included
    uint32_t batches_after;     // whole, valid batches found behind the damage (0 for a torn tail)
    uint32_t segments_dropped;  // later segments set aside whole
    uint64_t below_start_bytes; // the log ended below its start, and this much went into cutoff files
    char kept_as[128];          // name of the file beside the log that holds what was cut off (first one)
};

struct plog_open_args {
    const char *topic;         // copied
    partition_id partition;    // >= 0
    struct uuid topic_id;      // zero: not known (taken from partition.metadata if that is there)
    struct log_config *config; // a reference is taken
    bool existing;             // there is a directory (log_dir_list told so); false: made at the first append
    bool clean;                // the directory was stopped cleanly: no scan; what log_dir_list's entry says
    log_offset intact_below; // damage below this offset is ERR_CORRUPT and nothing is changed (Raft mark); 0
                             // or -1: none
    struct plog_recovery *report; // filled in; may be NULL
};
// Opens or announces a log in `dir`. With `existing` and not `clean` it recovers now: scans from the recovery
// point batch by batch, rebuilds indexes and producer state, cuts at the first bad batch. Slow then. Errors:
// ERR_INVALID (topic ids differ: the directory is stray), ERR_CORRUPT, ERR_OFFLINE, ERR_IO.
int plog_open(struct log_dir *dir, const struct plog_open_args *args, struct partition_log **out,
              struct errmsg *msg);

// Clean close: writes indexes, producer snapshot and epoch file and gives all back. What was written is made
// durable by log_dir_close, for all logs at once. Slow. On an error the log is gone from memory all the same,
// but the directory must not be marked clean.
int plog_close(struct partition_log *log, struct errmsg *msg);
// Like plog_close, but a tiny log gets no empty indexes or snapshot, which are cheaper to rebuild.
int plog_close_one_of_many(struct partition_log *log, struct errmsg *msg);
void plog_drop(
    struct partition_log *log); // gives all memory back without touching the disk (offline directory, tests)

// Removes the topic partition, while no flush of the log is under way: renames its directory to
// TOPIC-N.UUID-delete and frees the log. `uuid_text` is 32 hex digits that the caller drew at random. The
// directory is then removed by log_dir_remove_deleted (after file.delete.delay.ms). Slow.
int plog_delete(struct partition_log *log, const char *uuid_text, struct errmsg *msg);
// Like plog_delete, for one log of many: a power failure can undo it until log_dir_sync_retired.
int plog_delete_unsynced(struct partition_log *log, const char *uuid_text, struct errmsg *msg);
// plog_delete with the suffix -stray: not in the metadata; kept, never removed by us.
int plog_set_stray(struct partition_log *log, const char *uuid_text, struct errmsg *msg);

// Reads segments and producer state now; 0 if loaded already. ERR_CORRUPT: less is there than at the clean
// stop before; nothing is changed. Slow.
int plog_load(struct partition_log *log, struct errmsg *msg);
// Loads a log after an ERR_CORRUPT of plog_load: what follows the damage is cut off and set aside. Slow.
int plog_load_damaged(struct partition_log *log, struct plog_recovery *report, struct errmsg *msg);
bool plog_is_loaded(const struct partition_log *log);
bool plog_is_idle(const struct partition_log *log); // it has files, and only the manifest says what they hold
void plog_set_config(struct partition_log *log, struct log_config *config); // takes a reference
// The topic id becomes known or is confirmed; ERR_INVALID when another one is on disk.
int plog_set_topic_id(struct partition_log *log, struct uuid topic_id, struct errmsg *msg);

// ---- adoption ---------------------------------------------------------------------------------------------
// A directory that the broker's checkpoints do not describe is adopted: all that is known of the log then
// comes from its files.
enum plog_adoption_kind {
    PLOG_NOT_ADOPTED,
    PLOG_TAKEN_OVER, // with its whole log directory, which Apache Kafka or an older release used last
    PLOG_COPIED_IN,  // into a log directory that Kraft had run, in place of other files or of none
};
struct plog_adoption {
    enum plog_adoption_kind kind;
    log_offset start, end;                   // of the log at its adoption
    leader_epoch highest_epoch;              // of its batches then; -1 none
    uint64_t aside_bytes;                    // of overlapping segments, which are now in cutoff files
    log_offset replaced_start, replaced_end; // of the log that the checkpoints describe; 0 none
    bool other_topic;                        // the copy's files have the id of another topic
};
// Whether this process has adopted the log. An idle log is not adopted before it is loaded.
struct plog_adoption plog_adoption(const struct partition_log *log);
// Writes the checkpoints after an idle log was adopted. Until then a crash makes the next start adopt it
// again. Slow.
void plog_adoption_save(struct partition_log *log);
// Writes a moved log start into the log's directory, which changes its list CRC (log_verdict.h). `lock` is as
// in log_prepare.h. After an error, a checkpoint would store a lower start. Slow.
int plog_note_start(struct partition_log *log, struct mutex *lock);

// The offset below which the leader epochs of a loaded log may fall, and prove nothing; 0 none.
log_offset plog_epoch_limit(const struct partition_log *log);
// The batches of the next plog_append_copied come from a log with this limit.
void plog_inherit_epoch_limit(struct partition_log *log, log_offset limit);

// ---- state ------------------------------------------------------------------------------------------------
const char *plog_topic(const struct partition_log *log);
partition_id plog_partition(const struct partition_log *log);
struct uuid plog_topic_id(const struct partition_log *log);
struct log_dir *plog_dir(const struct partition_log *log);
log_offset plog_start_offset(const struct partition_log *log);   // first offset that may be read; no lock
log_offset plog_end_offset(const struct partition_log *log);     // next offset; no lock
log_offset plog_recovery_point(const struct partition_log *log); // everything below is on disk; no lock
// Everything below survives a power failure, in the segments or in the journal (log_journal.h).
log_offset plog_durable_offset(const struct partition_log *log);
uint64_t plog_size(const struct partition_log *log); // bytes of all segments
uint64_t
plog_size_from(struct partition_log *log,
               log_offset offset); // bytes of the batches at or after it (about), for DescribeLogDirs and lag
time_ms
plog_active_created(const struct partition_log *log);   // when the active segment was begun; -1 not loaded
log_offset plog_active_base(struct partition_log *log); // base offset of the active segment
unsigned plog_segments(struct partition_log *log);

// High watermark as the partition knows it; kept for the checkpoint and the manifest only.
void plog_set_high_watermark(struct partition_log *log, log_offset hw);
log_offset
plog_high_watermark(const struct partition_log *log); // at open: the checkpointed one, never above the end

// ---- append -----------------------------------------------------------------------------------------------
enum plog_append_flags {
    PLOG_AS_FOLLOWER = 1,  // producer sequences are noted, never refused
    PLOG_NO_PRODUCERS = 2, // metadata log: no producer state
    PLOG_NO_ROLL = 4,      // the batches are known to fit the active segment
    PLOG_ACKNOWLEDGED = 8, // they may take the space that other appends leave free
};
struct plog_append_result {
    log_offset first_offset; // base offset of the first batch
    log_offset last_offset;  // last offset of the last batch
    bool flush_due;          // flush.messages is reached: flush before answering
};
// Appends whole batches, in order, with one write (a second one only where a roll falls between two of them).
// Each is validated by the caller and stamped with its offsets and leader epoch; base offsets must not be
// below the end offset nor below each other. Producer state, leader epochs, transaction index and sparse
// indexes follow. `bytes` of consecutive batches that are adjacent in memory are written as one piece.
// Nothing is allocated in steady state. `now` = wall clock. Errors: ERR_NOSPACE and ERR_OFFLINE/ERR_IO as
// above (the file is cut back: no part of the run stays); ERR_RANGE (offset below the end); ERR_MALFORMED
// (not whole batches).
int plog_append(struct partition_log *log, const struct slice *batches, unsigned count, int flags,
                time_ms now, struct plog_append_result *out, struct errmsg *msg);

// Appends the whole, verified batches in `bytes` (may be empty) as a follower. An error may leave the first
// ones appended.
int plog_append_copied(struct partition_log *log, struct slice bytes, time_ms now, struct errmsg *msg);

struct producer_states *
plog_producers(struct partition_log *log); // loaded log; for DescribeProducers and transactions

// A leader begins an epoch at the log end: an entry of leader-epoch-checkpoint (lazily written). A log that
// is not loaded gets the entry when it is.
int plog_assign_epoch(struct partition_log *log, leader_epoch epoch, log_offset start, struct errmsg *msg);

// Rolls to a new segment now (segment.ms, snapshots). Nothing if the active one is empty.
int plog_roll(struct partition_log *log, time_ms now, struct errmsg *msg);

// ---- read -------------------------------------------------------------------------------------------------
// What a pool has just verified for one reader (log_read_ahead.h). For a few seconds that reader gets it
// without any check, so it makes progress even where the system cannot tell what is cached. Zero: nothing.
struct plog_verified {
    log_offset from, to;   // the offsets
    uint64_t generation;   // of the log
    struct vfs_file *file; // counted, which keeps it open; may be NULL
    uint64_t pos, end;     // the bytes of it
    time_ms at;            // wall clock
    struct chunk *remains; // instead of all that: `end` bytes of a damaged range (log_patch.h); counted
    int error;             // why nothing more could be verified; 0 none
};
#define PLOG_VERIFIED_MS 5000
static inline bool plog_verified_is_fresh(const struct plog_verified *v, time_ms now)
{
    return v->file && v->at > now - PLOG_VERIFIED_MS && v->at < now + PLOG_VERIFIED_MS;
}
void plog_verified_release(struct plog_verified *v); // leaves it zero; no lock

struct plog_read_args {
    log_offset offset;      // first wanted
    log_offset bound;       // exclusive: high watermark, last stable offset or end offset
    size_t max_bytes;       // most bytes
    bool min_one;           // a first batch larger than max_bytes is given whole
    bool nowait;            // never wait for the disk: ERR_AGAIN instead
    struct plog_lack *lack; // set: never read an index (log_indexes.h)
    // Set for a read that is sent to a client, with `nowait`. It returns only these bytes or trusted ones
    // (file_trust.h), and opens no file. ERR_AGAIN without out->file asks for plog_read_ahead.
    const struct plog_verified *verified;
    time_ms now; // wall clock; with `verified`
};
struct plog_range {
    struct vfs_file *file;  // counted: give back with plog_range_release; NULL where there is nothing to read
    uint64_t pos;           // first byte; start of the batch that holds or follows `offset`
    size_t len;             // bytes; whole batches only
    bool limited;           // the segment has more than max_bytes for this reader
    log_offset next_offset; // offset to go on from after this range
    log_offset segment;     // base offset of the segment
};
// Finds the batches from `offset` on, within one segment. 0 with file NULL: nothing below `bound` yet.
// ERR_RANGE: offset below the start or above the end offset. ERR_AGAIN (nowait): the bytes out->pos, out->len
// of out->file are not in memory; bring them in without the lock (plog_range_readahead), then ask again.
// Costs an index look-up and at most index.interval.bytes of headers; nothing for a reader that goes on where
// it or the writer stopped.
int plog_read(struct partition_log *log, const struct plog_read_args *args, struct plog_range *out,
              struct errmsg *msg);
// Changes whenever batches of the loaded log are removed or replaced.
uint64_t plog_generation(const struct partition_log *log);
void plog_range_release(struct plog_range *r);              // no lock
int plog_range_readahead(const struct plog_range *r);       // may block; no lock
int plog_range_copy(const struct plog_range *r, void *buf); // r->len bytes; may block; no lock

// Position of an offset for Kafka's LogOffsetMetadata: segment base and byte position of the batch that holds
// or follows it.
int plog_locate(struct partition_log *log, log_offset offset, log_offset *segment, uint64_t *pos,
                struct errmsg *msg);

// ---- leader epochs ----------------------------------------------------------------------------------------
leader_epoch plog_last_epoch(struct partition_log *log); // -1 none
// The last epoch, but at most that of the epoch file at the load. No flipped bit can raise it.
leader_epoch plog_confirmed_epoch(struct partition_log *log);
leader_epoch plog_epoch_of(struct partition_log *log, log_offset offset); // epoch of a record; -1 not known
// Largest epoch <= `epoch` and its end offset (start of the next one, or the log end). Returns false (-1, -1)
// if there is none.
bool plog_end_of_epoch(struct partition_log *log, leader_epoch epoch, leader_epoch *found, log_offset *end);
// Forgets an epoch that began at the log end and has no record. The log is loaded.
void plog_drop_empty_epochs(struct partition_log *log);
// Start offset of the first epoch above `epoch`; -1 none.
log_offset plog_start_after_epoch(struct partition_log *log, leader_epoch epoch);

// ---- time -------------------------------------------------------------------------------------------------
struct plog_timestamp {
    log_offset offset;  // -1: no such record
    time_ms timestamp;  // of the record; -1 none
    leader_epoch epoch; // of the batch; -1 none
};

// ---- transactions -----------------------------------------------------------------------------------------
log_offset
plog_first_unstable(struct partition_log *log,
                    log_offset high_watermark); // first offset of an open or undecided transaction; -1 none
log_offset plog_last_stable(struct partition_log *log,
                            log_offset high_watermark); // what read_committed may see (exclusive)
struct plog_aborted {
    int64_t producer_id;
    log_offset first_offset; // of the transaction
};
// Aborted transactions that overlap [from, to), in index order. `*out` by mem_alloc, NULL when none.
int plog_aborted_in(struct partition_log *log, log_offset from, log_offset to, struct plog_aborted **out,
                    unsigned *count, struct errmsg *msg);

// ---- truncation, start offset, retention ------------------------------------------------------------------
// Cuts off everything at and after
// `offset` (nothing happens if that is at or past the end). Indexes, epochs and producer state follow; the
// recovery point is lowered. The log ends below `offset` if that lies inside a batch or a gap. Slow.
int plog_truncate_to(struct partition_log *log, log_offset offset, struct errmsg *msg);
// A follower calls the next two before it truncates uncommitted records. The records may be synced, and the
// checkpoints may say so. If the power failed after the truncation, the start would find a log that ends
// below its recovery point, and report a loss. So the checkpoints must first stop counting on anything above
// the high watermark. One write of them serves all logs that have announced a truncation by then, and a
// failover announces thousands before the first is prepared. The announcement does not wait for the disk. It
// ends with the truncation, or when the log leads or is given records again.
void plog_announce_truncation(struct partition_log *log);
// Announces it and waits for the checkpoints. `lock` is as in log_prepare.h, or NULL. Slow.
int plog_prepare_truncation(struct partition_log *log, struct mutex *lock, struct errmsg *msg);
void plog_withdraw_truncation(struct partition_log *log); // does nothing once the log is truncated
// Empties the log and lets it begin at `offset`, which is its new log start as well. ERR_NOSPACE: it is empty
// and begins there, but has no segment yet, so that a restart may not know where; try again. Slow.
int plog_truncate_fully(struct partition_log *log, log_offset offset, struct errmsg *msg);
// Log start moves up (DeleteRecords, a follower's leader, a snapshot); never down; ERR_RANGE above the end
// offset. Segments wholly below it go with the next retention step.
int plog_advance_start(struct partition_log *log, log_offset offset, struct errmsg *msg);

// Files that retention took out of the log and renamed to *.deleted; removed by plog_pending_deletion_remove
// after file.delete.delay.ms.
struct plog_pending_deletion {
    struct vfs *fs;    // where
    char *dir_path;    // the partition's directory; mem_alloc
    log_offset *bases; // base offsets of the segments; mem_alloc
    unsigned count;    // how many; 0: nothing to do
    uint64_t bytes;    // what they hold
    int64_t delay_ms;  // file.delete.delay.ms
    log_offset end;    // of the last one
    bool is_sparse;    // compaction may have left gaps in them
};
// Takes out the segments wholly below the log start offset only, whatever the cleanup policy (metadata log
// after a snapshot).
int plog_drop_below_start(struct partition_log *log, struct plog_pending_deletion *out, struct errmsg *msg);
// Unlinks the files and frees the lists; no lock; slow.
void plog_pending_deletion_remove(struct plog_pending_deletion *d);
// Frees the lists only (the files are removed at the next start); no lock.
void plog_pending_deletion_fini(struct plog_pending_deletion *d);

// Producers that were silent for producer.id.expiration.ms are forgotten. Returns how many.
unsigned plog_expire_producers(struct partition_log *log, time_ms now);
// Applies a committed and verified batch to producer state that belongs to no log.
void plog_replay_committed(struct producer_states *states, struct slice batch);

// ---- flush ------------------------------------------------------------------------------------------------
#define PLOG_FLUSH_FILES 14
// A log's counts of the changes, other than appends, that a sync covers.
struct plog_changes {
    uint32_t cuts;  // after failed writes
    uint32_t small; // writes of its small files
    uint32_t names; // files made, renamed or removed
    unsigned marks; // see marks_changed
    bool metadata;  // partition.metadata was not synced
};
enum plog_flush_scope {
    PLOG_FLUSH_WHOLE,
    PLOG_FLUSH_SEGMENTS, // the side files lack room: only the durable offset rises. ERR_NOSPACE at the end
};
struct plog_flush {
    struct partition_log *log;
    log_offset up_to;                         // recovery point after success
    struct vfs_file *files[PLOG_FLUSH_FILES]; // counted handles to sync
    unsigned count;
    uint64_t generation;         // guards against a truncation meanwhile
    struct plog_changes changes; // up to the begin
    bool sync_own_name;          // the log directory is synced after `sync_dir`
    char *sync_dir;              // directory to sync as well; NULL none
    unsigned through;            // segments that it covers, from the first on
    unsigned segments;           // of the log at the begin
    log_offset active;           // base of the active segment then
    uint64_t size;               // bytes of the active segment at the begin
    uint64_t journal;            // the journal's position at the begin
    bool covers_journal;         // `up_to` is behind the log's entries of then
    enum plog_flush_scope scope; // decided at the begin
    int result;                  // of `run`
};
// Everything below the end offset of now that is not yet on disk. Returns false where there is nothing to do.
bool plog_flush_begin(struct partition_log *log, struct plog_flush *f);
// Begins a flush of the closed segments, except those that reach into the log's last `spared_bytes`.
bool plog_flush_begin_closed(struct partition_log *log, uint64_t spared_bytes, struct plog_flush *f);
int plog_flush_run(struct plog_flush *f,
                   struct errmsg *msg); // fdatasync of each, and the directory; no lock; slow
int plog_flush_end(struct plog_flush *f,
                   struct errmsg *msg); // notes the result; an error takes the directory offline
int plog_flush_all(struct partition_log *log,
                   struct errmsg *msg); // the three in one, for owners with a thread of their own. Slow.
// A flush of many logs with one sync: mark each, call log_dir_sync_all, and tell each log the outcome. One
// thread of a directory at a time. plog_flush_mark writes side files, and returns false if it cannot.
bool plog_flush_mark(struct partition_log *log);
void plog_flush_to_mark(struct partition_log *log, bool synced);
// Is flush.messages reached by what is not durable yet? Owner's lock. An answer that names records waits for
// the flush then.
bool plog_flush_due(const struct partition_log *log);
// Whether plog_flush_due holds, or flush.ms has passed since the oldest unflushed append.
bool plog_flush_due_at(const struct partition_log *log, time_ms now);
bool plog_has_unflushed_segment(const struct partition_log *log); // a closed one

// ---- the Raft log -----------------------------------------------------------------------------------------
// Reserves
// `bytes` beyond the end of the active segment without changing its size. ERR_NOSPACE; ERR_UNSUPPORTED where
// the file system cannot.
int plog_reserve(struct partition_log *log, uint64_t bytes, struct errmsg *msg);
// Full path of the partition's directory into a caller's buffer; for files beside the log (sidecars,
// quorum-state). no lock
void plog_path(const struct partition_log *log, char *buf, size_t size);
// Creates the partition's directory and first segment now instead of at the first append.
int plog_materialize(struct partition_log *log, time_ms now, struct errmsg *msg);

#endif
