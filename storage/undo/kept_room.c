// SPDX-License-Identifier: Apache-2.0
// Compares a disk's free space with the marks for kept logs.
#include "storage/undo/kept_room.h"

#include "core/base/disk_room.h"
#include "storage/dir/log_dir_impl.h"

#define FREE_PERCENT (LOW_DISK_PERCENT + 2)
#define FREE_BYTES_MIN (32ULL << 20)
#define FREEING_US 35000000 // Btrfs frees space at its next commit, every 30 seconds

void kept_logs_set_bytes(struct log_dir *d, uint64_t own, uint64_t on_disk)
{
    atomic_store(&d->kept_bytes, own);
    atomic_store(&d->evictable_bytes, on_disk > KEPT_SMALL_BYTES ? on_disk - KEPT_SMALL_BYTES : 0);
}

// The bytes that kept logs leave free.
static uint64_t mark_of(uint64_t total, bool are_small)
{
    uint64_t share = total / 100 * FREE_PERCENT;
    return !are_small && share > FREE_BYTES_MIN ? share : FREE_BYTES_MIN;
}

int64_t kept_logs_keepable_bytes(struct log_dir *d)
{
    uint64_t room = 0, total = 0;
    if (log_dir_room(d, &room, &total) != 0 || room >= mark_of(total, false))
        return -1;
    return room >= mark_of(total, true) ? (int64_t)KEPT_SMALL_BYTES : 0;
}

// As much again is left for the files beside the copy.
bool kept_logs_admit(struct log_dir *d, uint64_t copied, uint64_t more)
{
    uint64_t available = 0, total = 0;
    if (log_dir_space(d, &available, &total) != 0)
        return !log_dir_is_full(d);
    bool stay_small =
        log_dir_evictable_bytes(d) == 0 && log_dir_kept_bytes(d) + copied + more <= KEPT_SMALL_BYTES;
    return available >= mark_of(total, stay_small) + (2 * more);
}

// Takes what the file system has freed since the last look off freed->bytes.
static int look_at_space(struct log_dir *d, struct kept_freed *freed, int64_t now_us, uint64_t *total)
{
    uint64_t available = 0;
    if (now_us >= freed->until_us)
        freed->bytes = 0;
    int rc = log_dir_space(d, &available, total);
    if (rc)
        return rc;
    uint64_t shown = available > freed->available ? available - freed->available : 0;
    freed->bytes -= shown < freed->bytes ? shown : freed->bytes;
    freed->available = available;
    return 0;
}

void kept_freed_add(struct log_dir *d, struct kept_freed *freed, uint64_t bytes, int64_t now_us)
{
    uint64_t total = 0;
    (void)look_at_space(d, freed, now_us, &total);
    freed->bytes += bytes;
    freed->until_us = now_us + FREEING_US;
}

bool kept_logs_still_crowd(struct log_dir *d, struct kept_freed *freed, int64_t now_us)
{
    uint64_t total = 0;
    if (look_at_space(d, freed, now_us, &total) != 0)
        return freed->bytes == 0 && log_dir_is_full(d);
    return freed->available + freed->bytes < mark_of(total, log_dir_evictable_bytes(d) == 0);
}

bool kept_freed_suffices_to_start(const struct kept_freed *freed)
{
    return freed->available + freed->bytes >= FREE_BYTES_MIN;
}
