// SPDX-License-Identifier: Apache-2.0
// Keeps out a node that would ignore the ACLs which the other nodes enforce.
//
// A broker whose file has lost authorizer.class.name would serve every topic to every user, and such a
// controller would carry out everybody's requests. Each node therefore registers what its file says, and the
// controller refuses a node without the key if any node has the authorizer. The node's own last registration
// counts too, so a line that drops out of all files does not open the cluster. An empty value is a choice,
// and always admitted.
//
// ACLs are turned on by a rolling restart, during which the other nodes must be able to restart, and the
// first one to go back. So nobody is refused while there is no ACL and some node still lacks the key. The
// first ACL waits for the end of that state. A running node is never stopped, since one wrong file would then
// stop all.
#ifndef KRAFT_CONTROLLER_SECURITY_NODE_AUTHORIZERS_H
#define KRAFT_CONTROLLER_SECURITY_NODE_AUTHORIZERS_H

#include "core/controller/controller.h"
#include "core/metadata/node_features.h"

enum node_authorizer node_authorizer_of(const struct image_feature_range *features, int32_t count);
bool node_authorizer_was_on(const struct image *img, node_id id); // by its last registration in either role

// Why a new process of the node must not register with these features; NULL if it may. In the arena.
const char *node_authorizer_refusal(const struct controller *c, node_id id,
                                    const struct image_feature_range *features, int32_t count);
// The next unfenced broker or voter above `after` with that setting; -1 if there is none.
node_id node_authorizer_next(const struct controller *c, enum node_authorizer setting, node_id after);
// Whether some running node denies what a node without an authorizer allows.
bool node_authorizers_restrict(const struct controller *c);

#endif
