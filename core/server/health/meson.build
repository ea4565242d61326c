# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'broker_problems.c',
  'broker_stats.c',
  'certificate_problems.c',
  'client_census.c',
  'controller_problems.c',
  'problem_watch.c',
  'tier_report.c',
)
