# SPDX-License-Identifier: Apache-2.0
build_info = vcs_tag(command: ['git', 'rev-parse', '--short', 'HEAD'], fallback: 'unknown',
  input: 'build_info.c.in', output: 'build_info.c')

monitor_lib = static_library('monitor', metrics_sources, console_sources, console_page, build_info, files(
    'access.c',
    'loop_watch.c',
    'monitor.c',
    'probes.c',
    'problems_query.c',
    'quorum_query.c',
    'reply.c',
    'restart_check.c',
    'survey.c',
    'survey_backlogs.c',
    'survey_lag.c',
    'survey_latency.c',
    'survey_peer.c',
    'survey_time_series.c',
    'survey_shares.c',
  ),
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [server_dep, decode_dep, impact_dep, jansson_dep])
monitor_dep = declare_dependency(link_with: monitor_lib, dependencies: [server_dep, decode_dep, impact_dep, jansson_dep])
