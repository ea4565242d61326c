// SPDX-License-Identifier: Apache-2.0
// The refusal of changes that lock out the nodes, the last administrator or all clients.
//
// Open connections outlive their credential, so such a change shows only when the nodes restart, and then no
// quorum is left to undo it. Only a loss is refused: a change may leave broken what was broken before.
#ifndef KRAFT_CONTROLLER_SECURITY_LOCKOUT_H
#define KRAFT_CONTROLLER_SECURITY_LOCKOUT_H

#include "core/controller/controller_priv.h"
#include "core/controller/security/node_logins.h"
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

// Both judge a change of a credential. Unless it is refused, they append the records that keep the nodes'
// stamps true. `proof` is the StoredKey of the new password with the present salt; null if it is not told.
struct refusal lockout__set_credential(struct controller *c, const struct image_scram *next,
                                       struct slice proof, bool forced, struct record_list *records);
struct refusal lockout__delete_credential(struct controller *c, const struct image_scram *old, bool forced,
                                          struct record_list *records);
// Both judge records, of ACLs or of configs. A refusal takes all of them back.
struct refusal lockout__change_acls(struct controller *c, struct record_list *records);
struct refusal lockout__change_configs(struct controller *c, struct record_list *records);

#define LOCKOUT_HOW_TO_FORCE "or force the change with kraft-admin's --force."

// ---- lockout_admins.c. An administrator is a user who has ALTER on the cluster.

// Whether there is neither a super user nor an ACL that makes somebody an administrator.
bool lockout_nobody_can_grant(const struct controller *c);
bool lockout__caller_may_alter(const struct controller *c);
// Refuses if the credential is the caller's login, and no other administrator can take over.
struct refusal lockout__check_own_login(struct controller *c, const struct image_scram *deleted);
// The same if the caller was an administrator in `before`, and is none in c->image.
struct refusal lockout__check_own_right(struct controller *c, const struct image *before);

#endif
