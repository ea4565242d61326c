// SPDX-License-Identifier: Apache-2.0
// Finds addresses with which no cluster can form.
#ifndef KRAFT_TOOLS_KRAFT_SERVER_ADDRESS_CHECKS_H
#define KRAFT_TOOLS_KRAFT_SERVER_ADDRESS_CHECKS_H

#include "core/base/logline.h"
#include "core/base/node.h"
#include "core/config/server_config.h"

// Warns if a listener for other nodes is bound only to loopback, while a controller is elsewhere, and returns
// whether it has. Without a loop it waits for the name server. On a loop it goes by the answers so far, so
// call it again.
bool address_warn_of_loopback(const struct server_config *c, struct node_loop *loop, struct log_sink *log);
// ERR_INVALID if two voters have one address. A name that does not resolve is compared as text. Blocks.
int address_check_voters(const struct server_config *c, struct errmsg *msg);

#endif
