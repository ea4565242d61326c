// SPDX-License-Identifier: Apache-2.0
// The repairer: runs attempts to repair this broker's damaged replicas until they are intact or gone.
#ifndef KRAFT_SERVER_REPAIR_H
#define KRAFT_SERVER_REPAIR_H

struct broker;
struct repairer;
struct replica_fetchers;

struct repairer *repairer_create(struct broker *b, struct replica_fetchers *fetchers); // before any image
void repairer_stop(struct repairer *r); // on the first data loop
void repairer_free(struct repairer *r); // after the loops and pools have ended, before the logs are closed

#endif
