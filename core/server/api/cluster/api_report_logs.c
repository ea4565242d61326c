// SPDX-License-Identifier: Apache-2.0
// ReportLogs (Kraft only): a broker reports lost records and describes the logs that an election compares.
#include "core/server/api/controller_api.h"

#include "core/controller/controller_logs.h"
#include "core/protocol/gen/report_logs_request.h"
#include "core/protocol/gen/report_logs_response.h"

CONTROLLER_API_DECIDE(report_logs, controller_report_logs)
CONTROLLER_API_FAIL(report_logs)
CONTROLLER_API(report_logs)
