# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'admission.c',
  'client_usage.c',
  'error_map.c',
  'ip_limits.c',
  'login.c',
  'produce_window.c',
  'quota_meter.c',
  'refused_batches.c',
  'request.c',
  'request_memory.c',
  'request_stats.c',
)
