# SPDX-License-Identifier: Apache-2.0
test('replica_partition_state', executable('test_partition_state', 'test_partition_state.c',
    dependencies: [replica_dep, cmocka_dep]), suite: 'quick')
test('replica_repair_rules', executable('test_repair_rules', 'test_repair_rules.c',
    dependencies: [replica_dep, cmocka_dep]), suite: 'quick')
test('replica_follower', executable('test_follower_decisions', 'test_follower.c',
    dependencies: [replica_dep, cmocka_dep]), suite: 'quick')
test('replica_follower_purge', executable('test_follower_purge', 'test_follower_purge.c',
    dependencies: [replica_dep, cmocka_dep]), suite: 'quick')
test('replica_retention_clock', executable('test_retention_clock', 'test_retention_clock.c',
    dependencies: [replica_dep, cmocka_dep]), suite: 'quick')
test('replica_liveness', executable('test_liveness', 'test_liveness.c',
    dependencies: [replica_dep, cmocka_dep]), suite: 'quick')
test('replica_isr_removal', executable('test_isr_removal', 'test_isr_removal.c',
    dependencies: [replica_dep, cmocka_dep]), suite: 'quick')
test('replica_mirror_rules', executable('test_mirror_rules', 'test_mirror_rules.c',
    dependencies: [replica_dep, cmocka_dep]), suite: 'quick')
