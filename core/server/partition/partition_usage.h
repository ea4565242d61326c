// SPDX-License-Identifier: Apache-2.0
// A replica's size and traffic, for the broker's load report and the operator's tables. Any thread.
#ifndef KRAFT_SERVER_PARTITION_USAGE_H
#define KRAFT_SERVER_PARTITION_USAGE_H

#include "core/server/partition/partition.h"

struct partition_usage {
    const struct log_dir *dir, *moving_to; // the second is NULL without a move
    int64_t size;                          // bytes
    int64_t bytes_in, bytes_out;           // per second, smoothed over a few samples
    mono_us moved;                         // when it was last seen moving; 0 never
    bool damaged;
};

// Per second, over the last seconds, without replication.
struct partition_rates {
    double bytes_in, bytes_out, records_in;
};

struct partition_rates partition_usage_rates(struct partition *p); // negative while its lock is stuck
void partition_usage_count_write_locked(struct partition *p, int64_t bytes, int64_t records, time_ms now);
void partition_usage_time_copies_locked(struct partition *p); // has the latency meter visit it
void partition_usage_fini(struct partition *p);
void partition_usage_count_read(struct partition *p, int64_t bytes); // to a consumer; `p` may be NULL
void partition_usage_note_move(struct partition *p);
// Ends a sample that has lasted `elapsed`. False: the replica has no log.
bool partition_usage_sample(struct partition *p, mono_us elapsed, struct partition_usage *out);
// How fast the high watermark rises, between the samples and these calls. -1: unknown, as on a follower.
int64_t partition_usage_offsets_per_hour(struct partition *p);
// For how long this leader has offered the offset to consumers at least. -1: unknown.
int64_t partition_usage_waited_ms(struct partition *p, log_offset offset);

#endif
