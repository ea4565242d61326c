// SPDX-License-Identifier: Apache-2.0
// A node's side of RollCall: keeps one request waiting at every other Kraft controller, and sends the next as
// soon as the response comes. That is how a controller asks whether this node runs, and how the node learns
// of a new leader while its other connections still wait for the old one.
//
// It has a loop of its own that touches no disk and does no other work, so that a node which is only slow or
// busy still answers. The loop starts when there is another controller. All functions may be called from any
// one thread at a time.
#ifndef KRAFT_SERVER_LIVENESS_CHECK_CLIENT_H
#define KRAFT_SERVER_LIVENESS_CHECK_CLIENT_H

#include "core/base/uuid.h"
#include "core/server/controller_client/controller_channel.h"

struct image;
struct reach;

// Whatever it points to outlives the client.
struct liveness_check_client_opts {
    struct node *node;                        // the world
    node_id id;                               // of this node
    struct uuid incarnation;                  // of its broker; zero if it has none
    const char *cluster_id;                   // text form
    const struct controller_endpoint *places; // the `fixed` ones overrule what a controller has registered
    unsigned places_count;                    // of them
    const struct dial_security *security;     // NULL: plaintext
    struct reach *reach;                      // makes and takes the reports
    // A controller has named its leader. On the client's loop.
    void (*on_leader)(void *data, node_id leader, leader_epoch epoch);
    void *data; // its first argument
};

struct liveness_check_client *liveness_check_client_create(const struct liveness_check_client_opts *opts);
// These three accept NULL.
void liveness_check_client_update(struct liveness_check_client *c,
                                  const struct image *image); // takes its controllers
void liveness_check_client_stop(struct liveness_check_client *c);
void liveness_check_client_free(struct liveness_check_client *c); // after the loops have ended

#endif
