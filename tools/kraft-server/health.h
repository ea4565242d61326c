// SPDX-License-Identifier: Apache-2.0
// kraft-server --health: asks a running node whether it is ready.
#ifndef KRAFT_TOOLS_SERVER_HEALTH_H
#define KRAFT_TOOLS_SERVER_HEALTH_H

#include "core/config/server_config.h"

// Connects to the listeners that `config` binds on this machine. A controller is ready when it knows the
// active controller, a broker when its own metadata shows it unfenced. Blocks for a few seconds at most.
// Returns 0 if every role of the node is ready; otherwise *msg says why not.
int health_check(const struct server_config *config, struct errmsg *msg);
// Fails while the image's start script has topics to make (deploy/image/create-topics.sh). It says why in a
// file beside `properties`.
int health_check_container(const char *properties, struct errmsg *msg);

#endif
