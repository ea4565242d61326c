// SPDX-License-Identifier: Apache-2.0
// What groups take of the memory budget, and whether a request may add to it. Private to core/group.
//
// The sizes are estimates that include the allocator's overhead and the slots of tables.
#ifndef KRAFT_GROUP_FOOTPRINT_H
#define KRAFT_GROUP_FOOTPRINT_H

#include "core/group/classic.h"
#include "core/group/consumer.h"

// Of all subscriptions and assignments of a classic group, which are one record.
#define CLASSIC_GROUP_BYTES_MAX (JOURNAL_BATCH_BYTES_MAX / 2)

#define FOOTPRINT_ENTRY_BYTES 128 // of an allocation with its slot in a table
#define FOOTPRINT_GROUP_BYTES 1200
#define FOOTPRINT_OFFSET_BYTES 128
#define FOOTPRINT_PARTITION_BYTES 160       // of a consumer group: in a target, an assignment and the owners
#define FOOTPRINT_SHARE_PARTITION_BYTES 192 // of a share group: its state, in a target and an assignment
#define FOOTPRINT_TASK_BYTES 256            // of a streams group: like a partition, with a second claim

struct kp_share_group_heartbeat_request;
struct kp_streams_group_heartbeat_request;
struct share_group_member;
struct streams_member;

void group_charge(struct group *g, int64_t bytes); // negative to give back
// Whether the budget allows this group to grow, or a new one if `g` is NULL.
bool group_may_grow(struct shard *s, const struct group *g, struct slice id, int64_t bytes);

// These bring a charge up to date after a change.
void classic_member_account(struct classic_member *m);
void consumer_member_account(struct consumer_member *m);
void consumer_regex_account(struct consumer_group *c, struct resolved_regex *r);
void streams_member_account(struct consumer_member *m);
void share_member_account(struct share_group_member *m);
void share_state_account(struct share_group *c);

// These run before the request changes anything. Error: GROUP_MAX_SIZE_REACHED.
int16_t footprint_check_growth(struct shard *s, const struct group *g, struct shard_call *call,
                               struct slice id, int64_t bytes);
int16_t footprint_check_join(struct shard *s, struct shard_call *call,
                             const struct kp_join_group_request *in);
int16_t footprint_check_sync(struct group *g, struct shard_call *call,
                             const struct kp_sync_group_request *in);
int16_t footprint_check_heartbeat(struct shard *s, struct shard_call *call,
                                  const struct kp_consumer_group_heartbeat_request *in);
int16_t footprint_check_share_heartbeat(struct shard *s, struct shard_call *call,
                                        const struct kp_share_group_heartbeat_request *in,
                                        const struct share_group_member *known); // NULL: a new member
// By how much the request makes its member grow. `known` is NULL for a new one.
int64_t footprint_streams_growth(const struct shard_call *call,
                                 const struct kp_streams_group_heartbeat_request *in,
                                 const struct streams_member *known);

#endif
