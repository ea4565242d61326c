# SPDX-License-Identifier: Apache-2.0
autopilot_lib = static_library('autopilot',
  files(
    'autopilot_absence.c',
    'autopilot_balance.c',
    'autopilot_decide.c',
    'autopilot_disks.c',
    'autopilot_grow.c',
    'autopilot_model.c',
    'autopilot_relieve.c',
    'autopilot_replace.c',
    'autopilot_reports.c',
    'autopilot_return.c',
    'autopilot_review.c',
    'autopilot_round.c',
    'autopilot_strays.c',
    'autopilot_waits.c',
    'autopilot_watch.c',
    'controller_autopilot.c',
  ),
  include_directories: root_inc,
  dependencies: [controller_dep])
autopilot_dep = declare_dependency(link_with: autopilot_lib, include_directories: root_inc, dependencies: [controller_dep])
