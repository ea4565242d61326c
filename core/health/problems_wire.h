// SPDX-License-Identifier: Apache-2.0
// Problems as a DescribeProblems response.
#ifndef KRAFT_HEALTH_PROBLEMS_WIRE_H
#define KRAFT_HEALTH_PROBLEMS_WIRE_H

#include "core/health/problems.h"
#include "core/protocol/gen/describe_problems_response.h"

// The response borrows from the list.
struct kp_describe_problems_response problems_to_response(const struct problems *list);
// Merges a node's answer into the list. A code that this release lacks keeps the node's own words.
void problems_take_response(struct problems *list, const struct kp_describe_problems_response *response);

#endif
