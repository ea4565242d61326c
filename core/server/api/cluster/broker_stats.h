// SPDX-License-Identifier: Apache-2.0
// Produces a DescribeBrokerStats response, for another node or for this node's own monitor.
#ifndef KRAFT_SERVER_BROKER_STATS_H
#define KRAFT_SERVER_BROKER_STATS_H

#include "core/protocol/gen/describe_broker_stats_request.h"
#include "core/protocol/gen/describe_broker_stats_response.h"
#include "core/server/broker/broker.h"

enum disk_state { DISK_FINE, DISK_LOW, DISK_FULL, DISK_OFFLINE };

// Copies `in`, and calls `done` later on `loop` with the encoded body, which `done` may move. False: too many
// collections are waiting for a stalled loop or disk, and `done` is not called.
bool broker_stats_collect(struct broker *b, const struct kp_describe_broker_stats_request *in,
                          struct node_loop *loop, void *data, void (*done)(void *data, struct rope *body));

#endif
