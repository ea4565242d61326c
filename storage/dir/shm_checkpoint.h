// SPDX-License-Identifier: Apache-2.0
// The shared-memory checkpoint, which tells a crash of the process from a loss of data.
//
// A log directory notes where each of its logs ends in memory that outlives the process but not the machine
// (vfs_memory), after each write and before the write is acknowledged. The next process compares the
// recovered logs with that checkpoint. If all of them still reach their noted end, in the same leader epoch
// and undamaged, the crash lost nothing and counts as a clean stop.
//
// A reboot removes the checkpoint, and a failed write or sync makes it distrusted. It is not on the disk, so
// an old copy of the disk or of a file does not set it back.
#ifndef KRAFT_STORAGE_SHM_CHECKPOINT_H
#define KRAFT_STORAGE_SHM_CHECKPOINT_H

#include "storage/dir/log_dir.h"

// Lets the logs that are opened next find the list CRCs of the previous process (log_verdict.h).
void shm_checkpoint_recall(struct log_dir *d);
// Checks the previous process's checkpoint and starts a new one. Call it once, when all logs are open and
// before other threads use them. An error says why a crash may have lost records.
int shm_checkpoint_start(struct log_dir *d, struct errmsg *why);
// Sets the registration that the checkpoint stands for from now on. Any thread.
void shm_checkpoint_set_epoch(struct log_dir *d, broker_epoch epoch);
// The registration whose writes the directory provably has, by clean mark or checkpoint; -1 none.
broker_epoch shm_checkpoint_intact_epoch(const struct log_dir *d);

// ---- inside storage/log -----------------------------------------------------------------------------------
// Puts the clean mark's broker epoch into the checkpoint, before the mark is removed.
void shm_checkpoint__take_over_mark(struct log_dir *d);
// Makes the checkpoint's list CRC and end the log's expected ones, before its recovery.
void shm_checkpoint__claim(struct partition_log *log);
// Stores the CRC of the log's `checksums` file. Pass LIST_CRC_UNKNOWN before the file changes.
void shm_checkpoint__list_crc(struct partition_log *log, int64_t list_crc);
void shm_checkpoint__add(struct partition_log *log);    // under the directory's mutex
void shm_checkpoint__remove(struct partition_log *log); // before the log's files go
// Stores the log's new end. `last` is the leader epoch of its last batch; -1 not known.
void shm_checkpoint__note(struct partition_log *log, leader_epoch last);
// Completes the log's slot, so that it still fits if the process dies in the append that follows.
void shm_checkpoint__before_write(struct partition_log *log);
void shm_checkpoint__suspend(struct partition_log *log); // before a truncation
// Call before a load stores new damage. If this start died, the next would take that damage for known.
void shm_checkpoint__note_damage(const struct log_dir *d);
void shm_checkpoint__distrust(struct log_dir *d); // any thread
void shm_checkpoint__close(struct log_dir *d);

#endif
