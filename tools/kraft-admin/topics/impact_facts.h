// SPDX-License-Identifier: Apache-2.0
// Fetches the facts about topics that impact_assess needs, and adds its answers to the command's report.
//
// Nothing here fails or prints: a fact that the cluster does not tell is passed on as unknown.
#ifndef KRAFT_TOOLS_ADMIN_IMPACT_FACTS_H
#define KRAFT_TOOLS_ADMIN_IMPACT_FACTS_H

#include "core/metadata/protection.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/topics/topics.h"

#define IMPACT_ALL_PARTITIONS (-1)

// For the topic that the changes name, or for all topics that a broker's or the cluster's defaults reach.
void impact_of_configs(struct admin *a,
                       const struct kp_incremental_alter_configs_request_alter_configs_resource *changes);
// The same for an array of changes, each of a topic.
void impact_of_topic_configs(
    struct admin *a, const struct kp_incremental_alter_configs_request_alter_configs_resource *changes,
    size_t count);
// For a restored topic whose retention is about to apply again.
void impact_of_resuming(struct admin *a, const char *topic);
// Refuses a deletion or a trim of a protected topic as the cluster would, whose APIs for those have no dry
// run. ADMIN_OK also if the topic's configs cannot be read. Only this function prints.
int impact_check_protection(struct admin *a, const char *topic, enum protected_from change);
// Of an array of topic names. `rows` is NULL, or has a row for each as for impact_report_add.
void impact_of_deletions(struct admin *a, const json_t *names, const json_t *rows);
// `change` is of the kind IMPACT_OFFSETS or IMPACT_DELETE_GROUP. *known starts as NULL, and spares the next
// groups a request while the arena lasts.
void impact_of_offsets(struct admin *a, struct impact_change change, const struct impact_undo **known,
                       json_t *row);
// Returns undo_outlook_of_reset, and adds nothing to the report.
json_t *impact_undo_of_reset(struct admin *a, bool share, int64_t replaced);
// Of an unclean election in topic->partitions[index].
void impact_of_election(struct admin *a, const struct kp_metadata_response_metadata_response_topic *topic,
                        int32_t index, json_t *row);
// `cuts` has the first offset to keep for each partition of `topic`.
void impact_of_trim(struct admin *a, const struct kp_metadata_response_metadata_response_topic *topic,
                    const struct partition_offset *cuts);
void impact_of_replicas(struct admin *a, const char *topic, partition_id only, int32_t replicas);
// The same for all partitions of many topics. `what` of each change is the new factor, as an int32_t.
void impact_of_factors(struct admin *a, const struct bulk *b);
// The committed records that running brokers have set aside, and that go with the replicas which leave them.
// Each move has `topic`, `partition`, `from` and `to`. False: there are none.
bool impact_of_moves(struct admin *a, const json_t *moves);

#endif
