// SPDX-License-Identifier: Apache-2.0
// Kraft's tagged fields that explain a group's lag.
#ifndef KRAFT_PROTOCOL_LAG_TAGS_H
#define KRAFT_PROTOCOL_LAG_TAGS_H

#include "core/protocol/gen/describe_broker_stats_response.h"
#include "core/protocol/kraft_tags.h"

// Per partition of an OffsetFetch or ListOffsets response: by how much that offset advances in an hour. A
// tool asks for it with the same tag as a flag of the group, or of the partition whose end it wants.
#define KP_TAG_PROGRESS 10090
void kp_tag_add_progress(struct kp_unknown_tags *tags, int64_t per_hour, struct arena *arena);
int64_t kp_tag_get_progress(const struct kp_unknown_tags *tags); // -1: unknown

// Per group of an OffsetFetch response, and as a flag in the request: the rebalances, as the console gets
// them.
#define KP_TAG_REBALANCES 10091
void kp_tag_add_rebalances(struct kp_unknown_tags *tags, struct kp_describe_broker_stats_response_group row,
                           struct arena *arena);
const struct kp_describe_broker_stats_response_group *
kp_tag_get_rebalances(const struct kp_unknown_tags *tags, struct arena *arena); // NULL: not told

// Per partition of an OffsetFetch response that has KP_TAG_PROGRESS: the milliseconds between its commits.
#define KP_TAG_COMMIT_INTERVAL 10092
void kp_tag_add_commit_interval(struct kp_unknown_tags *tags, int64_t ms, struct arena *arena);
int64_t kp_tag_get_commit_interval(const struct kp_unknown_tags *tags); // -1: unknown

// A flag per topic of such a response: nobody reads the topic for this group any more.
#define KP_TAG_ABANDONED 10093

// Per partition of a ListOffsets response to a search from an offset that has the flag KP_TAG_PROGRESS: the
// milliseconds for which the leader has had the record at least.
#define KP_TAG_WAITED 10094
void kp_tag_add_waited(struct kp_unknown_tags *tags, int64_t ms, struct arena *arena);
int64_t kp_tag_get_waited(const struct kp_unknown_tags *tags); // -1: unknown

#endif
