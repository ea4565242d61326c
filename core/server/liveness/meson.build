# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'broker_presence.c',
  'failure_detector.c',
  'probe_line.c',
  'reach.c',
  'roll_call_client.c',
  'suspects.c',
)
