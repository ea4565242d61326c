# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'broker_problems.c',
  'broker_stats.c',
  'client_census.c',
  'controller_problems.c',
  'memory_problems.c',
  'latency_problems.c',
  'problem_watch.c',
  'setup_problems.c',
  'standby_reporter.c',
  'tier_report.c',
)
