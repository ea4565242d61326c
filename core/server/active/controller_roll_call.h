// SPDX-License-Identifier: Apache-2.0
// A controller's side of RollCall. Every controller, standbys included, holds one request of every other
// node. Its response is the question whether that node runs, and the node's next request is the answer. The
// response also names the leader, so brokers learn of an election at once. All on the controller loop.
#ifndef KRAFT_SERVER_CONTROLLER_ROLL_CALL_H
#define KRAFT_SERVER_CONTROLLER_ROLL_CALL_H

#include "core/server/active/controller_node.h"

struct kp_roll_call_request;

void controller_roll_call_start(struct controller_node *cn);
void controller_roll_call_handle(struct controller_node *cn, struct request *rq,
                                 const struct kp_roll_call_request *in);
// roll_call_poll, which also sends the question.
enum attendance controller_roll_call_poll(struct controller_node *cn, node_id id,
                                          const struct uuid *incarnation, uint32_t timeout_ms);
// A heartbeat of the node has come. If no request of it is held, it cannot be asked: see roll_call_heard.
void controller_roll_call_excuse(struct controller_node *cn, node_id id);
// Responds to every held request: there is a new leader, or this controller stops.
void controller_roll_call_release(struct controller_node *cn);

#endif
