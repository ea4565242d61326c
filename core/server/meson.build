# SPDX-License-Identifier: Apache-2.0
# The node assembly and its folders. Each folder includes only the folders listed before it.
server_sources = files(
  'server.c',
  'server_access.c',
  'server_broker.c',
  'server_controller.c',
  'server_copies.c',
  'server_failover.c',
  'server_hand_over.c',
  'server_identity.c',
  'server_isolation.c',
  'server_metadata.c',
  'server_observer.c',
  'server_latency.c',
  'server_peers.c',
  'server_sasl.c',
  'server_voters.c',
  'watchdog.c',
)
subdir('request')
subdir('scheduler')
subdir('tier/cache')
subdir('partition')
subdir('replica_manager')
subdir('broker')
subdir('upkeep')
subdir('link')
subdir('controller_client')
subdir('liveness')
subdir('fetcher')
subdir('isr')
subdir('active')
subdir('coordinator')
subdir('share')
subdir('tier')
subdir('mirror')
subdir('health')
subdir('api')

server_deps = [base_dep, protocol_dep, record_dep, config_dep, security_dep, metadata_dep, controller_dep, autopilot_dep, health_dep, replica_dep, group_dep, txn_dep, storage_dep, raft_room_dep, recovery_dep]
server_lib = static_library('server', server_sources,
  include_directories: root_inc,
  dependencies: server_deps)
server_dep = declare_dependency(link_with: server_lib, include_directories: root_inc,
  dependencies: server_deps)
