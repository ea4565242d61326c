# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'backlog_meter.c',
  'isr_proposals.c',
  'latency_meter.c',
)
