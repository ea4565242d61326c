// SPDX-License-Identifier: Apache-2.0
// The authorization checks that handlers call, on any thread. Without an authorizer they allow everything.
//
// The checks that log a denial also note what they allow (used_rights.h), so that a preview can tell who
// depends on it. A request must therefore never succeed by a quiet check alone.
#ifndef KRAFT_SECURITY_AUTHORIZE_H
#define KRAFT_SECURITY_AUTHORIZE_H

#include "core/base/arena.h"
#include "core/security/acl.h"
#include "core/security/context.h"

// Whether the principal may do the operation on the resource. Logs a denial.
bool authorize(const struct request_context *ctx, enum acl_operation operation, enum acl_resource resource,
               struct slice name);
// The same where a right on the cluster will also do. `on_cluster` may be ACL_NO_ALTERNATIVE.
bool authorize_either(const struct request_context *ctx, enum acl_operation on_cluster,
                      enum acl_operation operation, enum acl_resource resource, struct slice name);
// Notes that the caller lists all resources of a type, and would get none without DESCRIBE on any.
void authorize_note_listing(const struct request_context *ctx, enum acl_operation on_cluster,
                            enum acl_resource resource);
// Like authorize, without logging: for filtering a list, and for what only adds to an answer.
bool authorize_quiet(const struct request_context *ctx, enum acl_operation operation,
                     enum acl_resource resource, struct slice name);
// For a use of a right on the cluster that hands out an identity or a secret (authorizer.h). Logs a denial.
// `ctx` is NULL for the controller's own operations, which are allowed.
bool authorize_explicit(const struct request_context *ctx, enum acl_operation operation);
bool authorize_explicit_quiet(const struct request_context *ctx, enum acl_operation operation);
// The message of that denial. `deed` begins the sentence: "Adding a voter".
struct slice authorize_explicit_advice(const char *deed, enum acl_operation operation, struct arena *arena);
// Like authorize_either, for the operation on at least one resource of the type.
bool authorize_any(const struct request_context *ctx, enum acl_operation on_cluster,
                   enum acl_operation operation, enum acl_resource resource);
// CREATE on the cluster, or else on the topic.
bool authorize_topic_creation(const struct request_context *ctx, struct slice topic);
// The principal's rights on a topic, a group or the cluster, one bit per operation (KIP-430).
int32_t authorized_operations(const struct request_context *ctx, enum acl_resource resource,
                              struct slice name);

#endif
