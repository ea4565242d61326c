// SPDX-License-Identifier: Apache-2.0
// Inside of a partition log: the structs that the log_*.c files share, and their shared operations.
#ifndef KRAFT_STORAGE_LOG_IMPL_H
#define KRAFT_STORAGE_LOG_IMPL_H

#include <stdatomic.h>
#include "core/base/list.h"
#include "core/base/mutex.h"
#include "storage/format/epoch_cache.h"
#include "storage/format/txn_index.h"
#include "storage/journal/log_journal.h"
#include "storage/log/log.h"
#include "storage/log/log_checksums.h"
#include "storage/log/log_damage.h"
#include "storage/dir/log_dir.h"
#include "storage/log/log_indexes.h"
#include "storage/log/log_loan.h"
#include "storage/log/log_purge.h"
#include "storage/log/log_reach.h"
#include "storage/dir/log_synced.h"
#include "storage/log/log_verdict.h"
#include "storage/log/segment.h"

#define PARTITION_LOG_MAGIC 0x9a7101f6u
#define LOG_HINTS 8      // remembered batch starts: the tail's writers and a few sequential readers
#define LOG_IOV_STACK 64 // pieces of one write without memory of its own

// A batch starts at `pos` of the segment `base`, and it is the first one that holds or follows `offset`.
struct log_hint {
    log_offset offset; // -1: unused
    log_offset base;
    uint64_t pos;
};

// What the last sync point wrote to the index files of the segment `base` (log_sync_point.c).
struct log_sync_point {
    log_offset base;
    uint64_t generation; // of the log
    unsigned offsets_count, times_count;
    uint32_t offsets_crc, times_crc;
    uint64_t size;     // of the segment then
    uint8_t deferrals; // intervals that the next one has been put off
    bool outdated;     // records were appended since
};

// The files of a log that are replaced as a whole, and synced with its next flush.
enum small_file_kind { SMALL_EPOCHS, SMALL_CHECKSUMS, SMALL_BATCHES, SMALL_FILES };
extern const char *const plog__small_names[SMALL_FILES];

// The end of a log before a sync of its file system.
struct flush_mark {
    log_offset end;      // 0: there is no mark
    log_offset active;   // base of the active segment
    uint64_t size;       // of that
    uint64_t generation; // of the log
    uint64_t journal;    // position
    struct plog_changes changes;
};

// What a log has in memory once it is in use.
struct log_loaded {
    struct segment **segments; // by base offset; the last one is active; may be none before the first append
    unsigned count, cap;       // used, room
    // Each fetch reads these two even if it appends nothing, so they share the first cache line.
    struct log_reach reach;            // as `checksums` has it (log_reach.h)
    bool was_cut;                      // some segment has had `cut_unsynced` since the load
    struct epoch_cache epochs;         // leader epochs
    struct producer_states *producers; // NULL while no producer id was seen
    struct txn_index aborted;          // aborted transactions of the active segment
    log_offset *snapshots;             // offsets of the .snapshot files, rising
    unsigned snapshots_count, snapshots_cap;
    log_offset *stale; // snapshots that may be of truncated batches: removed before the recovery point moves
    unsigned stale_count;
    log_offset producers_saved;             // offset of the newest snapshot; -1 none
    struct log_hint hints[LOG_HINTS];       // ring
    unsigned hint_next;                     // next to replace
    struct iovec *iov;                      // for long runs; NULL before the first
    unsigned iov_cap;                       // room
    time_ms unflushed_since;                // wall clock of the oldest append that was not flushed; -1 none
    time_ms appended_at;                    // wall clock of the last append; 0 none
    uint64_t generation;                    // raised by each truncation
    uint32_t cuts;                          // failed writes whose beginnings were cut off; it only rises
    uint32_t small_written;                 // writes of small files; it only rises
    uint32_t small_written_at[SMALL_FILES]; // what that became at the last write of each
    uint32_t small_synced;                  // `small_written` at the last sync
    uint32_t names_changed;  // files made, renamed or removed; it only rises, as an append while a flush
                             // runs may flush itself
    uint32_t names_synced;   // what that was at the last directory sync
    uint64_t index_clock;    // rises with each load of an index
    uint64_t index_swept;    // its value at the last plog_drop_idle_indexes
    bool own_name_synced;    // the log directory was synced since the log's folder was made or found
    bool recovered_unsynced; // recovery left the sync of the directory to the first append or flush

