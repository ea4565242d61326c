// SPDX-License-Identifier: Apache-2.0
// The authorization checks that handlers call, on any thread. Without an authorizer they allow everything.
#ifndef KRAFT_SECURITY_AUTHORIZE_H
#define KRAFT_SECURITY_AUTHORIZE_H

#include "core/base/arena.h"
#include "core/security/acl.h"
#include "core/security/context.h"

// Whether the principal may do the operation on the resource. Logs a denial.
bool authorize(const struct request_context *ctx, enum acl_operation operation, enum acl_resource resource,
               struct slice name);
// The same without logging: for filtering a list, and for a right that has an alternative.
bool authorize_quiet(const struct request_context *ctx, enum acl_operation operation,
                     enum acl_resource resource, struct slice name);
// For a use of a right on the cluster that hands out an identity or a secret (authorizer.h). Logs a denial.
// `ctx` is NULL for the controller's own operations, which are allowed.
bool authorize_explicit(const struct request_context *ctx, enum acl_operation operation);
bool authorize_explicit_quiet(const struct request_context *ctx, enum acl_operation operation);
// The message of that denial. `deed` begins the sentence: "Adding a voter".
struct slice authorize_explicit_advice(const char *deed, enum acl_operation operation, struct arena *arena);
// Whether the operation is allowed on at least one resource of the type. Logs a denial.
bool authorize_any(const struct request_context *ctx, enum acl_operation operation,
                   enum acl_resource resource);
// CREATE on the cluster, or else on the topic.
bool authorize_topic_creation(const struct request_context *ctx, struct slice topic);
// The principal's rights on a topic, a group or the cluster, one bit per operation (KIP-430).
int32_t authorized_operations(const struct request_context *ctx, enum acl_resource resource,
                              struct slice name);

#endif
