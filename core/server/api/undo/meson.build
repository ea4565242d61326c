# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_alter_history.c',
  'api_describe_history.c',
  'api_report_history.c',
)
