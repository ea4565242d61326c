// SPDX-License-Identifier: Apache-2.0
// The configuration validator that the controller's decider asks.
#ifndef KRAFT_SERVER_CONFIG_VIEW_H
#define KRAFT_SERVER_CONFIG_VIEW_H

#include "core/config/resolve.h"
#include "core/controller/controller.h"

struct server_config;

// A validator over this node's file and any image. Free with mem_free.
struct config_validator *config_view_validator(const struct server_config *config);

#endif
