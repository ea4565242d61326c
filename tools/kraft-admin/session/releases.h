// SPDX-License-Identifier: Apache-2.0
// The release that each node of the cluster runs, for the lists of nodes and for commands that an old node
// rules out.
#ifndef KRAFT_TOOLS_ADMIN_RELEASES_H
#define KRAFT_TOOLS_ADMIN_RELEASES_H

#include "tools/kraft-admin/session/admin.h"

struct releases {
    struct slice told; // the value of KP_TAG_RELEASES; null if no node tells
    bool is_kraft;     // a node of Kraft has answered
};

// Prints nothing and cannot fail. Apache Kafka does not tell.
struct releases releases_read(struct admin *a);
json_t *releases_json(struct releases releases, node_id id); // null if the node's release is unknown
// For commands that cut a log, which a release before 0.7.0 would cut at the wrong offset or leave stuck.
// `cluster` names it in the error. Returns ADMIN_OK, or an exit code after printing that.
int releases_refuse_outdated(struct admin *a, const char *cluster);
// For the commands of an upgrade, since today's programs do not start beside such a release.
void releases_warn_of_outdated(struct admin *a);

#endif
