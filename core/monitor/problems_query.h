// SPDX-License-Identifier: Apache-2.0
// One DescribeProblems request to the active controller.
#ifndef KRAFT_MONITOR_PROBLEMS_QUERY_H
#define KRAFT_MONITOR_PROBLEMS_QUERY_H

#include "core/protocol/gen/describe_problems_response.h"
#include "core/server/controller_client/controller_channel.h"

struct problems_query {
    struct channel_request request; // controller_channel_cancel takes it back
    struct arena *arena;            // holds the answer
    void (*done)(struct problems_query *q);
    const struct kp_describe_problems_response *answer; // NULL: no active controller has given one
};

void problems_query_send(struct problems_query *q,
                         struct controller_channel *channel); // needs `arena`, `done`

#endif
