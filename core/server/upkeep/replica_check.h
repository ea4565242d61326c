// SPDX-License-Identifier: Apache-2.0
// Checks a replica step by step, for the scrubber and for VerifyReplicas, and reports the damage it finds.
//
// An idle log is loaded for the check only. It goes on counting as not loaded (partition_needs_load), so any
// other user calls partition_load first, and that keeps it loaded. All calls block: make them on the
// scrubber's pool with no lock held.
#ifndef KRAFT_SERVER_REPLICA_CHECK_H
#define KRAFT_SERVER_REPLICA_CHECK_H

#include "core/server/partition/partition.h"
#include "storage/repair/log_check.h"
#include "storage/log/log_visit.h"

// What loading a log counts as in a budget of bytes, so that many small logs are not loaded all at once.
#define REPLICA_CHECK_LOAD_BYTES (256 << 10)

struct replica_check {
    struct partition *partition; // one reference
    struct plog_visit visit;     // zero unless this check has loaded the log
    bool reviewed;               // its files were found present (file_watch.h)
    uint64_t cost;               // bytes read plus the charge for loading; the caller may reset it
};

// partition_verify without filling the page cache. Returns an enum kafka_error: UNKNOWN_TOPIC_OR_PARTITION if
// the replica is gone, else KAFKA_STORAGE_ERROR with a message. A step may make no progress if the log is
// being rewritten.
int16_t replica_check_step(struct replica_check *c, struct plog_check_args args,
                           struct plog_check_result *out, struct errmsg *msg);
// Unloads the log if nobody else has used it, and releases the partition. Does nothing without a partition.
void replica_check_end(struct replica_check *c);

#endif
