// SPDX-License-Identifier: Apache-2.0
// Waits at startup for listener host names that DNS does not know yet, as in a new Kubernetes pod.
#ifndef KRAFT_TOOLS_SERVER_LISTENER_NAMES_H
#define KRAFT_TOOLS_SERVER_LISTENER_NAMES_H

#include "core/base/logline.h"
#include "core/config/server_config.h"

// Returns once every name resolves. Call it before opening any log: SIGTERM and SIGINT exit with status 0.
void listener_names_await(const struct server_config *c, struct log_sink *log);

#endif
