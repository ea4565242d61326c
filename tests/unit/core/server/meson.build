# SPDX-License-Identifier: Apache-2.0
test('server_fetch_session', executable('test_server_fetch_session', 'test_fetch_session.c',
    dependencies: [server_dep, world_dep, cmocka_dep]), suite: 'quick')
foreach name : ['broker', 'broker_aside', 'broker_damage', 'broker_dir_reports', 'broker_disk', 'broker_fetch', 'broker_files', 'broker_leader', 'broker_log_moves', 'broker_memory', 'broker_partitions', 'broker_flushes', 'broker_power', 'broker_unpack', 'broker_write_behind']
  test('server_' + name, executable('test_server_' + name, 'test_' + name + '.c', 'broker_fixture.c',
      dependencies: [server_dep, world_dep, cmocka_dep]), suite: 'quick')
endforeach
test('server_broker_loops', executable('test_server_broker_loops', 'test_broker_loops.c', 'broker_fixture.c',
    dependencies: [server_dep, world_dep, cmocka_dep]), suite: 'quick')
test('server_scrubber', executable('test_server_scrubber', 'test_scrubber.c', 'broker_fixture.c',
    dependencies: [server_dep, world_dep, cmocka_dep]), suite: 'quick')
test('server_nodes', executable('test_server_nodes', 'test_nodes.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_failover', executable('test_server_failover', 'test_failover.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_reach', executable('test_server_reach', 'test_reach.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_kafka_replicas', executable('test_server_kafka_replicas', 'test_kafka_replicas.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_forward', executable('test_server_forward', 'test_forward.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_partition_threads', executable('test_server_partition_threads', 'test_partition_threads.c',
    dependencies: [server_dep, world_dep, threads_dep, cmocka_dep]), suite: ['quick', 'threads'])
test('server_broker_hostile', executable('test_server_broker_hostile', 'test_broker_hostile.c', 'broker_fixture.c',
    dependencies: [server_dep, world_dep, vectors_dep, cmocka_dep]), suite: 'quick')
test('server_broker_endpoint', executable('test_server_broker_endpoint', 'test_broker_endpoint.c',
    dependencies: [server_dep, world_dep, cmocka_dep]), suite: 'quick')
test('server_address', executable('test_server_address', 'test_address.c',
    dependencies: [server_dep, cmocka_dep]), suite: 'quick')
test('server_internal_topics', executable('test_server_internal_topics', 'test_internal_topics.c',
    dependencies: [server_dep, cmocka_dep]), suite: 'quick')
test('server_scheduler', executable('test_server_scheduler', 'test_scheduler.c',
    dependencies: [server_dep, world_dep, cmocka_dep]), suite: 'quick')
test('server_throttle', executable('test_server_throttle', 'test_throttle.c',
    dependencies: [server_dep, cmocka_dep]), suite: 'quick')
test('server_stall_rules', executable('test_server_stall_rules', 'test_stall_rules.c',
    dependencies: [server_dep, cmocka_dep]), suite: 'quick')
test('server_follower_start', executable('test_server_follower_start', 'test_follower_start.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_follower_backlog', executable('test_server_follower_backlog', 'test_follower_backlog.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
foreach name : ['share_delivery', 'share_sessions']
  test('server_' + name, executable('test_server_' + name, 'test_' + name + '.c', 'share_fixture.c', 'broker_fixture.c', 'remote_log_builder.c',
      link_args: ['-Wl,--wrap=share_state_send,--wrap=dead_letters_write'],
      dependencies: [server_dep, world_dep, cmocka_dep]), suite: 'quick')
endforeach
test('server_dead_letters', executable('test_server_dead_letters', 'test_dead_letters.c', 'tier_fixture.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_share_client', executable('test_server_share_client', 'test_share_client.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_broker_remote_reads', executable('test_server_broker_remote_reads', 'test_broker_remote_reads.c', 'broker_fixture.c',
    'remote_log_builder.c', dependencies: [server_dep, world_dep, cmocka_dep]), suite: 'quick')
test('server_tier_replicas', executable('test_server_tier_replicas', 'test_tier_replicas.c', 'tier_fixture.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_tier_losses', executable('test_server_tier_losses', 'test_tier_losses.c', 'tier_fixture.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_tier_clones', executable('test_server_tier_clones', 'test_tier_clones.c', 'tier_fixture.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
test('server_tier', executable('test_server_tier', 'test_tier.c', 'tier_fixture.c', 'node_fixture.c',
    dependencies: [server_dep, world_dep, node_format_dep, cmocka_dep]), suite: 'quick')
