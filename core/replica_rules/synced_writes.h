// SPDX-License-Identifier: Apache-2.0
// The rule by which an acknowledged record survives a power cut of all its replicas. Pure.
//
// The rule holds for topics with flush.messages=1: **the high watermark passes a record only when every
// in-sync replica has synced it.** Producers with acks=all, consumers and the coordinators all wait for the
// high watermark, so none of them sees a record that a power cut can take. Waiting for only
// min.insync.replicas syncs would not do, because an election takes any in-sync replica's log for whole.
//
//  1. The leader appends, asks for a sync, and sends the records to its followers without waiting for that
//     sync. It keeps the high watermark at or below its own durable offset (synced_leader_limit).
//  2. A follower appends each response and asks for a sync at once, even while an earlier one runs.
//  3. A fetch acknowledges the records below its offset, so it names the follower's durable offset. After
//     each sync, the follower reports all that is durable by then (synced_follower_report).
//  4. The follower goes on fetching meanwhile. Its fetches are a pipeline (fetch_pipeline.h), in which the
//     leader reads on behind its last response, and not at the offset that a fetch names.
//
// So all replicas sync at the same time, and a write waits for the sync that is running and for its own:
//
//   leader     append 7   | sync of 0..6 |  sync of 7..9  |                 high watermark 10
//   follower     append 7    | sync of 0..6 |  sync of 7..9  |
//                                        reports 7        reports 10
//
// There are two exceptions:
//  - Without the leader's cursor, a fetch that named the durable offset would bring the same records again.
//    The partition then stays out of the fetches until its sync has ended. That is always so under a Kafka
//    leader or a throttle, and once after the pipeline was interrupted or the follower has created or opened
//    a file.
//  - A replica that is catching up may report an offset below the high watermark before it has synced it.
//    That offset neither commits a record nor admits the replica to the ISR (synced_report_is_harmless).
//
// The syncs of a directory's logs are grouped in core/server/replica_manager/replica_group_sync.c.
#ifndef KRAFT_REPLICA_SYNCED_WRITES_H
#define KRAFT_REPLICA_SYNCED_WRITES_H

#include "core/replica_rules/follower.h"

// The offset that a leader's high watermark must not pass; INT64_MAX none.
static inline log_offset synced_leader_limit(int64_t flush_messages, log_offset durable, log_offset log_end)
{
    return flush_messages == 1 && durable < log_end ? durable : INT64_MAX;
}

// Raises what a follower's fetches name while it syncs, and returns whether that has changed. It never falls:
// with a larger flush.messages, the follower has rightly reported records that are not synced.
static inline bool synced_follower_report(struct epoch_end *reported, const struct follower_position *at)
{
    bool rises = at->durable.offset > reported->offset;
    if (rises)
        *reported = at->durable;
    return rises;
}

// `leader_mark`: the high watermark in the last response of the leader that the replica follows now.
static inline bool synced_report_is_harmless(const struct follower_position *at, log_offset leader_mark)
{
    return !at->in_isr && at->log_end < leader_mark;
}

#endif
