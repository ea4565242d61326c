// SPDX-License-Identifier: Apache-2.0
// Running as a systemd service. Without $NOTIFY_SOCKET, these functions do nothing.
#ifndef KRAFT_TOOLS_SERVER_SYSTEMD_H
#define KRAFT_TOOLS_SERVER_SYSTEMD_H

#include "core/config/server_config.h"

// Sends assignments such as "READY=1", one per line; see sd_notify(3). Any thread.
void systemd_notify(const char *state);
// Explains on standard error which of the node's directories the unit's sandbox makes read-only.
void systemd_check_directories(const struct server_config *c);

#endif
