# SPDX-License-Identifier: Apache-2.0
node_format_lib = static_library('node_format', files('format.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: [raft_room_dep, storage_dep, base_dep])
node_format_dep = declare_dependency(link_with: node_format_lib, include_directories: root_inc)
# Apart from the cluster, because the tests of the checkers replace that.
sim_store_lib = static_library('sim_store', files('store.c', 'uneven.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: [server_dep, world_dep])
sim_cluster_lib = static_library('sim_cluster', files('cluster.c', 'life.c', 'replication.c', 'upkeep.c', 'view.c'),
  include_directories: root_inc, implicit_include_directories: false,
  dependencies: [server_dep, world_dep, node_format_dep])
sim_cluster_dep = declare_dependency(link_with: [sim_cluster_lib, sim_store_lib], include_directories: root_inc,
  dependencies: [server_dep, world_dep, node_format_dep])
