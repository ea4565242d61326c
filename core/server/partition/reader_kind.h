// SPDX-License-Identifier: Apache-2.0
// The kinds of reader of a partition. Fetch decides the kind once, from the request and its sender's rights.
#ifndef KRAFT_SERVER_READER_KIND_H
#define KRAFT_SERVER_READER_KIND_H

#include <stdbool.h>

enum reader_kind {
    READER_CONSUMER, // reads below the high watermark
    READER_MIRROR,   // a consumer that copies the partition to another cluster, and is told of purges
    READER_DENIED,   // claims to be a follower without the right; Fetch refuses each of its partitions
    READER_FOLLOWER, // reads the leader up to the log end, and its offset counts for the ISR
    READER_REPAIR,   // a replica that repairs itself: reads up to the log end, but its offset does not count
    READER_REPAIR_UNVERIFIED // a repair that takes the remains of a damaged range too (plog_remains_find)
};

static inline bool reader_is_repair(enum reader_kind reader)
{
    return reader == READER_REPAIR || reader == READER_REPAIR_UNVERIFIED;
}

// A broker of this cluster. It has CLUSTER_ACTION, so it needs no right on the topic and has no client quota.
static inline bool reader_is_replica(enum reader_kind reader)
{
    return reader == READER_FOLLOWER || reader_is_repair(reader);
}

#endif
