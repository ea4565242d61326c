// SPDX-License-Identifier: Apache-2.0
// Runs partition_realign for the replicas that need the store, on threads of its own, until it succeeds.
#ifndef KRAFT_SERVER_REALIGNER_H
#define KRAFT_SERVER_REALIGNER_H

#include <stdint.h>

struct errmsg;
struct node_pool;
struct partition;
struct replica_manager;

struct realigner *realigner_create(struct replica_manager *m);
void realigner_destroy(struct realigner *r); // after scheduler_fini

// With the partition's lock held; sets partition_tier.queued. Any thread.
void realigner_add_locked(struct partition *p);
// For the fetchers, which repeat a restart by themselves. Any thread.
struct node_pool *realigner_pool(struct realigner *r);

// How many replicas keep failing, and the error of one of them. Any thread.
int32_t realigner_failures(struct realigner *r, struct errmsg *first);

#endif
