// SPDX-License-Identifier: Apache-2.0
// The rules of Kafka's StandardAuthorizer. Decisions take no lock, allocate nothing and run on any thread.
//
// Kraft adds one rule: allow.everyone.if.no.acl.found hands out no identity and no secret, except to the
// nodes, which hold them all anyway. That covers
// - every right on a user or a delegation token,
// - CLUSTER_ACTION on a controller listener, which reads the metadata log and forwards in any name,
// - the uses of other rights on the cluster for which the caller asks authorizer_decide_explicit,
// - and among those uses, changing the ACLs that grant any of this.
#ifndef KRAFT_SECURITY_AUTHORIZER_H
#define KRAFT_SECURITY_AUTHORIZER_H

#include "core/base/logline.h"
#include "core/security/acl.h"
#include "core/security/context.h"

#define AUTHORIZER_LOG_LIMITS 251 // principals are spread over them, so that one cannot drown out all others

struct node;
struct used_rights;

struct authorizer {
    struct slice super_users;            // super.users: principals separated by semicolons
    bool allow_if_no_acl;                // allow.everyone.if.no.acl.found
    struct slice own_user;               // this node's SASL name on controller listeners; may be null
    struct log_sink *log;                // NULL: decisions are not logged
    mono_us (*clock)(struct node *node); // for the limits, and for `used`
    struct node *node;                   // for `clock`
    struct used_rights *used;            // what it has allowed; NULL: that is not kept
    struct log_limit denials[AUTHORIZER_LOG_LIMITS];
};

enum acl_rule {
    RULE_SUPER_USER,
    RULE_NOT_LOADED,
    RULE_MATCHING_ACL,
    RULE_DEFAULT_ALLOW,
    RULE_DEFAULT_DENY,
    RULE_NEEDS_GRANT, // the default would allow it, but an identity or a secret is at stake
};
const char *acl_rule_name(enum acl_rule rule); // as in Kafka's authorizer log

struct acl_decision {
    bool allowed;
    enum acl_rule rule;
    const struct image_acl *acl; // with RULE_MATCHING_ACL
};

// Takes the next principal, which may be empty, off the text of super.users. False at its end.
bool authorizer_next_super_user(struct slice *list, struct slice *principal);

// Prepares a context that has its principal for decisions on `acls` (borrowed; NULL: not loaded yet).
void authorizer_attach(struct authorizer *authorizer, const struct image *acls, struct request_context *ctx);

struct acl_decision authorizer_decide(const struct request_context *ctx, enum acl_operation operation,
                                      enum acl_resource resource, struct slice name);
// For a use of a right on the cluster that hands out an identity or a secret.
struct acl_decision authorizer_decide_explicit(const struct request_context *ctx,
                                               enum acl_operation operation);
// Whether the ACL allows or denies a right that can be used in that way.
bool authorizer_acl_guards_secrets(const struct image_acl *acl);

enum need_scope {
    NEED_NAMED,    // the right on the named resource
    NEED_ANY,      // the right on at least one resource of the type (KIP-679)
    NEED_LISTING,  // the same, where an implied right counts too
    NEED_EXPLICIT, // a right on the cluster, as for authorizer_decide_explicit
};

// All that a request needs in one place. It can be put again, to other ACLs.
struct acl_need {
    enum acl_operation operation;
    enum acl_resource resource;
    struct slice name;
    enum need_scope scope;
    enum acl_operation alternative; // a right on the cluster that will also do, or ACL_NO_ALTERNATIVE
};
// The need is met if either of these allows it.
bool authorizer_allows_alternative(const struct request_context *ctx, const struct acl_need *need);
struct acl_decision authorizer_decide_need(const struct request_context *ctx, const struct acl_need *need);

#endif
