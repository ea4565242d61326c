// SPDX-License-Identifier: Apache-2.0
// The problems that only a running node knows.
#ifndef KRAFT_SERVER_NODE_PROBLEMS_H
#define KRAFT_SERVER_NODE_PROBLEMS_H

#include "core/health/problems.h"
#include "core/health/start_check.h"
#include "core/security/tls_provider.h"
#include "core/server/active/controller_node.h"
#include "core/server/broker/broker.h"

// Those of a broker that its figures (report_problems.h) do not show. On a pool; see broker_stats_examine.
void problems_of_broker(struct problems *list, struct broker *b, const struct image *image);
// Embed it, and keep it until `done` is called.
struct examination_request {
    struct list_node link;
    bool with_standbys; // include what the other controllers have reported of themselves
    // `of_cluster`: this was the active controller, so the list covers the whole cluster. The list is shared
    // and valid during the call; NULL if the controller stops.
    void (*done)(struct examination_request *r, struct problems *list, bool of_cluster);
};
// On the controller loop; the metadata is examined on a pool. Requests that come meanwhile share the next
// examination, so no result is older than its request.
void controller_examine(struct controller_node *cn, struct examination_request *r);
// The same at once and without the standbys, for the simulator's checks.
void problems_of_controller(struct problems *list, struct controller_node *cn);
// The part of those that no other node can see.
void problems_of_controller_itself(struct problems *list, struct controller_node *cn);
// The links between nodes that this node knows to be broken. Any thread.
void problems_of_links(struct problems *list, struct reach *reach, mono_us now);
// Adds that the node's password does not open that SCRAM credential.
void problem_of_login(struct problems *list, const struct image *image, node_id node, int8_t mechanism,
                      struct slice user);
// The name patterns that the broker's coordinators forget early. Any thread.
void problems_of_leftovers(struct problems *list, struct broker *b);
// That of one share of the node's memory budget, which may be NULL. Any thread.
void problems_of_memory(struct problems *list, struct budget_share *share, enum budget_use use, node_id self,
                        mono_us now);
// Those of the node's certificates and of its next start; `tls` and `start` may be NULL. Any thread.
void problems_of_setup(struct problems *list, struct tls_provider *tls, struct start_check *start,
                       node_id self, time_ms now);

#endif
