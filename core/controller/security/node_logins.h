// SPDX-License-Identifier: Apache-2.0
// How each node logs in to the others, as the nodes have reported it.
//
// The private section node.logins has one entry for each node and listener. Nothing in it is derived from a
// password. The stamp identifies, by its salt, the SCRAM credential that is known to match the node's
// password.
#ifndef KRAFT_CONTROLLER_SECURITY_NODE_LOGINS_H
#define KRAFT_CONTROLLER_SECURITY_NODE_LOGINS_H

#include "core/controller/controller.h"
#include "core/protocol/gen/report_logins_request.h"
#include "core/protocol/gen/report_logins_response.h"
#include "core/security/context.h"

// The numbers of both enums are stored, and sent on the wire.
enum node_listener_kind { TO_CONTROLLERS, TO_BROKERS, NODE_LISTENER_KINDS };
enum login_guard {
    GUARD_UNKNOWN = -1,
    GUARD_NONE,         // a super user, or there is no authorizer
    GUARD_ACLS,         // it needs an ACL for each right
    GUARD_ACLS_OR_NONE, // or a resource without ACLs: allow.everyone.if.no.acl.found
};

struct node_login {
    node_id node;
    enum node_listener_kind listener;
    int8_t mechanism;       // enum scram_mechanism; 0: the login needs no credential in the metadata
    int64_t stamp;          // see above; 0: no credential is known to match
    enum login_guard guard; // on the inter-broker listener; the controller judges its own listener itself
    struct slice host;      // as ACLs see it; may be empty
    struct slice user;      // name of the principal
};

// 0 for NULL, and for nothing else.
int64_t credential_stamp(const struct image_scram *credential);
// Whether the password is that of the credential, which may be NULL. Takes some milliseconds.
bool credential_matches(const struct image_scram *credential, const char *password);
enum login_guard login_guard_of(const struct request_context *ctx);

// False: the node has reported none. The texts lie in the image.
bool node_login_find(const struct image *img, node_id node, enum node_listener_kind listener,
                     struct node_login *out);
// Steps through the logins of registered brokers and of voters, running or not. `cursor` starts at 0. A node
// that has gone back to Apache Kafka is left out, because it may have changed its login since.
bool node_login_next(const struct controller *c, int32_t *cursor, struct node_login *out);
// Whether the caller on a listener of that kind is a node. Without logins, nobody can be told from one.
// `voters` is NULL if only brokers count.
enum node_standing node_standing_of(const struct image *img, const struct controller_voters *voters,
                                    enum node_listener_kind listener, const struct request_context *caller);
// Appends a record if the entry changes.
void node_login_store(const struct image *img, const struct node_login *login, struct record_list *records);
// For a registration: stores the caller's name in at most one record, so that the default goes on admitting
// the node until its report arrives.
void node_login_note_caller(const struct controller *c, node_id node, struct record_list *records);
void node_logins_forget(const struct image *img, node_id node, struct record_list *records);

// ReportLogins, which came from `sender`.
void controller_report_logins(struct controller *c, const struct request_context *sender,
                              const struct kp_report_logins_request *in,
                              struct kp_report_logins_response *out, struct record_list *records);

#endif
