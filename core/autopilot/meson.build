# SPDX-License-Identifier: Apache-2.0
autopilot_lib = static_library('autopilot',
  files(
    'autopilot_decide.c',
    'autopilot_model.c',
    'autopilot_reports.c',
    'autopilot_review.c',
    'autopilot_strays.c',
    'autopilot_waits.c',
    'autopilot_watch.c',
    'controller_autopilot.c',
  ),
  include_directories: root_inc,
  dependencies: [controller_dep])
autopilot_dep = declare_dependency(link_with: autopilot_lib, include_directories: root_inc, dependencies: [controller_dep])
