// SPDX-License-Identifier: Apache-2.0
// When a group loses the offsets that it no longer uses.
//
// An offset is *overdue* once nobody has committed it or subscribed to its topic for
// offsets.retention.minutes. If somebody has set that key, it expires then, as in Kafka (KIP-211). Otherwise
// a job that runs less often would skip records that are still stored. So the offset stays until its
// partition's log start has passed it, or until the memory budget needs the room (leftovers.h).
#ifndef KRAFT_GROUP_EXPIRY_H
#define KRAFT_GROUP_EXPIRY_H

#include "core/group/partition_set.h"
#include "core/shard/shard.h"

struct committed_offset;
struct group;

// An action of a group shard: the driver asks the leaders where these partitions start.
struct log_start_query {
    struct shard_action base;
    struct arena arena; // for the driver too
    struct partition_set partitions;
    log_offset *starts; // the driver's result for each; -1 if the leader did not give it
};

struct log_start_query *log_start_query_of(struct shard_action *action); // NULL: it is of another kind

// ---- private to core/group

void expiry_start(struct shard *s);
// Says nothing of subscriptions.
bool expiry_is_overdue(const struct group *g, const struct committed_offset *o);
// For shard_type.
struct leftover_verdict expiry_judge_leftover(struct shard *s, struct leftover *l);
void expiry_forget_leftover(struct shard *s, struct leftover *l);

#endif
