// SPDX-License-Identifier: Apache-2.0
// Keeps every partition that this broker follows in a fetcher for its leader.
#ifndef KRAFT_SERVER_REPLICA_FETCHERS_H
#define KRAFT_SERVER_REPLICA_FETCHERS_H

struct broker;
struct replica_fetchers;

struct replica_fetchers *replica_fetchers_start(struct broker *b); // before the first image
void replica_fetchers_stop(struct replica_fetchers *all);          // once, before the loops end; any thread
void replica_fetchers_free(struct replica_fetchers *all);          // after they have ended; NULL is allowed

#endif
