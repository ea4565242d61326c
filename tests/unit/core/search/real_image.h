// SPDX-License-Identifier: Apache-2.0
// Turns the search's metadata into a real image and survey of logs, and reads them back.
#ifndef KRAFT_TEST_SEARCH_REAL_IMAGE_H
#define KRAFT_TEST_SEARCH_REAL_IMAGE_H

#include "core/controller/controller.h"
#include "core/metadata/min_isr.h"
#include "tests/unit/core/search/state.h"

// Every image has these epochs. The controller only compares them with those of a request, and a step that
// would send an older one is left out.
#define IMAGE_LEADER_EPOCH 20
#define IMAGE_PARTITION_EPOCH 10
#define HEARTBEAT_OFFSET                                                                                     \
    2000 // that brokers report; above all broker epochs, and below the offset of any image
#define TOPIC_NAME "t"
#define INCARNATION                                                                                          \
    9000 // of every new process; the controller takes it for its own node's, and does not wait

struct kp_broker_registration_request;

static inline broker_epoch broker_epoch_now(broker_id id)
{
    return 1000 + id;
}

static inline broker_epoch broker_epoch_before(broker_id id)
{
    return 500 + id;
}

static inline log_offset former_end_offset(uint8_t former_end)
{
    return former_end == END_UNKNOWN ? INT64_MAX : former_end;
}

static inline struct slice min_isr_text(int8_t min_isr)
{
    return min_isr == MIN_ISR_BY_FACTOR ? SLICE_NULL : slice_of(&"0123"[min_isr], 1);
}

// Sets up the cluster of the bound. The result has its options and sessions, but no image.
struct controller real_image_start(void);
struct uuid real_image_topic_id(void);
// A request that the caller may copy and complete.
const struct kp_broker_registration_request *real_image_registration(broker_id id);

// An image in which the replicas are listed from `first` on. The caller owns it.
struct image *real_image_build(const struct metadata *m, broker_id first, struct arena *arena);
// The image after `records`. The caller owns it.
struct image *real_image_replay(const struct image *before, const struct record_list *records);
struct log_answer real_image_answer(broker_id id, struct answer a, const uint8_t record_epochs[RECORDS_MAX]);
// Everything but the logs in the answers, of which the controller keeps only the epochs.
struct metadata real_image_read(const struct controller *c);

#endif
