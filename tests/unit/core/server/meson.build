# SPDX-License-Identifier: Apache-2.0
server_fixture_lib = static_library('server_fixture', files('broker_fixture.c', 'node_fixture.c', 'tier_fixture.c'),
  include_directories: root_inc, dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep])
remote_log_builder_lib = static_library('remote_log_builder', files('remote_log_builder.c'), # for tests/bench, too
  include_directories: root_inc, dependencies: [storage_dep, record_dep, base_dep])
server_fixture_dep = declare_dependency(link_with: [server_fixture_lib, remote_log_builder_lib],
  dependencies: [server_dep, world_dep, node_format_dep])

groups = [
  'address',
  'broker',
  'broker_aside',
  'broker_client',
  'broker_damage',
  'broker_dir_reports',
  'broker_disk',
  'broker_endpoint',
  'broker_fetch',
  'broker_files',
  'broker_flushes',
  'broker_hostile',
  'broker_leader',
  'broker_log_moves',
  'broker_loops',
  'broker_memory',
  'broker_mirror',
  'broker_partitions',
  'broker_power',
  'broker_remote_reads',
  'broker_repair',
  'broker_reports',
  'broker_unpack',
  'broker_write_behind',
  'catch_up',
  'coordinator_commits',
  'dead_letters',
  'distant_followers',
  'failover',
  'fetch_session',
  'follower_backlog',
  'follower_compaction',
  'follower_start',
  'forward',
  'internal_topics',
  'kafka_replicas',
  'mirror_owners',
  'nodes',
  'reach',
  'refused_batches',
  'scheduler',
  'scrubber',
  'share_client',
  'stall_rules',
  'synced_writes',
  'throttle',
  'tier',
  'tier_clones',
  'tier_damage',
  'tier_losses',
  'tier_replicas',
]
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_server = executable('test_server', sources, override_options: test_options,
  dependencies: [test_group_dep, server_fixture_dep, vectors_dep])
slow = ['catch_up', 'follower_backlog', 'tier_clones', 'tier_replicas']
foreach group : groups
  test('server_' + group, test_server, args: group, suite: group in slow ? 'slow' : 'quick')
endforeach

# Their fixture stands in for the share coordinator and the writer of dead letters.
test_server_share = executable('test_server_share', 'share_fixture.c', 'test_share_delivery.c', 'test_share_sessions.c',
  override_options: test_options,
  dependencies: [test_group_dep, server_fixture_dep], link_args: '-Wl,--wrap=share_state_send,--wrap=dead_letters_write')
foreach group : ['share_delivery', 'share_sessions']
  test('server_' + group, test_server_share, args: group, suite: 'quick')
endforeach

test_server_threads = executable('test_server_threads', 'test_partition_threads.c', override_options: test_options,
  dependencies: [test_group_dep, server_dep, world_dep])
test('server_partition_threads', test_server_threads, args: 'partition_threads', suite: ['quick', 'threads'])
