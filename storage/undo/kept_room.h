// SPDX-License-Identifier: Apache-2.0
// The room that kept logs (kept_log.h) may take.
//
// They go shortly before their disk would be warned of as low. KEPT_SMALL_BYTES of them would free nothing
// worth having, and stay until the disk is all but full.
#ifndef KRAFT_STORAGE_UNDO_KEPT_ROOM_H
#define KRAFT_STORAGE_UNDO_KEPT_ROOM_H

#include "storage/dir/log_dir.h"

#define KEPT_SMALL_BYTES (8ULL << 20)

// Sets the size of this directory's kept logs, and of all on its file system.
void kept_logs_set_bytes(struct log_dir *d, uint64_t own, uint64_t on_disk);
// Whether a copy that has written `copied` bytes may write `more`, without making kept logs go.
bool kept_logs_admit(struct log_dir *d, uint64_t copied, uint64_t more);

// Bytes of evicted logs that the file system does not show as free yet. Some free space only seconds later.
struct kept_freed {
    uint64_t bytes;
    uint64_t available; // at the last look
    int64_t until_us;   // when they are given up
};
// Counts the bytes of logs that are about to be removed from the directory's file system.
void kept_freed_add(struct log_dir *d, struct kept_freed *freed, uint64_t bytes, int64_t now_us);
// Whether kept logs must go. Those bytes count as free.
bool kept_logs_still_crowd(struct log_dir *d, struct kept_freed *freed, int64_t now_us);
bool kept_freed_suffices_to_start(const struct kept_freed *freed); // as of that call

// How much of a further removal would stay on a crowded disk; -1 if it is not crowded.
int64_t kept_logs_keepable_bytes(struct log_dir *d);

#endif