    log_offset history_below;     // `epochs` can be relied on below this offset
    leader_epoch filed_epoch;     // the last epoch in the epoch file, at the load
    log_offset gap_limit;         // see log_gaps.c; -1 none
    log_offset epoch_limit;       // see log_epochs.c; 0 none
    int64_t age_told_ms;          // plog_inherit_age
    log_offset epoch_limit_told;  // the leader's, for the next append; 0 none
    struct damaged_range patched; // stays stored until the side files have its batches
    struct damaged_range stored;  // the last stored damaged range, as the load has read it
    bool has_new_damage;          // beyond the damaged ranges that were stored before the load
    bool damage_unstored;         // the last attempt to store the damaged ranges has failed
    atomic_uint marks_changed;    // removals and unsynced limits, which change how a start loads the log
    unsigned marks_synced;        // marks that are synced
    struct log_sync_point point;  // the last sync point
    struct journaled_offsets journaled;            // what it has committed to the journal
    struct journal_kept kept;                      // batches for the next group sync
    struct flush_mark mark;                        // see plog_flush_mark
    struct log_checksums checksums;                // of the side files
    struct log_purge purge;                        // `below` may exceed the end of an incomplete copy
    struct compaction *compaction;                 // the pass that is under way, or NULL; not owned
    struct compaction_failure *compaction_failure; // of the last pass, or NULL
    bool compaction_canceled;                      // segments were cut or removed since the pass began
    unsigned checks_since_walk;                    // see log_invariant.c; 0 before the first
};

struct partition_log {
    uint32_t magic;
    partition_id partition;
    char *topic;                      // mem_alloc
    struct uuid topic_id;             // zero while not known
    struct log_dir *dir;              // where
    struct log_config *config;        // counted
    _Atomic int64_t start;            // log start offset
    _Atomic int64_t start_ceiling;    // the checkpoint gets no higher start (log_prefix.h); else INT64_MAX
    _Atomic int64_t end;              // log end offset
    _Atomic int64_t recovery;         // recovery point
    _Atomic int64_t watermark;        // high watermark, for the checkpoint
    _Atomic int64_t clean_offset;     // compacted below this offset; 0 never
    _Atomic int64_t first_base;       // base offset of the first segment, once its name tells it after a
                                      // crash too; -1 not known
    _Atomic int64_t recovery_on_disk; // recovery point that the checkpoint file has
    int64_t recovery_pending;         // the value being written; under the directory's mutex
    uint64_t size;                    // bytes of all segments
    struct log_loaded *loaded;        // NULL while idle
    struct log_loan *loan;            // while idle and a thread works on a clone; else NULL
    struct remote_prefix *prefix;     // of a tiered log (log_prefix.h); else NULL
    struct shm_slot *shm_end;         // slot of the log end (shm_checkpoint.h); may be NULL
    struct synced_entry *synced;      // slot of the recovery point (log_synced.h); may be NULL
    struct journaled journaled;       // where its entries are (log_journal.h)
    log_offset flushes_each_from;     // the log end when flush.messages last became 1
    struct shm_slot *shm_crc;         // slot of the list CRC; may be NULL
    bool keeps_old_crc;               // in that slot, until the checkpoints know of an adoption
    struct list_node link;            // in the directory's list
    struct log_expected expected;     // of its files, at its next or last load
    struct plog_adoption adoption;    // zero unless this process has adopted it
    enum { METADATA_MISSING, METADATA_UNSYNCED, METADATA_SYNCED } metadata; // its partition.metadata
    time_ms rests_until;                  // while not loaded: retention takes nothing before; 0 not known
    leader_epoch epoch_due;               // begun at the end while the log was not loaded; -1 none
    _Atomic leader_epoch watermark_epoch; // see log_watermark.c; -1 none
    _Atomic bool on_disk;                 // the partition's directory exists
    _Atomic bool damaged;           // some segment is damaged above the log start (log_damaged_ranges.h)
    _Atomic bool awaits_truncation; // see plog_announce_truncation
    bool appends_held;              // see plog_hold_appends
    bool may_set_flag;              // the log has led or followed in this process, or has a valid flag
    bool has_valid_flag;            // see log_synced_has_valid_flag; constant once all logs are open
    bool future;                    // the incomplete target of a move (log_future.h)
    bool expendable;                // its failures say nothing about the log directory (plog_future_open)
    bool no_producers;              // metadata log: no producer ids
    bool changed;                   // differs from what the manifest or the last close said
};

