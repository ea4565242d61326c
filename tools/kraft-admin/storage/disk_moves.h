// SPDX-License-Identifier: Apache-2.0
// Moves replicas between the log directories of one broker.
//
// Functions that return an int give ADMIN_OK, or an exit code after printing the error.
#ifndef KRAFT_TOOLS_ADMIN_DISK_MOVES_H
#define KRAFT_TOOLS_ADMIN_DISK_MOVES_H

#include "core/base/types.h"
#include "tools/kraft-admin/session/admin.h"

struct disk {
    const char *path;     // as the broker reports it
    bool online;          // has not failed
    bool cordoned;        // takes no replicas
    int64_t free_bytes;   // for moves, less what is yet to be copied there; INT64_MAX if unknown
    int32_t fill_percent; // to which moves fill it
    bool lacks_room;      // a move waits for that
};

struct disk_replica {
    const char *topic;      // its name
    partition_id partition; // its index
    int64_t bytes;          // of the replica
    int64_t copied;         // of its copy
    struct disk *disk;      // where it is
    struct disk *copy;      // where it is being copied to; NULL if nowhere
    struct disk *target;    // where it shall be; NULL: leave it alone
};

// Everything is allocated in the arena of `struct admin`.
struct disks {
    broker_id broker;              // whose
    struct disk *items;            // in the broker's order
    int32_t count;                 // of them
    struct disk_replica *replicas; // sorted by topic and partition
    int32_t replicas_count;        // of them
};

struct admin_result disks_read(struct admin *a, broker_id broker, struct disks *out);
struct disk *disks_find(const struct disks *d, const char *path); // NULL if the broker has no such directory
// The same, but prints an error that lists the directories, also for one that is offline.
struct disk *disks_need(struct admin *a, const struct disks *d, const char *path);
struct disk_replica *disks_replica(const struct disks *d, const char *topic, partition_id partition);
// Sets the replica's target and counts its bytes there. Refuses if they do not fit.
int disks_assign(struct admin *a, struct disk_replica *replica, struct disk *target);

// Refuses if a replica that is to move has cutoff files with committed records, which the move would delete.
int disks_check_cutoffs(struct admin *a, const struct disks *d);

// Asks the broker to move every replica that has a target.
int disks_start(struct admin *a, const struct disks *d);
// Starts the moves unless --dry-run is given, waits for them with --wait, and prints them.
int disks_run(struct admin *a, const struct disks *d);

#endif
