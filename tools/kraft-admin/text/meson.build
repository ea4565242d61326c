# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'json_stream.c',
  'lines.c',
  'progress.c',
  'table.c',
  'time_text.c',
  'units.c',
  'view.c',
)
