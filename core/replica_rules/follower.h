// SPDX-License-Identifier: Apache-2.0
// What a follower does with each response of its leader (KIP-101, 279, 595), as pure functions.
#ifndef KRAFT_REPLICA_FOLLOWER_H
#define KRAFT_REPLICA_FOLLOWER_H

#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/protocol/kraft_tags.h"
#include "core/replica_rules/divergence.h"

// As a follower's limit of bytes for a partition, it asks for no records, not even for the first batch. A
// leader of an earlier release takes it for 0.
#define FETCH_BYTES_HELD (-1)

// What a partition lacks while a replica is out of sync. Replicas catch up in this order.
enum follower_need {
    NEED_MIN_ISR,    // it refuses writes with acks=all
    NEED_REDUNDANCY, // it has fewer in-sync replicas than it is meant to have
    NEED_MOVE,       // nothing: a move adds the replica
    NEEDS
};

// Whether a follower restarts its log where the object store ends, before its next fetch.
enum remote_restart {
    REMOTE_RESTART_NO,
    REMOTE_RESTART_PREFERRED, // it fetches all the same if the store fails
    REMOTE_RESTART_REQUIRED,
};

// What a follower sends in a fetch.
struct follower_position {
    leader_epoch epoch;        // the leader epoch it follows in
    leader_epoch last_epoch;   // newest epoch of its log; -1 none
    log_offset log_start;      // first offset of its log
    log_offset log_end;        // the fetch offset
    struct epoch_end durable;  // where its synced records end; set only while a sync is due
    log_offset high_watermark; // as far as it knows
    bool in_isr;               // as far as it knows
    bool end_has_matched; // this leader has accepted a fetch at the log end while it had records below that
    bool throttled;       // it is not in the ISR, and a throttle applies to it
    uint8_t throttle;     // which of the broker's, if so
    enum follower_need need;     // unless it is in the ISR
    int32_t record_bytes;        // the mean of its log for each offset; at least 1
    bool synced;                 // each append must be durable before a fetch reports it
    bool all_remote;             // the store has all of its records, and its disk none
    bool is_from_backup;         // its topic is being restored, or was
    enum remote_restart restart; // whether it should continue at the remote end instead

    // What compaction has done to its records (storage/log/log_reach.h).
    bool is_idle;             // the log is not loaded, so the next three are not known yet
    log_offset reach;         // records may be missing in favour of others below this offset
    leader_epoch reach_epoch; // in which those others were committed, at the latest
    log_offset clean_offset;  // none of its records is replaced, deleted or aborted by one below this offset
    leader_epoch unclean_epoch; // the last whose leader is known to have lacked committed records; -1 none

    // A log start that comes from disk may hide a loss, so it is compared with the leader's before any fetch.
    bool start_unchecked;    // that is still to be done
    bool diverged;           // its records may be others than the leader's, so it needs a full resync
    int64_t retention_ms;    // after which the topic's records expire; -1 never
    log_offset leader_start; // the answer to FOLLOWER_ASK_START, while FOLLOWER_ASK_UNEXPIRED is under way
};

// One partition of a Fetch response. Nothing in it is trusted.
struct follower_response {
    int16_t error;                // enum kafka_error
    log_offset high_watermark;    // the leader's
    log_offset log_start;         // the leader's
    leader_epoch diverging_epoch; // -1 none
    log_offset diverging_end;     // where that epoch ends in the leader's log
    struct slice records;         // batches; the last one may be incomplete
    log_offset purged_below;      // the leader's log may lack tombstones and markers below it; -1 not known
    uint32_t purge_count;         // changes when the leader purges more
    struct kp_reach reach;        // of the leader's compaction
    int64_t segment_age_ms;       // of the leader's segment; 0 young
    log_offset epoch_limit;       // the leader epochs of batches below it may fall; 0 none
    bool stock_leader;            // it is Apache Kafka
};

