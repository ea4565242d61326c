# SPDX-License-Identifier: Apache-2.0
# The table of problems and the rules that find them. The server and kraft-admin share it.
health_deps = [base_dep, protocol_dep, config_dep, metadata_dep, controller_dep]
health_lib = static_library('health', files('config_problems.c', 'down_nodes.c', 'image_problems.c', 'largest_topics.c', 'layout_problems.c',
 'lost_racks.c', 'machines.c', 'problems.c', 'problems_wire.c', 'report_problems.c', 'survival.c', 'survival_sentence.c'),
  include_directories: root_inc, dependencies: health_deps)
health_dep = declare_dependency(link_with: health_lib, include_directories: root_inc, dependencies: health_deps)
