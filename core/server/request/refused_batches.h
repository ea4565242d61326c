// SPDX-License-Identifier: Apache-2.0
// The last batch of each idempotent producer and partition that a connection has had refused.
//
// A producer that a partition does not know may begin at any sequence, and the partition does not see every
// refusal. So a batch that was sent behind a refused one could overtake it. The refused one would then be out
// of order for ever, and librdkafka would even report it as delivered. A producer that the partition
// knows must not be blamed for the gap that a refusal has left (error_of_gap in partition_append.c).
//
// A client repeats its batches in order. So a higher sequence than the last refused one means that an earlier
// batch is yet to come again. If that went to another broker instead, the mistake costs one retry.
#ifndef KRAFT_SERVER_REFUSED_BATCHES_H
#define KRAFT_SERVER_REFUSED_BATCHES_H

#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/base/uuid.h"

#define REFUSED_BATCHES_MAX 1024     // a connection with more forgets them all
#define REFUSED_BATCHES_US 120000000 // and so does one without a refusal for longer than a client waits

// A batch's place among those of its producer.
struct batch_place {
    int64_t producer_id; // negative: the batch has no sequence
    int32_t sequence;    // of its first record
    int16_t producer_epoch;
};

// A partition as the request names it: the topic need not exist.
struct partition_name {
    struct slice topic;
    struct uuid topic_id;
    partition_id index;
};

struct refused_batches; // NULL: none

void refused_batches_add(struct refused_batches **r, struct partition_name partition,
                         struct batch_place batch, mono_us now);
// The log has taken this batch or found it out of order, so no refused one up to it is awaited any more.
void refused_batches_remove_up_to(struct refused_batches *r, struct partition_name partition,
                                  struct batch_place batch);
// Whether the batch was sent behind a refused one.
bool refused_batches_precede(struct refused_batches **r, struct partition_name partition,
                             struct batch_place batch, mono_us now);
void refused_batches_forget(struct refused_batches **r);

#endif