// ---- log_loan.c -------------------------------------------------------------------------------------------
struct log_loan {
    struct partition_log clone; // the borrower's; not in the directory's list
    struct mutex in_use;        // held by the borrower
    struct mutex *lock;         // the owner's, or NULL
    log_offset watermark;       // when the clone was made
    struct plog_idle idle;      // the original's state when the clone replaced it
};
// Releases `lock` and returns a clone of the idle log, which the caller may load and read.
struct partition_log *plog__lend(struct partition_log *log, struct mutex *lock, struct log_loan *loan);
// Takes `lock` again; the log gets the clone's state. False: the log was used or configured meanwhile.
bool plog__give_back(struct partition_log *log, struct log_loan *loan);
// If the log is lent, waits for the borrower and takes over its result.
void plog__recall(struct partition_log *log);
// Unloads a log that was only looked at.
void plog__rest(struct partition_log *log, struct plog_idle idle);
void plog__begin_epoch_due(struct partition_log *log);

// ---- log_watermark.c --------------------------------------------------------------------------------------
// Raises the high watermark to the checkpointed one, as far as the log agrees with that.
struct log_dir_saved;
void plog__restore_watermark(struct partition_log *log, const struct log_dir_saved *saved);

// ---- log_invariant.c --------------------------------------------------------------------------------------
// Asserts that offsets, segments and epochs fit together. Call it when a change of the segments is complete.
void plog__check_invariant(struct partition_log *log);

// ---- shared -----------------------------------------------------------------------------------------------
static inline log_offset plog__load(const _Atomic int64_t *a)
{
    return atomic_load_explicit(a, memory_order_acquire);
}
static inline void plog__store(_Atomic int64_t *a, log_offset v)
{
    atomic_store_explicit(a, v, memory_order_release);
}

static inline void plog__note_written(struct log_loaded *l, enum small_file_kind kind)
{
    l->small_written_at[kind] = ++l->small_written;
}

void plog__dir(const struct partition_log *log,
               char buf[LAYOUT_PATH_BYTES]); // path of the partition's directory
void plog__future_dir(const struct partition_log *log, char buf[LAYOUT_PATH_BYTES]);
struct partition_log *plog__new(struct log_dir *dir, const struct plog_open_args *args); // not attached
void plog__free(struct partition_log *log);
// Writes what a load after a clean stop needs, without a sync. `one_of_many` is as in plog_close_one_of_many.
int plog__write_side_files(struct partition_log *log, bool one_of_many, struct errmsg *msg);
struct segment_place plog__place(const struct partition_log *log); // of the log's segments
// The .log of a segment, counted; its path is made only where it must be opened.
int plog__open(struct partition_log *log, struct segment *s, struct vfs_file **out, struct errmsg *msg);
// A file of the partition's directory by its name; see small_file.h. One that cannot be read is damaged, and
// reads as empty. No lock.
int plog__read_file(const struct partition_log *log, const char *name, char **out, size_t *len,
                    struct errmsg *msg);
int plog__replace_file(const struct partition_log *log, const char *name, struct slice bytes, bool durable,
                       struct errmsg *msg);
// A file that holds one offset and its checksum. Reading gives INT64_MAX if they disagree.
int plog__read_limit(const struct partition_log *log, const char *name, log_offset *limit,
                     struct errmsg *msg);
int plog__write_limit(const struct partition_log *log, const char *name, log_offset limit, bool durable,
                      struct errmsg *msg);
