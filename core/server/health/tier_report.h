// SPDX-License-Identifier: Apache-2.0
// The state of tiered storage on this broker, for DescribeTier, the console and the metrics.
#ifndef KRAFT_SERVER_TIER_REPORT_H
#define KRAFT_SERVER_TIER_REPORT_H

#include "core/protocol/gen/describe_tier_response.h"
#include "core/server/broker/broker.h"

typedef struct kp_describe_tier_response tier_report;
typedef struct kp_describe_tier_response_topic tier_topic_report;
typedef struct kp_describe_tier_response_partition tier_partition_report;

// Covers one topic, or all if `topic` is null. Not for data loops: it locks each tiered partition in turn.
// The result borrows from `image` and `arena`.
tier_report tier_report_make(struct broker *b, const struct image *image, struct slice topic,
                             struct arena *arena);

static inline bool tier_report_is_empty(const tier_report *r)
{
    return slice_is_null(r->location) && r->topics_count == 0;
}

#endif
