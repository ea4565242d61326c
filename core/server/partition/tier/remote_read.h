// SPDX-License-Identifier: Apache-2.0
// Reads of the part of a partition that only the object store has, through the broker's cache.
#ifndef KRAFT_SERVER_REMOTE_READ_H
#define KRAFT_SERVER_REMOTE_READ_H

#include "core/server/partition/partition.h"

// The part of partition_read for a consumer below the local start. Never waits for the store. Returns false
// if no batch lies between the offset and the local start, where the read must then go on.
bool remote_read_locked(struct partition *p, const struct partition_read_args *args, time_ms now,
                        struct partition_read *out);

#endif
