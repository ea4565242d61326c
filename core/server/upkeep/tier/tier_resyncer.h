// SPDX-License-Identifier: Apache-2.0
// Runs partition_tier_resync for the replicas that need the store, on threads of its own, until it succeeds.
#ifndef KRAFT_SERVER_TIER_RESYNCER_H
#define KRAFT_SERVER_TIER_RESYNCER_H

#include <stdint.h>

struct errmsg;
struct node_pool;
struct partition;
struct replica_manager;

struct tier_resyncer *tier_resyncer_create(struct replica_manager *m);
void tier_resyncer_destroy(struct tier_resyncer *r); // after scheduler_fini

// With the partition's lock held; sets partition_tier.queued. Any thread.
void tier_resyncer_add_locked(struct partition *p);
// For the fetchers and mirrors, which repeat their work by themselves. Any thread.
struct node_pool *tier_resyncer_pool(struct tier_resyncer *r);

// How many replicas keep failing, and the error of one of them. Any thread.
int32_t tier_resyncer_failures(struct tier_resyncer *r, struct errmsg *first);

#endif
