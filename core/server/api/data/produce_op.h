// SPDX-License-Identifier: Apache-2.0
// One Produce request at work; shared by api_produce.c, produce_election.c and produce_validate.c.
#ifndef KRAFT_SERVER_PRODUCE_OP_H
#define KRAFT_SERVER_PRODUCE_OP_H

#include "core/protocol/gen/produce_response.h"
#include "core/server/api/data/leader_hints.h"
#include "core/server/broker/commit.h"
#include "core/server/broker/preload.h"
#include "core/server/request/produce_window.h"
#include "core/server/request/refused_batches.h"

typedef struct kp_produce_response_topic_produce_response topic_answer;
typedef struct kp_produce_response_partition_produce_response partition_answer;

// One partition of the request.
struct produce_part {
    struct commit_part commit;   // the batch and its result
    struct partition *partition; // borrowed while the handler runs
    struct slice records;        // as sent
    partition_answer *answer;    // its place in the answer
    const topic_answer *of;      // and its topic's
    struct batch_place place;    // of its batch
    producer_guard guard;        // of a transactional batch
    time_ms append_time;         // with LogAppendTime, else -1
    struct uuid topic;
    int32_t records_count; // once it is submitted
};

struct produce_op {
    struct commit commit;                  // writes the batches and waits
    struct request *rq;                    // the request
    struct produce_part *parts;            // those that went to the plane
    int32_t parts_count;                   // number of them
    struct preload preload;                // logs to load first
    struct election_wait *election_wait;   // NULL unless it waits for a new leader
    struct txn_verification *verification; // NULL without transactional batches
    struct produce_window_entry window;    // with acks=all
    bool deferred;                         // a batch waits for new files, and the connection with it
    int16_t acks;                          // as asked
    int32_t unwritten;                     // partitions that have not succeeded
    mono_us began;
    struct kp_produce_response out; // the answer; zeros are its defaults
    struct leader_hints hints;      // leaders to name in it
};

static inline void refuse(partition_answer *a, int16_t error)
{
    a->error_code = error;
    a->base_offset = -1;
    a->log_append_time_ms = -1;
    a->log_start_offset = -1;
}

// Validates the batch of each part that is not refused yet, and refuses it or fills in its entry. False: a
// pool does the rest, and calls `later` on the loop unless the connection is gone by then.
bool produce_validate(struct produce_op *op, void (*later)(struct produce_op *op));

#endif
