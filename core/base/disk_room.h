// SPDX-License-Identifier: Apache-2.0
// The rules of room by which moves, mirrors and restores leave the last part of a disk to the producers.
//
// Every move has one rule. kraft-admin plans by it, the controller starts copies by it, and the broker that
// receives one enforces it.
#ifndef KRAFT_BASE_DISK_ROOM_H
#define KRAFT_BASE_DISK_ROOM_H

#include <stdbool.h>
#include <stdint.h>

#define LOW_DISK_PERCENT 10  // with less free, health warns
#define MOVE_FILL_PERCENT 90 // until the controller has told its own, which follows the autopilot's high mark
#define MOVE_FILL_PERCENT_MAX 98
#define MOVE_LEAVES_BYTES_MIN (12 << 20) // producers stop before a disk's last 8 MiB

// The bytes that copies may add to a disk; negative if it is fuller than `percent` already.
static inline int64_t disk_room_for_moves(int64_t capacity, int64_t free_bytes, int32_t percent)
{
    int64_t left = capacity / 100 * (100 - percent);
    return free_bytes - (left > MOVE_LEAVES_BYTES_MIN ? left : MOVE_LEAVES_BYTES_MIN);
}

#define COPY_LEAVES_SHARE 10              // a tenth of a disk is left to others,
#define COPY_LEAVES_BYTES_MAX (4LL << 30) // but no more than this
#define COPY_LEAVES_BYTES_MIN (12 << 20)  // more than a directory needs in order not to count as full

// How much of a disk the topics that a mirror or a restore fills leave to other topics. A follower's limit is
// lower, so that its leader stops first if their disks are alike.
static inline int64_t disk_left_by_copies(uint64_t disk_bytes, bool follower)
{
    uint64_t share = disk_bytes / COPY_LEAVES_SHARE;
    int64_t bytes = share > COPY_LEAVES_BYTES_MAX ? COPY_LEAVES_BYTES_MAX : (int64_t)share;
    bytes = bytes < COPY_LEAVES_BYTES_MIN ? COPY_LEAVES_BYTES_MIN : bytes;
    return follower ? bytes - bytes / 6 : bytes;
}

#endif
