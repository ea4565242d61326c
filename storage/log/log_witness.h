// SPDX-License-Identifier: Apache-2.0
// Tells a crash of the process from a loss of data.
//
// A log directory notes where each of its logs ends in memory that outlives the process but not the machine
// (vfs_memory), after each write and before the write is acknowledged. The next process compares the
// recovered logs with these notes. If all of them still reach their noted end, in the same leader epoch and
// undamaged, the crash lost nothing and counts as a clean stop.
//
// A reboot takes the notes away, and a failed write or sync voids them. They are not on the disk, so an old
// copy of the disk or of a file does not take them back with it.
#ifndef KRAFT_STORAGE_LOG_WITNESS_H
#define KRAFT_STORAGE_LOG_WITNESS_H

#include "storage/log/log_dir.h"

// Lets the logs that are opened next find the stamps of the previous process (log_verdict.h).
void log_witness_recall(struct log_dir *d);
// Checks the notes of the previous process and starts new ones. Call it once, when all logs are open and
// before other threads use them. An error says why a crash may have lost records.
int log_witness_start(struct log_dir *d, struct errmsg *why);
// The broker has registered; the notes stand for this registration from now on. Any thread.
void log_witness_set_epoch(struct log_dir *d, broker_epoch epoch);
// The registration whose writes are all known to be in the directory, by its clean mark or by the notes; -1
// none.
broker_epoch log_witness_intact_epoch(const struct log_dir *d);

// ---- inside storage/log -----------------------------------------------------------------------------------
// The clean mark is about to be removed. From now on the notes say what it said.
void log_witness__take_over_mark(struct log_dir *d);
// Before a log is recovered: its noted stamp and end become what is expected of it.
void log_witness__claim(struct partition_log *log);
// The log's `checksums` file has this stamp now. Pass LOG_STAMP_UNKNOWN before the file changes.
void log_witness__stamp(struct partition_log *log, int64_t stamp);
void log_witness__add(struct partition_log *log);    // under the directory's mutex
void log_witness__remove(struct partition_log *log); // its files are about to go
// The log's end has changed. `last` is the leader epoch of its last batch; -1 not known.
void log_witness__note(struct partition_log *log, leader_epoch last);
// Completes the note, so that it still fits if the process dies in the append that follows.
void log_witness__before_write(struct partition_log *log);
void log_witness__suspend(struct partition_log *log); // it is about to be truncated
void log_witness__void(struct log_dir *d);            // any thread
void log_witness__close(struct log_dir *d);

#endif
