// SPDX-License-Identifier: Apache-2.0
// Keeps every partition that this broker follows in a fetcher for its leader.
#ifndef KRAFT_SERVER_REPLICA_FETCHERS_H
#define KRAFT_SERVER_REPLICA_FETCHERS_H

#include "core/replica_rules/follower.h"

struct broker;
struct partition;
struct replica_fetchers;

struct replica_fetchers *replica_fetchers_start(struct broker *b); // before the first image
void replica_fetchers_stop(struct replica_fetchers *all);          // once, before the loops end; any thread
void replica_fetchers_free(
    struct replica_fetchers *all); // after they have ended, before broker_fini; NULL is allowed
void replica_fetchers_peer_is_back(struct replica_fetchers *all, broker_id peer); // any thread
// Has the partition's fetcher truncate or restart the log, unless it no longer follows `leader` in `epoch`.
// The replica leaves the ISR, because it has acknowledged the records. Any thread.
void replica_fetchers_cut(struct replica_fetchers *all, struct partition *p, broker_id leader,
                          leader_epoch epoch, const struct follower_action *cut);

#endif
