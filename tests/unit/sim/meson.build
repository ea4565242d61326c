# SPDX-License-Identifier: Apache-2.0
groups = ['plan', 'runner', 'vfs_faults', 'world_clock', 'world_disk', 'world_network', 'world_trace']
sources = ['world_pair.c']
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_sim = executable('test_sim', sources, override_options: test_options,
  c_args: '-DFAILOVER_PAGE="@0@"'.format(meson.project_source_root() / 'docs/prepare/failover.md'),
  dependencies: [test_group_dep, sim_runner_dep, raft_cluster_dep])
foreach group : groups
  test('sim ' + group.replace('_', ' '), test_sim, args: group, suite: 'quick')
endforeach

# Their fixture stands in for the cluster and the runner.
groups = [
  'check_addresses',
  'check_disks',
  'check_elections',
  'check_fatal_errors',
  'check_groups',
  'check_metadata',
  'check_quorum',
  'check_records',
  'check_shares',
  'check_transactions',
  'excuses',
]
sources = ['check_fixture.c']
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_sim_check = executable('test_sim_check', sources, override_options: test_options,
  c_args: '-DDATA_LOSS_PAGE="@0@"'.format(meson.project_source_root() / 'docs/reference/data-loss.md'),
  dependencies: [test_group_dep, sim_check_dep, raft_room_dep])
foreach group : groups
  test('sim ' + group.replace('_', ' '), test_sim_check, args: group, suite: 'quick',
    env: ['ASAN_OPTIONS=detect_leaks=0:abort_on_error=1']) # a check that fails jumps out of what it holds
endforeach

# Each of these stands in for the runner in its own way.
test_sim_cluster = executable('test_sim_cluster', 'test_cluster.c', override_options: test_options,
  dependencies: [test_group_dep, sim_cluster_dep, plan_dep])
test('sim cluster', test_sim_cluster, args: 'cluster', suite: 'quick')
test_sim_load = executable('test_sim_load', 'test_load.c', override_options: test_options,
  dependencies: [test_group_dep, sim_load_dep, sim_check_dep, plan_dep])
test('sim load', test_sim_load, args: 'load', suite: 'quick')
test_sim_checks_cluster = executable('test_sim_checks_cluster', 'test_checks_cluster.c', override_options: test_options,
  dependencies: [test_group_dep, sim_check_dep, sim_cluster_dep])
test('sim checks on a cluster', test_sim_checks_cluster, args: 'checks_cluster', suite: 'quick')
