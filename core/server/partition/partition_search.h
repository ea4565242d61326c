// SPDX-License-Identifier: Apache-2.0
// Finds an offset by time in a partition's remote and local records.
#ifndef KRAFT_SERVER_PARTITION_SEARCH_H
#define KRAFT_SERVER_PARTITION_SEARCH_H

#include "core/server/partition/partition.h"

#define PARTITION_SEARCH_RETRY_MS 10

// Times that stand for something else, with the first version that knows them.
enum special_time {
    TIME_LATEST = -1,           // high watermark, or last stable offset
    TIME_EARLIEST = -2,         // log start
    TIME_MAX_TIMESTAMP = -3,    // record with the largest timestamp; version 7
    TIME_EARLIEST_LOCAL = -4,   // log start on this broker's disk; version 8
    TIME_LATEST_TIERED = -5,    // last offset in the object store; version 9
    TIME_EARLIEST_PENDING = -6, // next offset to upload; version 11
};

struct partition_search {
    time_ms timestamp;          // finds the first record that is not older
    bool largest;               // finds the first record with the largest timestamp instead
    log_offset from;            // earlier records do not count, unless `largest`; the search moves it forward
    leader_epoch current_epoch; // -1: not checked
    bool leader_only;
    bool consumer;  // the log ends at the high watermark
    bool committed; // or at the last stable offset

    int16_t error; // enum kafka_error; OFFSET_NOT_AVAILABLE if a new leader finds nothing (KIP-207)
    struct plog_timestamp found;
};

// Blocks on the disk but not on the object store: call it on a pool, with no lock held. Returns false while
// it needs a download; call it again with the same `s` after PARTITION_SEARCH_RETRY_MS.
bool partition_search_run(struct partition *p, struct partition_search *s);

// The same for a special time other than TIME_MAX_TIMESTAMP. Does not block. What is not found is -1.
void partition_search_end(struct partition *p, struct partition_search *s);

#endif
