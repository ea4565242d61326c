// SPDX-License-Identifier: Apache-2.0
// A new broker learns the cluster id from the controllers, so it needs no kraft-format.
#ifndef KRAFT_TOOLS_SERVER_JOIN_H
#define KRAFT_TOOLS_SERVER_JOIN_H

#include "core/config/server_config.h"
#include "storage/format/meta_properties.h"

// Whether the node is only a broker and all its directories are empty or missing.
bool join_applies(const struct server_config *config, const struct meta_dirs *dirs);
// Sets dirs->cluster_id, for meta_dirs_complete. Fails if no configured controller is active, or if the
// cluster knows this node id: then an empty directory may be a disk that is not mounted. Also fails if the
// configuration names no directory.
int join_cluster(const struct server_config *config, struct meta_dirs *dirs, struct errmsg *msg);

#endif
