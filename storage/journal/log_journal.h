// SPDX-License-Identifier: Apache-2.0
// A log directory's journal: one sequential write makes the small appends of many logs durable.
//
// A group sync copies what a log has appended into the journal, and leaves the segment in the page cache. The
// log then relies on the journal until it is flushed. After a crash, journal_replay.h appends what the
// segments lack. Three rules make that enough:
//  - A log is synced here only while its files can lack no more than an end: not between a cut and its sync.
//  - Before its files go, and after a truncation, a log invalidates its entries.
//  - Neither its first segment nor its stored start passes its recovery point while it relies on the journal.
//
// One thread at a time, that of the group sync, calls the functions that do not say otherwise.
#ifndef KRAFT_STORAGE_LOG_JOURNAL_H
#define KRAFT_STORAGE_LOG_JOURNAL_H

#include "storage/journal/journal_life.h"
#include "storage/layout.h"
#include "storage/log/log.h"
#include "storage/dir/log_synced.h"

#define JOURNAL_SYNC_BYTES_MAX (256U << 10) // of one log, even on the slowest disk (journal_pace.h)

enum journal_step {
    JOURNAL_ADDED,       // all of the log is durable after log_journal_write
    JOURNAL_WRITE_FIRST, // the next write has no room for the log's batches
    JOURNAL_MISSING,     // the log could be added if there were a journal
    JOURNAL_BYPASS,      // the log must be flushed: it has too much, or the journal is full
};
// Copies what the log has appended since its last sync into the next write, unless that is more than
// `bytes_max`. Owner's lock.
enum journal_step log_journal_add(struct partition_log *log, uint64_t bytes_max);
// Writes and syncs what was added. ERR_NOTFOUND: nothing was. Any other error takes the directory offline.
// Slow.
int log_journal_write(struct log_dir *d, struct errmsg *msg);
// Raises plog_durable_offset if the log's last entry is written. Owner's lock.
void log_journal_settle(struct partition_log *log);

// The journal's used and total bytes; both 0 without a journal. Any thread.
void log_journal_fill(const struct log_dir *d, uint64_t *used, uint64_t *size);
// Whether more than half of the journal is in use. A flush of the logs that rely on it frees that space.
bool log_journal_is_filling(const struct log_dir *d);
bool log_journal_is_needed_by(const struct partition_log *log); // no lock
// Frees the entries that no log needs, by a record with the ring's new tail. That record also has what was
// added since the last write. A draining journal that no log needs becomes drained. Slow.
int log_journal_review(struct log_dir *d, struct errmsg *msg);

// ---- inside storage/log and storage/journal ---------------------------------------------------------------
// A log's entries. Positions are those of storage/journal/journal_record.h, and 0 stands for none.
struct journaled {
    _Atomic uint64_t needed_from; // at or before its first entry above the recovery point
    _Atomic uint64_t last;        // of the record with its last entry
};
// The offsets of a loaded log's entries. A flush of the segments alone stands for an entry here.
struct journaled_offsets {
    log_offset end;     // of its last entry
    log_offset written; // `end`, once that entry is durable
    log_offset segment; // base offset of the segment that has the entry's batches
    uint64_t pos;       // in that segment, behind the batches
};

// The most of `start` that a checkpoint may store before the log is flushed. No lock.
log_offset log_journal__cap_start(const struct partition_log *log, log_offset start);

// The bytes of the last appends, which spare the next sync a read of the segment.
struct journal_kept {
    uint8_t *batches; // mem_alloc; NULL none
    size_t len;
    uint64_t generation; // of the log
};

// Under the log's lock.
void log_journal__appended(struct partition_log *log, const struct slice *batches, unsigned count,
                           size_t bytes);
void log_journal__drop_kept(struct partition_log *log);
uint64_t log_journal__position(const struct log_dir *d); // the ring's head; 0 before the first journal
// Ends a flush that began at position `began`. `covered`: the flush took all the log's entries until then.
void log_journal__flushed(struct partition_log *log, uint64_t began, bool covered);
// Ends a flush that had no room for the side files. The log needs no entries up to `synced` any more.
void log_journal__segments_synced(struct partition_log *log, struct journaled_offsets synced);
// Ends the reliance of a log on the journal, also on a full disk. `lock` is as in log_prepare.h, or NULL.
// Slow.
int log_journal__flush(struct partition_log *log, struct mutex *lock, struct errmsg *msg);
// Durably invalidates the log's entries, whether or not it still needs them. Slow.
int log_journal__invalidate(struct partition_log *log, struct errmsg *msg);
// An invalidation in two steps, so that one write serves many logs. The second step needs no lock.
int log_journal__invalidate_later(struct partition_log *log, struct errmsg *msg);
int log_journal__sync_invalidations(struct log_dir *d, struct errmsg *msg);
void log_journal__detach(struct partition_log *log);

struct journal_checkpoint log_journal__checkpoint(const struct log_dir *d); // any thread

#endif
