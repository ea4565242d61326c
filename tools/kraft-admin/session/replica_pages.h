// SPDX-License-Identifier: Apache-2.0
// Reads DescribeReplicas in pages, so that no response is too large and the controller never pauses for long.
#ifndef KRAFT_ADMIN_REPLICA_PAGES_H
#define KRAFT_ADMIN_REPLICA_PAGES_H

#include "core/protocol/gen/describe_replicas_request.h"
#include "core/protocol/gen/describe_replicas_response.h"

struct admin;

// Sends each request with `call`, and returns its first result that is not 0. `out` joins the pages, or has
// the error code of one. Each topic is of one moment; two topics may be of different ones.
int replica_pages_read(struct admin *a,
                       int (*call)(struct admin *a, int api, const void *request, void *response),
                       struct kp_describe_replicas_request request,
                       struct kp_describe_replicas_response *out);

#endif
