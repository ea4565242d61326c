// SPDX-License-Identifier: Apache-2.0
// /api/v1/autopilot: the active controller's DescribeAutopilot, with the keys of `kraft-admin autopilot`.
#ifndef KRAFT_CONSOLE_AUTOPILOT_VIEW_H
#define KRAFT_CONSOLE_AUTOPILOT_VIEW_H

#include "core/monitor/monitor_priv.h"

route_handler autopilot_view_serve;

#endif
