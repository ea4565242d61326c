// SPDX-License-Identifier: Apache-2.0
// The one path for damage in a replica's log: whoever suspects or finds damage reports it here.
//
// A suspicion is verified in the background. Damage is logged, counted and passed to the repairer
// (core/server/replication/repair.h).
#ifndef KRAFT_SERVER_PARTITION_DAMAGE_H
#define KRAFT_SERVER_PARTITION_DAMAGE_H

#include "core/server/partition/partition.h"
#include "storage/log/log_check.h"

// Of one broker. The counters start at 0 with the process.
struct damage_stats {
    uint64_t found;           // counter: damaged ranges
    uint64_t repairs;         // counter: patches, and logs that were copied again
    uint64_t bytes_copied;    // counter: record bytes that the repairer fetched
    int64_t damaged_replicas; // gauge: replicas with known damage
    int64_t unrepairable;     // gauge: those of them for which no replica had a good copy at the last attempt
};
struct damage_stats damage_stats(struct replica_manager *m); // any thread

// One step of plog_check, with its errors. Loads the log first and reports the damage that it finds. Blocks:
// call it on a pool, with no lock held.
int partition_verify(struct partition *p, const struct plog_check_args *args, struct plog_check_result *out,
                     struct errmsg *msg);

// Reading the offsets [from, bound) failed: has them verified in the background. Any thread.
void partition_suspect(struct partition *p, log_offset from, log_offset bound);
void partition_suspect_locked(struct partition *p, log_offset from, log_offset bound);

// Reports the damage that the log has recorded, if there is any. Cheap, and harmless to repeat.
void partition_note_damage_locked(struct partition *p);

#endif
