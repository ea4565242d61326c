// SPDX-License-Identifier: Apache-2.0
// Says in the log when a voter lacks the listener that this node dials.
//
// That follows when the steps of a change of the controller listener are taken out of order. The dials then
// fail with errors of TLS or with closed connections, which do not name the cause.
#ifndef KRAFT_SERVER_LISTENER_CHECK_H
#define KRAFT_SERVER_LISTENER_CHECK_H

#include "core/base/node.h"
#include "core/base/types.h"

struct image;
struct listener_check;
struct log_sink;
struct voter_directory;

// `voters` outlives it.
struct listener_check *listener_check_create(struct node_loop *loop, struct log_sink *log,
                                             struct voter_directory *voters, node_id self);
// These two on `loop`.
void listener_check_image(struct listener_check *c, const struct image *image);
void listener_check_stop(struct listener_check *c);
void listener_check_free(struct listener_check *c); // accepts NULL

#endif