// The state of the leader's log from which all records of a follower's log were copied.
struct follower_source {
    bool known;           // the follower has copied from nothing else since its log was empty
    leader_epoch epoch;   // of the leader
    uint32_t purge_count; // that it reported
};

enum follower_step {
    FOLLOWER_APPEND,    // append `records` (may be empty), then take over `high_watermark` and `log_start`
    FOLLOWER_RESTART,   // empty the log, let it begin at `offset`, then continue as for APPEND
    FOLLOWER_TRUNCATE,  // cut the log where it leaves the leader's (truncation.h)
    FOLLOWER_ASK_END,   // send ListOffsets for the leader's log end
    FOLLOWER_ASK_START, // send ListOffsets for the leader's log start
    FOLLOWER_ASK_UNEXPIRED, // send ListOffsets for the first record younger than retention.ms
    FOLLOWER_ACCEPT_START,  // the unchecked log start hides no loss: fetch
    FOLLOWER_FULL_RESYNC,   // have the repairer read the leader's log, and RESTART if that is intact
    FOLLOWER_TIER_RESYNC,   // empty the log and let it continue at the remote end
    FOLLOWER_RETRY,         // fetch again after the backoff
    FOLLOWER_REJECT,        // no correct leader sends this response: fetch again after a long pause
    FOLLOWER_STOP,          // the epoch is over: wait for metadata
};

struct follower_action {
    enum follower_step step;   // says which fields below are set
    struct slice records;      // whole, verified batches inside the response's bytes
    log_offset high_watermark; // the leader's
    log_offset log_start;      // the leader's
    log_offset offset;         // TRUNCATE: where `epoch` or the leader's log ends. Else: its log start
    leader_epoch epoch;        // TRUNCATE: the diverging epoch; -1 none
    log_offset purged_below;   // as in the response that `records` come from
    struct kp_reach reach;     // as in that response
    log_offset epoch_limit;    // as in that response
    int64_t segment_age_ms;    // likewise
    bool stock_leader;         // as in that response
    const char *full_resync;   // why a log that the leader's start has not passed is given up; or NULL
};

// The action that makes a follower copy the whole log again from `leader_start`. It leaves the ISR and keeps
// its old segments in cutoff files. `reason` is a string constant for the log.
static inline struct follower_action follower_full_resync(log_offset leader_start, const char *reason)
{
    return (struct follower_action){
        .step = FOLLOWER_FULL_RESYNC, .offset = leader_start, .epoch = -1, .full_resync = reason};
}

#define FOLLOWER_LACKS_REPLACED                                                                              \
    "compaction has removed records from it in favour of some that the leader lacks"

// `why` (may be NULL) is set for FOLLOWER_RETRY and FOLLOWER_REJECT.
struct follower_action follower_on_fetch(const struct follower_position *at,
                                         const struct follower_response *r, struct errmsg *why);
// Call it with the result of follower_on_fetch. Turns `a` into a full resync if the follower ends below its
// reach, and the partition has lost records below that.
void follower_check_reach(const struct follower_position *at, const struct follower_response *r,
                          struct follower_action *a);
// Call it with the result of that. Turns `a` into a full resync if the leader has purged a tombstone or
// marker that the follower's records may need. `source` begins zeroed and is kept between responses.
void follower_check_purged(struct follower_source *source, const struct follower_position *at,
                           const struct follower_response *r, struct follower_action *a);
// The ListOffsets response to `asked`, which is one of the FOLLOWER_ASK steps.
struct follower_action follower_on_offset(const struct follower_position *at, enum follower_step asked,
                                          int16_t error, log_offset offset, struct errmsg *why);

// The pause after `failures` (1 or more) attempts in a row. It doubles from 1 ms to `limit_ms`, because a new
// leader usually learns of its election within milliseconds of its followers.
uint32_t follower_backoff_ms(unsigned failures, uint32_t limit_ms);

#endif
