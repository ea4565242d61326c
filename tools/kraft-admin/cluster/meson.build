# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'cluster.c',
  'diagnostics.c',
  'health.c',
  'health_logs.c',
)
