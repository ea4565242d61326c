// SPDX-License-Identifier: Apache-2.0
// The checks that a start shares with --check-config and with the watch on the next start. They change
// nothing.
#ifndef KRAFT_TOOLS_SERVER_START_CHECKS_H
#define KRAFT_TOOLS_SERVER_START_CHECKS_H

#include "core/base/logline.h"
#include "core/config/server_config.h"
#include "net/tls/chain.h"
#include "storage/format/meta_properties.h"

// Opens the key stores and the files for logins. `warnings` may be NULL.
int start_check_secrets(const struct server_config *c, struct log_sink *warnings, struct errmsg *msg);
// The same for a start at this moment, for which a file of keys or of a token cannot come later. Sets the
// time in which the clock alone does not change the verdict on the key stores.
int start_check_secrets_now(const struct server_config *c, struct chain_period *period, struct errmsg *msg);
// ERR_NOTFOUND: the metadata directory is not formatted.
int start_check_directories(const struct server_config *c, const struct meta_dirs *dirs, struct errmsg *msg);

#endif
