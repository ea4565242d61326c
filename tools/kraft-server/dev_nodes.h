// SPDX-License-Identifier: Apache-2.0
// The nodes of kraft-server --dev before they start: their ports, their settings and their format.
#ifndef KRAFT_TOOLS_SERVER_DEV_NODES_H
#define KRAFT_TOOLS_SERVER_DEV_NODES_H

#include "core/base/arena.h"
#include "tools/kraft-server/dev_data.h"
#include "tools/kraft-server/options.h"

#define DEV_HOST "127.0.0.1"
#define DEV_NODES_MAX 3

struct dev_node {
    int port, controller_port, console_port;
    struct options options; // as if the node had been started by itself
};

// Without the variables that set a node's keys, which are meant for another cluster and may name its
// directories. Warns of each that would have had an effect.
char **dev_nodes_environment(struct arena *arena);

// Reserves the ports for the life of the process, checks the settings, and formats what is not formatted.
// Afterwards data->nodes says how many `nodes` there are. ERR_INVALID: the command line is at fault.
int dev_nodes_prepare(const struct options *given, struct dev_data *data, struct arena *arena,
                      struct dev_node nodes[DEV_NODES_MAX], struct errmsg *msg);

#endif