// Renames the partition's directory to a stray, and tells the log directory's owner why. No lock.
int plog__set_directory_aside(const struct partition_log *log, const char *reason, struct errmsg *msg);
int plog__remove_file(const struct partition_log *log, const char *name, struct errmsg *msg);
int plog__empty_file(const struct partition_log *log, const char *name, struct errmsg *msg); // in place
// Replaces one of the files that the next flush syncs by name.
int plog__save_file(struct partition_log *log, enum small_file_kind kind, struct slice bytes,
                    struct errmsg *msg);
int plog__need(struct partition_log *log, struct errmsg *msg); // loaded and online, or why not
int plog__need_online(struct partition_log *log, struct errmsg *msg);
// Handles a failed write: ERR_NOSPACE is noted as a full disk, all else takes the directory offline. Returns
// `rc`, with message.
int plog__failed(struct partition_log *log, int rc, struct errmsg *msg, const char *what);
// Syncs a segment. A disk that is found full by it has lost what it should have written, which the next sync
// does not bring back: that is no refusal.
int plog__sync(struct vfs_file *f);
// plog_flush_all with a `lock` as in log_prepare.h, or NULL. Appends go on meanwhile.
int plog__flush_all(struct partition_log *log, struct mutex *lock, struct errmsg *msg);
// Whether the segments below this base offset are on disk with all their files.
bool plog__is_flushed_below(const struct partition_log *log, log_offset base);
static inline struct segment *plog__active(const struct partition_log *log)
{
    struct log_loaded *l = log->loaded;
    return l && l->count ? l->segments[l->count - 1] : NULL;
}
static inline void plog__note_cut(struct partition_log *log, struct segment *s)
{
    s->cut_unsynced = true;
    log->loaded->was_cut = true;
}
unsigned plog__segment_index(const struct partition_log *log,
                             log_offset offset); // of the last segment with base <= offset; 0 if none
void plog__segment_add(struct partition_log *log, struct segment *s); // at the end
void plog__segment_insert(struct partition_log *log, unsigned i, struct segment *s);
void plog__note_first(
    struct partition_log *log); // the first segment is another one, and will be after a crash
log_offset plog__segment_end(const struct partition_log *log,
                             unsigned i); // base of the next segment, or the log end
struct producer_states *plog__producers(struct partition_log *log); // makes them at first use

// Offset index (and with `times` the time index) of a segment in memory; rebuilt where the files are missing
// or wrong.
int plog__index(struct partition_log *log, unsigned i, bool times, struct errmsg *msg);
// plog__index with a `lock` as in log_prepare.h.
int plog__index_unlocking(struct partition_log *log, unsigned i, bool times, struct mutex *lock,
                          struct errmsg *msg);
// Rebuilds an index that was read and leads to no batch, once. If the batches are at fault, the old one
// stays.
int plog__renew_index(struct partition_log *log, unsigned i, struct mutex *lock, struct errmsg *msg);
// For a reader of segment `i` that has met damage: whether the index was at fault, and has been rebuilt.
struct segment_reader;
bool plog__index_misled(struct partition_log *log, unsigned i, const struct segment_reader *r,
                        struct mutex *lock);
// During a load: loads both indexes of segment `i` if they are those that `checksums` lists, whatever was
// appended since. Returns that line, or NULL.
const struct checksums_segment *plog__load_listed_indexes(struct partition_log *log, unsigned i);
// Returns ERR_AGAIN with *lack filled in, or the error of the last attempt to load it.
int plog__lack(struct segment *s, enum plog_lack_kind kind, struct plog_lack *lack, struct errmsg *msg);
time_ms plog__segment_time(struct partition_log *log, unsigned i); // largest timestamp; -1 none
time_ms plog__segment_time_unlocking(struct partition_log *log, unsigned i, struct mutex *lock);

void plog__hint(struct partition_log *log, log_offset offset, log_offset base, uint64_t pos);
bool plog__hint_find(const struct partition_log *log, log_offset offset, log_offset base, uint64_t *pos);
void plog__hints_clear(struct partition_log *log);

// State that follows from a batch, for append (`whole`), replay and recovery.
void plog__note_epoch(struct partition_log *log, const uint8_t *batch);
void plog__note_producer(struct partition_log *log, const uint8_t *batch, size_t size,
                         struct txn_index *aborted);
