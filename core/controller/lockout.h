// SPDX-License-Identifier: Apache-2.0
// What a node's login needs of the credentials and ACLs, and the refusal of changes that take it away.
//
// Open connections outlive their credential, so such a change shows only when the nodes restart, and then no
// quorum is left to undo it. Only a loss is refused: a change may leave broken what was broken before.
#ifndef KRAFT_CONTROLLER_LOCKOUT_H
#define KRAFT_CONTROLLER_LOCKOUT_H

#include "core/controller/controller_priv.h"
#include "core/controller/node_logins.h"
#include "core/security/acl.h"

struct node_right {
    enum acl_operation operation;
    enum acl_resource resource;
    struct slice name; // of the resource
};

// Whether the login's SCRAM credential exists and is known to match its password. True if it needs none.
bool lockout_can_log_in(const struct image *img, const struct node_login *login);
// Whether the login is another voter's and no super user here. Voters meet before they can read the ACLs.
bool lockout_bars_voter(const struct controller *c, const struct node_login *login);
// Finds a right that the login needs and lacks, CLUSTER_ACTION before any other.
bool lockout_missing_right(const struct controller *c, const struct node_login *login,
                           struct node_right *out);
// "CREATE on the cluster", in the arena.
const char *node_right_text(const struct node_right *right, struct arena *arena);

// Judges the replacement of a credential by `next`, or with NULL its deletion; `old` is NULL for a new one.
// Unless it is refused, appends the records that keep the nodes' stamps true.
struct refusal lockout__change_credential(struct controller *c, const struct image_scram *old,
                                          const struct image_scram *next, bool forced,
                                          struct record_list *records);
// Judges records that add or delete ACLs. A refusal takes all of them back.
struct refusal lockout__change_acls(struct controller *c, struct record_list *records);

#endif
