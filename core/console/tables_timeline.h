// SPDX-License-Identifier: Apache-2.0
// The route of the timeline (core/controller/timeline/timeline.h).
#ifndef KRAFT_CONSOLE_TABLES_TIMELINE_H
#define KRAFT_CONSOLE_TABLES_TIMELINE_H

#include "core/monitor/monitor_priv.h"

route_handler timeline_serve;

#endif