void plog__feed_producers(struct partition_log *log, struct producer_states *p, const uint8_t *batch,
                          size_t size, struct txn_index *aborted);
bool plog__marker(const uint8_t *batch, size_t size, bool *commit, int32_t *coordinator_epoch);

// ---- file work of appends (log_prepare.c) -----------------------------------------------------------------
// `lock` is as in log_prepare.h, or NULL to keep it held.
void plog__release(struct partition_log *log, struct mutex *lock); // holds appends until plog__reacquire
void plog__reacquire(struct partition_log *log, struct mutex *lock);
// Creates the directory with partition.metadata, and the first segment at the log end.
int plog__create_files(struct partition_log *log, time_ms now, struct mutex *lock, struct errmsg *msg);
// Puts the active segment's file into the cache of open files.
int plog__open_active(struct partition_log *log, struct mutex *lock, struct errmsg *msg);
int plog__new_segment(struct partition_log *log, log_offset base, time_ms now, struct segment **out,
                      struct errmsg *msg);
// Closes the active segment and begins one at `base`. After an error the old one is still active.
int plog__roll(struct partition_log *log, log_offset base, time_ms now, struct mutex *lock,
               struct errmsg *msg);
int plog__roll_at_end(struct partition_log *log, time_ms now, struct mutex *lock, struct errmsg *msg);
static inline bool plog__names_are_unproven(const struct log_loaded *l)
{
    return l->recovered_unsynced && l->names_synced == 0;
}
// Whether the checkpoint says that the next offsets are on disk already, as it may after a truncation.
static inline bool plog__checkpoint_is_ahead(const struct partition_log *log)
{
    return plog__load(&log->recovery_on_disk) > plog__load(&log->end) && !log->no_producers;
}
// Syncs the names that recovery has changed, and lowers the checkpoints that are ahead of the log.
int plog__sync_before_append(struct partition_log *log, struct mutex *lock, struct errmsg *msg);
// Only syncs those names. Acknowledged batches make the checkpoints true again.
int plog__sync_recovered_names(struct partition_log *log, struct mutex *lock, struct errmsg *msg);

// ---- producer snapshots (log_producers.c) -----------------------------------------------------------------
// Of the state as it is, which is that of all batches below `end`, if there is none yet.
int plog__snapshot_take(struct partition_log *log, log_offset end, struct errmsg *msg);
int plog__snapshot_write(struct partition_log *log, const struct producer_states *states, log_offset end,
                         struct errmsg *msg);
// Records an attempt to write the snapshot file of this offset.
void plog__snapshot_tried(struct partition_log *log, log_offset end, bool written);
int plog__write_recent_batches(struct partition_log *log, const struct producer_states *states,
                               struct errmsg *msg);
// Adds to `earlier`, the state at an offset below the log's end, the recent batches that a producer may still
// send again, and encodes them for producer_batches_merge. The result is mem_alloc, or empty.
struct slice plog__recent_batches_for(struct partition_log *log, struct producer_states *earlier);
int plog__drop_recent_batches(const struct partition_log *log, struct errmsg *msg); // needs no lock
bool plog__has_snapshot(const struct partition_log *log, log_offset offset);
void plog__snapshots_distrust_above(struct partition_log *log,
                                    log_offset offset); // forgets them; the files go with the next flush
void plog__snapshots_drop_stale(struct partition_log *log);
// Removes the snapshots above `offset`, which would be taken for the state of other batches later.
int plog__snapshots_remove_above(struct partition_log *log, log_offset offset, struct errmsg *msg);
int plog__snapshot_remove(struct partition_log *log, log_offset offset);
void plog__snapshot_forget(struct partition_log *log, log_offset offset); // the caller takes the file away
void plog__snapshots_note(struct partition_log *log, log_offset offset);

// ---- replay (log_replay.c) --------------------------------------------------------------------------------
// State as of `upto`: newest good snapshot at or below `base`, then the batches from there on. Snapshots that
// cannot be read are removed.
int plog__producers_rebuild(struct partition_log *log, log_offset base, log_offset upto, struct errmsg *msg);
// Takes the state from the snapshot at `offset` alone. False: that cannot be used.
bool plog__producers_load(struct partition_log *log, log_offset offset);
// Builds the producer state of the batches below `offset` in `out`. The log's own state stays as it is.
int plog__producers_at(struct partition_log *log, log_offset offset, struct producer_states *out,
                       struct errmsg *msg);
