// SPDX-License-Identifier: Apache-2.0
// The ranges that an operator has given up, until every replica is known to have made a gap of them.
//
// They are private state (private_state.h), so a replica that was down finds them when it returns.
#ifndef KRAFT_CONTROLLER_GIVEN_UP_H
#define KRAFT_CONTROLLER_GIVEN_UP_H

#include "core/controller/controller.h"
#include "core/record/given_up_range.h"

struct kp_give_up_ranges_request;
struct kp_give_up_ranges_response;

// The ranges of a partition, by mem_alloc. NULL if it has none.
struct given_up_range *given_up_list(const struct image *image, struct uuid topic, partition_id index,
                                     int32_t *count);

// GiveUpRanges. New ranges are stored together with their loss (losses.h).
void controller_give_up_ranges(struct controller *c, const struct kp_give_up_ranges_request *in,
                               struct kp_give_up_ranges_response *out, struct record_list *records);

#endif
