// SPDX-License-Identifier: Apache-2.0
// ReportHistory (Kraft only): a broker's part of the history.
#include "core/server/api/controller_api.h"

#include "core/controller/undo/controller_history.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/protocol/gen/report_history_response.h"

CONTROLLER_API_DECIDE(report_history, controller_report_history)
CONTROLLER_API_FAIL(report_history)
CONTROLLER_API(report_history)
