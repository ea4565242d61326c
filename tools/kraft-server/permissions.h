// SPDX-License-Identifier: Apache-2.0
// Finds data directories that the server's user may not use, such as those that root has formatted.
#ifndef KRAFT_TOOLS_SERVER_PERMISSIONS_H
#define KRAFT_TOOLS_SERVER_PERMISSIONS_H

#include "core/base/logline.h"
#include "core/config/server_config.h"

// ERR_IO, with the owner and the remedy, if the node cannot run without such a directory. Others are logged.
int permissions_check(const struct server_config *c, struct log_sink *log, struct errmsg *msg);

#endif
