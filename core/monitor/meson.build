# SPDX-License-Identifier: Apache-2.0
console_page = custom_target('console_page',
  input: ['../../tools/generate/embed_console.py', 'console/index.html', 'console/style.css', 'console/app.js'],
  output: 'console_page.c',
  command: [python, '@INPUT@', '@OUTPUT@'])
build_info = vcs_tag(command: ['git', 'rev-parse', '--short', 'HEAD'], fallback: 'unknown',
  input: 'build_info.c.in', output: 'build_info.c')

monitor_lib = static_library('monitor', console_page, build_info, files(
    'access.c',
    'exposition.c',
    'health.c',
    'loop_watch.c',
    'metrics_damage.c',
    'metrics_groups.c',
    'metrics_node.c',
    'metrics_quorum.c',
    'metrics_replicas.c',
    'metrics_requests.c',
    'monitor.c',
    'overview.c',
    'probes.c',
    'quorum_query.c',
    'reply.c',
    'restart_check.c',
    'survey.c',
    'survey_lag.c',
    'survey_peer.c',
    'table.c',
    'tables_groups.c',
    'tables_nodes.c',
    'tables_topics.c',
    'view.c',
  ),
  c_args: ['-DKRAFT_VERSION="@0@"'.format(meson.project_version())],
  include_directories: root_inc,
  implicit_include_directories: false,
  dependencies: [server_dep, jansson_dep])
monitor_dep = declare_dependency(link_with: monitor_lib, dependencies: [server_dep, jansson_dep])
