// SPDX-License-Identifier: Apache-2.0
// Reads DescribeReplicas in pages, so that no response is too large and the controller never pauses for long.
#ifndef KRAFT_ADMIN_REPLICA_PAGES_H
#define KRAFT_ADMIN_REPLICA_PAGES_H

#include "core/protocol/gen/describe_replicas_request.h"
#include "core/protocol/gen/describe_replicas_response.h"
#include "tools/kraft-admin/session/admin.h"

typedef struct admin_result replica_pages_call(struct admin *a, struct admin_patience patience, int api,
                                               const void *request, void *response);

// Sends each request with `call`, and returns its first failure. `out` joins the pages, or has
// the error code of one. Each topic is of one moment; two topics may be of different ones.
struct admin_result replica_pages_read(struct admin *a, struct admin_patience patience,
                                       replica_pages_call *call, struct kp_describe_replicas_request request,
                                       struct kp_describe_replicas_response *out);

#endif
