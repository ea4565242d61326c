# SPDX-License-Identifier: Apache-2.0
groups = [
  'fetch_pipeline',
  'fetcher_load',
  'follower',
  'follower_purge',
  'hand_over',
  'isr_removal',
  'liveness',
  'log_comparison',
  'lost_ranges',
  'mirror_history',
  'mirror_rules',
  'partition_state',
  'repair_rules',
  'restrictions',
  'retention_clock',
  'truncation',
]
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_replica = executable('test_replica', sources, override_options: test_options,
  dependencies: [test_group_dep, replica_dep])
foreach group : groups
  test('replica_' + group, test_replica, args: group, suite: 'quick')
endforeach
test('replica_mirror_history_long', test_replica, args: ['mirror_history', '1000000'], suite: 'long', timeout: 300)
