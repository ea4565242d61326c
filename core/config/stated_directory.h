// SPDX-License-Identifier: Apache-2.0
// A new node must say where its data lies, because Kafka's default directory is below /tmp.
#ifndef KRAFT_CONFIG_STATED_DIRECTORY_H
#define KRAFT_CONFIG_STATED_DIRECTORY_H

#include "core/config/server_config.h"

// Only for a node that is not formatted yet. ERR_INVALID if it would keep data in the default directory.
int stated_directory_check(const struct server_config *c, struct errmsg *msg);

#endif
