// SPDX-License-Identifier: Apache-2.0
// The release that each node of the cluster runs, for the lists of nodes and for commands that an old node
// rules out.
#ifndef KRAFT_TOOLS_ADMIN_RELEASES_H
#define KRAFT_TOOLS_ADMIN_RELEASES_H

#include "core/metadata/release.h"
#include "tools/kraft-admin/session/admin.h"

struct releases {
    struct slice told; // the value of KP_TAG_RELEASES; null if no node tells
};

// Prints nothing and cannot fail. Apache Kafka and releases up to 0.3.0 do not tell, so during an upgrade it
// asks further brokers.
struct releases releases_read(struct admin *a);
json_t *releases_json(struct releases releases, node_id id); // null if the node's release is unknown
// A clause that names a Kraft node without the capability, or says that the releases are unknown; else NULL.
// As in release_cluster_can, controllers and stopped brokers count.
const char *releases_find_lacking(struct releases releases, enum capability what, struct arena *arena);

#endif
