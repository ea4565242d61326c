# SPDX-License-Identifier: Apache-2.0
test('sim plan', executable('test_sim_plan', 'test_plan.c', include_directories: root_inc, dependencies: [plan_dep, cmocka_dep]),
  suite: 'quick')
foreach name : ['addresses', 'disks', 'elections', 'groups', 'metadata', 'quorum', 'records', 'shares']
  test('sim check ' + name, executable('test_sim_check_' + name, 'test_check_' + name + '.c', 'check_fixture.c',
      dependencies: [sim_check_dep, raft_room_dep, cmocka_dep]), suite: 'quick',
      env: ['ASAN_OPTIONS=detect_leaks=0:abort_on_error=1']) # a check that fails jumps out of what it holds
endforeach
test('sim cluster', executable('test_sim_cluster', 'test_cluster.c', dependencies: [sim_cluster_dep, plan_dep, cmocka_dep]), suite: 'quick')
test('sim load', executable('test_sim_load', 'test_load.c', dependencies: [sim_load_dep, plan_dep, cmocka_dep]), suite: 'quick')
test('sim runner', executable('test_sim_runner', 'test_runner.c', include_directories: root_inc,
  dependencies: [sim_runner_dep, cmocka_dep]), suite: 'quick')

foreach name : ['clock', 'disk', 'network', 'trace']
  test('sim world ' + name, executable('test_world_' + name, 'test_world_' + name + '.c', 'world_pair.c',
    include_directories: root_inc, dependencies: [raft_cluster_dep, world_dep, cmocka_dep]), suite: 'quick')
endforeach
test('sim vfs faults', executable('test_vfs_faults', 'test_vfs_faults.c', include_directories: root_inc,
  dependencies: [faulty_disk_dep, base_dep, cmocka_dep]), suite: 'quick')
test('sim checks on a cluster', executable('test_sim_checks_cluster', 'test_checks_cluster.c',
    dependencies: [sim_check_dep, sim_cluster_dep, cmocka_dep]), suite: 'quick')
