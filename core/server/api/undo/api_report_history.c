// SPDX-License-Identifier: Apache-2.0
// ReportHistory (Kraft only): a broker's part of the history.
//
// Each group shard reports on each topic that comes back, and a broker sends it all over one connection. So
// that these reports share syncs, the API is pipelined. The controller still decides them in their order.
#include "core/server/api/controller_api.h"

#include "core/controller/undo/controller_history.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/protocol/gen/report_history_response.h"

CONTROLLER_API_DECIDE(report_history, controller_report_history)
CONTROLLER_API_FAIL(report_history)
CONTROLLER_API(report_history)
