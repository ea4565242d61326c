// SPDX-License-Identifier: Apache-2.0
// Produces a DescribeBrokerStats response, for another node or for this node's own monitor, or only the
// problems in it.
#ifndef KRAFT_SERVER_BROKER_STATS_H
#define KRAFT_SERVER_BROKER_STATS_H

#include "core/health/report_problems.h"
#include "core/protocol/gen/describe_broker_stats_request.h"
#include "core/protocol/gen/describe_broker_stats_response.h"
#include "core/server/broker/broker.h"

// The keeper of the broker's time series.
struct time_series_source {
    struct node_loop *loop;
    // On `loop`: adds the time series that `in` asks for.
    void (*describe)(struct time_series_source *source, const struct kp_describe_broker_stats_request *in,
                     struct arena *arena, struct kp_describe_broker_stats_response *out);
};

// Copies `in`, and calls `done` later on `loop` with the encoded body, which `done` may move. False: too many
// collections are waiting for a stalled loop or disk, and `done` is not called.
bool broker_stats_collect(struct broker *b, const struct kp_describe_broker_stats_request *in,
                          struct node_loop *loop, void *data, void (*done)(void *data, struct rope *body));
// The same for the broker's problems. The list is valid during the call.
bool broker_stats_examine(struct broker *b, struct node_loop *loop, void *data,
                          void (*examined)(void *data, struct problems *list));

#endif
