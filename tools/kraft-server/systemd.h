// SPDX-License-Identifier: Apache-2.0
// Running as a systemd service. Without systemd's variables, these functions do nothing.
#ifndef KRAFT_TOOLS_SERVER_SYSTEMD_H
#define KRAFT_TOOLS_SERVER_SYSTEMD_H

#include "core/base/logline.h"
#include "core/config/server_config.h"

// Sends assignments such as "READY=1", one per line; see sd_notify(3). Any thread.
void systemd_notify(const char *state);
// Whether the descriptor is the stream to the journal that $JOURNAL_STREAM names.
bool systemd_is_journal(int fd);
// The start of a line by which the journal learns its priority; see sd-daemon(3). Empty without `journal`.
const char *systemd_priority(bool journal, enum log_level level);
// Explains on standard error which of the node's directories the unit's sandbox makes read-only.
void systemd_check_directories(const struct server_config *c);

#endif
