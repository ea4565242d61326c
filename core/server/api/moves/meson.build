# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_alter_autopilot.c',
  'api_alter_move_plan.c',
  'api_alter_partition_reassignments.c',
  'api_alter_replica_log_dirs.c',
  'api_describe_autopilot.c',
  'api_describe_move_plan.c',
  'api_list_partition_reassignments.c',
  'api_report_load.c',
)
