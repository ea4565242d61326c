# SPDX-License-Identifier: Apache-2.0
# Plans replica moves. It needs no cluster image, so the tools use it too.
planner_lib = static_library('planner', files('openness.c', 'planner.c', 'planner_bytes.c', 'planner_counts.c', 'planner_layout.c',
    'planner_successors.c', 'planner_traffic.c'),
  include_directories: root_inc, dependencies: [base_dep])
planner_dep = declare_dependency(link_with: planner_lib, include_directories: root_inc, dependencies: [base_dep])
