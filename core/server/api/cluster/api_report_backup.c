// SPDX-License-Identifier: Apache-2.0
// ReportBackup (Kraft only): notes that a backup has succeeded.
#include "core/server/api/controller_api.h"

#include "core/controller/backup/controller_schedules.h"
#include "core/protocol/gen/report_backup_request.h"
#include "core/protocol/gen/report_backup_response.h"
#include "core/server/broker/broker.h"

CONTROLLER_API_DECIDE(report_backup, controller_report_backup)
CONTROLLER_API_FAIL(report_backup)
CONTROLLER_API(report_backup)
CONTROLLER_API_OPTIONAL(report_backup)
