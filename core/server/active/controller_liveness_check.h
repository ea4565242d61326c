// SPDX-License-Identifier: Apache-2.0
// A controller's side of RollCall. Every controller, standbys included, holds one request of every other
// node. Its response is the question whether that node runs, and the node's next request is the answer. The
// response also names the leader, so brokers learn of an election at once. All on the controller loop.
#ifndef KRAFT_SERVER_CONTROLLER_LIVENESS_CHECK_H
#define KRAFT_SERVER_CONTROLLER_LIVENESS_CHECK_H

#include "core/server/active/controller_node.h"

struct kp_roll_call_request;

void controller_liveness_check_start(struct controller_node *cn);
void controller_liveness_check_handle(struct controller_node *cn, struct request *rq,
                                      const struct kp_roll_call_request *in);
// liveness_check_poll, which also sends the question.
enum node_liveness controller_liveness_check_poll(struct controller_node *cn, node_id id,
                                                  const struct uuid *incarnation, uint32_t timeout_ms);
// A heartbeat of the node has come. If no request of it is held, it cannot be asked (liveness_check_heard).
void controller_liveness_check_excuse(struct controller_node *cn, node_id id);
// Responds to every held request: there is a new leader, or this controller stops.
void controller_liveness_check_release(struct controller_node *cn);

#endif
