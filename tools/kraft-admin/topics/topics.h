// SPDX-License-Identifier: Apache-2.0
// Parts of kraft-admin topics that have files of their own, and what other verbs use of them.
#ifndef KRAFT_TOOLS_ADMIN_TOPICS_H
#define KRAFT_TOOLS_ADMIN_TOPICS_H

#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/bulk.h"

#define TOPICS_WAIT_MS 30000 // how long the servers may take until all see a change

int topics_delete(struct admin *a);
int topics_list(struct admin *a);
int topics_describe(struct admin *a);
int topics_trim(struct admin *a);
int topics_offsets(struct admin *a);
// Like args_each for --topic, but a name that is repeated comes once.
const char *topics_next_named(const struct admin *a, int *next);

struct kp_create_topics_request_creatable_topic;
// Adds each --config to the topic. False if one is not KEY=VALUE.
bool topics_parse_configs(struct admin *a, struct kp_create_topics_request_creatable_topic *t);

// topics_change.c: these are bulk_send for changes that are named after their topics.
// `what` is a creatable_topic, whose own name is ignored. The `answer` is its creatable_topic_result.
struct admin_result topics_send_creations(struct admin *a, const struct bulk *b);
struct admin_result topics_send_partitions(struct admin *a, const struct bulk *b); // `what`: the new int32_t
// `what` is the named_topic as the broker has just listed it, or NULL.
struct admin_result topics_send_deletions(struct admin *a, const struct bulk *b);
// Its error is UNKNOWN_SERVER_ERROR if the broker does not tell.
named_topic topics_look_at(struct admin *a, struct slice name);

#define OFFSET_EARLIEST (-2) // timestamps of ListOffsets that mean a place
#define OFFSET_LATEST (-1)
#define OFFSET_MAX_TIMESTAMP (-3)

#define END_NOT_AVAILABLE                                                                                    \
    "OFFSET_NOT_AVAILABLE: the new leader holds back its last records until enough replicas are in sync; "   \
    "see 'kraft-admin health'"

struct partition_offset {
    int32_t partition; // index
    int32_t leader;    // broker that was asked; -1: none
    int16_t error;     // KE_NONE, or why there is no offset
    int64_t offset;    // the offset
    int32_t epoch;     // its leader epoch; -1: not known
};
// Asks the leaders for the offset at `timestamp` of every partition of the topic. `out` is in the arena, in
// the order of the topic's partitions. ADMIN_OK or an exit code.
int offsets_of(struct admin *a, const struct kp_metadata_response_metadata_response_topic *topic,
               int64_t timestamp, bool read_committed, struct partition_offset **out);

// The same without printing, and with only brief retries. Returns 0 or the last connection error; the rows of
// other leaders are filled.
int offsets_try(struct admin *a, const struct kp_metadata_response_metadata_response_topic *topic,
                int64_t timestamp, bool read_committed, struct partition_offset **out);
// Both for an array of topics. The rows of each follow those of the one before.
int offsets_of_all(struct admin *a, const struct kp_metadata_response_metadata_response_topic *topics,
                   size_t count, int64_t timestamp, bool read_committed, struct partition_offset **out);
struct partition_offset *offsets_try_all(struct admin *a, struct admin_patience patience,
                                         const struct kp_metadata_response_metadata_response_topic *topics,
                                         size_t count, int64_t timestamp);
// Prints what an election would do. `topic` NULL: all topics; `only` -1: all partitions.
int topics_elect_preview(struct admin *a, const char *topic, int32_t only, bool unclean);

#endif