// The same, but ERR_CORRUPT if the snapshot to begin with is damaged. That snapshot stays where it is.
int plog__producers_from_snapshot(struct partition_log *log, log_offset offset, struct producer_states *out,
                                  struct errmsg *msg);
// Replays segment `i` only to learn which transactions are open at its damaged ranges that begin below
// `below`. The producer state and the transaction indexes stay as they are.
int plog__pass_damaged_ranges(struct partition_log *log, unsigned i, log_offset below, struct errmsg *msg);
// Makes the transaction index of segment `i` anew, and leaves the producer state alone.
int plog__rebuild_aborted(struct partition_log *log, unsigned i, struct errmsg *msg);
// Rebuilds the producer state, and the snapshots and transaction indexes from segment `first` on, whose
// batches have changed. Reads all those segments. An error leaves the producer state as it was.
int plog__rebuild_transactions(struct partition_log *log, unsigned first, struct errmsg *msg);
// Like plog__rebuild_transactions, but on a full disk it rebuilds only what is in memory and sets *postponed.
int plog__rebuild_or_postpone(struct partition_log *log, unsigned first, bool *postponed, struct errmsg *msg);
// The transaction indexes of the segments [first, end) are rebuilt when they are next used.
void plog__distrust_aborted(struct partition_log *log, unsigned first, unsigned end);

// ---- transaction indexes (log_txn.c) ----------------------------------------------------------------------
// Reads a .txnindex and compares it with *checksum, or sets that if it is CHECKSUM_UNKNOWN. No lock.
int plog__read_aborted(const struct segment_place *at, log_offset base, int64_t *checksum,
                       struct txn_index *out, struct errmsg *msg);
// The index of segment `i`, rebuilt if its file is missing or wrong. For the active segment, `out` is the
// log's own.
int plog__load_aborted(struct partition_log *log, unsigned i, struct txn_index *out, struct errmsg *msg);
// Replaces the segment's .txnindex, or removes it if `t` is empty. Unless `durable`, the next flush syncs it.
int plog__store_aborted(struct partition_log *log, struct segment *s, const struct txn_index *t, bool durable,
                        struct errmsg *msg);

// ---- purges (log_purge.c) ---------------------------------------------------------------------------------
int plog__purge_load(struct partition_log *log, const struct checksums *recorded, struct errmsg *msg);
void plog__note_purge(struct partition_log *log, log_offset below); // 0: nothing was purged

// ---- the reach of compaction (log_reach.c) ----------------------------------------------------------------
void plog__reach_load(struct partition_log *log, const struct checksums *recorded);
// Stores the reach of a pass that uses the records below `below`. `lock` is as in log_prepare.h.
int plog__reach_begin_pass(struct partition_log *log, log_offset below, log_offset high_watermark,
                           bool may_purge, struct mutex *lock, struct errmsg *msg);

// ---- leader epochs (log_epochs.c) -------------------------------------------------------------------------
// During a load: initializes `out` with the file's entries, or with none unless it matches its checksum.
void plog__read_verified_epochs(const struct partition_log *log, struct epoch_cache *out);
// Stores the epoch limit durably, and applies it to the segments.
int plog__epoch_limit_set(struct partition_log *log, log_offset limit, struct errmsg *msg);
int plog__epoch_limit_load(struct partition_log *log, struct errmsg *msg);
// Raises the limit if the epoch falls at one of the batches.
int plog__epochs_before_append(struct partition_log *log, const struct slice *batches, unsigned count,
                               struct errmsg *msg);
