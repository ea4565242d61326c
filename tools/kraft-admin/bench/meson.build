# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'command.c',
  'consume.c',
  'leaders.c',
  'produce.c',
  'report.c',
  'run.c',
  'topic.c',
  'worker.c',
)
