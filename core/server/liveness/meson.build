# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'connection_watch.c',
  'failure_detector.c',
  'probe_line.c',
  'reach.c',
  'liveness_check_client.c',
  'suspects.c',
)
