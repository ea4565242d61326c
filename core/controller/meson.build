# SPDX-License-Identifier: Apache-2.0
# The controller's decider: requests to records, one file for each kind of state.
controller_lib = static_library('controller',
  files(
    'controller.c',
    'controller_alter_partition.c',
    'controller_brokers.c',
    'controller_configs.c',
    'controller_directories.c',
    'controller_elections.c',
    'controller_features.c',
    'controller_heartbeat.c',
    'controller_partitions.c',
    'controller_placement.c',
    'controller_producer_ids.c',
    'controller_reassignments.c',
    'controller_topics.c',
    'controller_voters.c',
    'partition_change.c',
    'private_state.c',
    'reassignment.c',
    'sessions.c',
  ),
  include_directories: root_inc,
  dependencies: [base_dep, protocol_dep, metadata_dep])
controller_dep = declare_dependency(link_with: controller_lib, include_directories: root_inc,
  dependencies: [base_dep, protocol_dep, metadata_dep])