// An epoch below that of the last batch enters the history only with its own first batch.
void plog__begin_epoch(struct partition_log *log, leader_epoch epoch, log_offset start);
int plog__load_epochs(struct partition_log *log, struct errmsg *msg);
// Reads the epoch of the last batch in front of `offset`; -1 if its segment has no good one.
leader_epoch plog__epoch_before(struct partition_log *log, log_offset offset);
int plog__rebuild_epochs(struct partition_log *log, log_offset upto, struct errmsg *msg);
// Where no checksum guards the epoch file, compares it with the batches on both sides of each epoch's start
// below `upto`, and rebuilds it if they differ.
int plog__check_epochs(struct partition_log *log, log_offset upto, struct errmsg *msg);

// ---- recovery (log_recover.c, log_load.c, log_adoption.c) -------------------------------------------------
int plog__recover(struct partition_log *log, log_offset intact_below, struct plog_recovery *report,
                  struct errmsg *msg);
// ERR_STATE: the directory was copied in. Its segments are listed, and *found has the findings
// (log_verdict.h).
int plog__load_files(struct partition_log *log, bool clean, log_offset intact_below, unsigned *found,
                     struct plog_recovery *report, struct errmsg *msg);
// Sets the offsets of a restored copy with these findings, and prepares its directory for a load as after a
// crash. A directory of another topic is set aside instead, which leaves an empty log without files. Slow.
int plog__adopt(struct partition_log *log, unsigned found, struct errmsg *msg);
void plog__describe_adoption(struct partition_log *log); // gives its plog_adoption the log's offsets

// ---- gaps between segments (log_gaps.c) -------------------------------------------------------------------
bool plog__may_be_compacted(const struct partition_log *log);
// Writes the file only. No lock.
int plog__gap_limit_write(const struct partition_log *log, log_offset limit, bool durable,
                          struct errmsg *msg);
// Whether this is the first compacted batch that a follower receives. `next`: the log end in front of it.
bool plog__needs_gap_limit(const struct partition_log *log, log_offset next, const uint8_t *batch);
// Gives the log a gap limit if one of the batches needs it.
int plog__gaps_before_append(struct partition_log *log, const struct slice *batches, unsigned count,
                             struct mutex *lock, struct errmsg *msg);
// After a load or truncation: lowers the gap limit, the epoch limit and the clean offset to `end`.
int plog__gaps_end_at(struct partition_log *log, log_offset end, struct errmsg *msg);
// At the end of a load: gives the log a gap limit if it has none and other software has compacted it. Slow.
int plog__gaps_find(struct partition_log *log, struct errmsg *msg);
// May the offsets [from, to) be missing between two segments?
bool plog__gap_is_valid(const struct partition_log *log, log_offset from, log_offset to);
// Whether a gap that a load has met is plausible. `sparse`: it has met gaps inside a segment too.
bool plog__gap_is_plausible(const struct partition_log *log, log_offset from, log_offset to, bool sparse);

// ---- truncation -------------------------------------------------------------------------------------------
// Whether a truncation at `offset` only cuts the log. Emptying a tiered log at its local start would lose the
// producers of the remote records.
static inline bool plog__survives_cut(const struct partition_log *log, log_offset offset)
{
    log_offset start = plog__load(&log->start);
    return offset > start || (offset == start && log->prefix != NULL);
}
// The recovery point as the checkpoints may have it. No lock.
static inline log_offset plog__recovery_to_store(const struct partition_log *log)
{
    bool is_capped = atomic_load(&log->awaits_truncation); // first, because the truncation ends it last
    log_offset recovery = plog__load(&log->recovery);
    log_offset cap = is_capped ? plog__load(&log->watermark) : recovery;
    return recovery < cap ? recovery : cap;
}
void plog__end_announcement(struct partition_log *log); // of a truncation; log_synced__note must follow
// Cuts the end off at `offset`, which is inside the log or a batch's end: whatever the log start is, older
// batches and what is known of producers stay. ERR_RANGE: the batch that holds `offset` begins below the log
// start.
int plog__cut_back(struct partition_log *log, log_offset offset, struct errmsg *msg);
int plog__write_epochs(struct partition_log *log, bool durable, struct errmsg *msg); // if dirty
int plog__write_aborted(struct partition_log *log, struct errmsg *msg); // of the active segment, if dirty
void plog__unload(struct partition_log *log);                           // gives the loaded part's memory back

#include "storage/dir/log_dir_impl.h"

#endif
