// SPDX-License-Identifier: Apache-2.0
// Why the controller took a replica out of an ISR without a proposal of its leader.
#ifndef KRAFT_CONTROLLER_FORCED_REMOVAL_H
#define KRAFT_CONTROLLER_FORCED_REMOVAL_H

#include "core/base/hmap.h"
#include "core/base/types.h"
#include "core/base/uuid.h"
#include "core/metadata/fence_reason.h"

struct image_broker;
struct image_partition;

enum forced_removal {
    FORCED_NONE,            // the leader proposed it, and reports its own reason
    FORCED_FENCED,          // its broker was fenced, unregistered or replaced by a new process
    FORCED_SHUTDOWN,        // its broker is stopping
    FORCED_LOG_DIR_OFFLINE, // its log directory has failed or is gone
    FORCED_LOG_LOST,        // its log has lost records or is damaged
    FORCED_REASSIGNED,      // it is no replica any more
    FORCED_UNCLEAN,         // a replica outside the ISR was elected
    FORCED_REMOVAL_COUNT
};
const char *forced_removal_name(enum forced_removal reason); // in snake case, for logs and labels

// The last time that a broker lost its place in an ISR of a partition that it still has. Zeros: never.
struct last_removal {
    enum forced_removal reason;     // why
    enum fence_reason fence_reason; // if it was fenced
    mono_us at;                     // when
};

struct removal_evidence {
    int16_t api;                             // of the request that caused it; -1 none
    bool cut_short;                          // the decision filled its batch and goes on in another
    broker_id id;                            // who left
    const struct image_broker *broker;       // afterwards; NULL if it was unregistered
    const struct image_partition *before;    // the partition
    const struct image_partition *partition; // afterwards
};
enum forced_removal forced_removal_of(const struct removal_evidence *e);

// The last removal of each replica, in an HMAP_U64 table that owns no memory but its own. FORCED_NONE forgets
// it. Replicas of deleted topics stay until the table reaches its limit and starts again.
void forced_removals_note(struct hmap *table, struct uuid topic, partition_id index, broker_id id,
                          enum forced_removal reason, mono_us now);
struct last_removal forced_removals_find(const struct hmap *table, struct uuid topic, partition_id index,
                                         broker_id id); // without a fence_reason

#endif
