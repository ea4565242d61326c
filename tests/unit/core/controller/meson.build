# SPDX-License-Identifier: Apache-2.0
foreach name : ['acls', 'autopilot', 'best_log', 'brokers', 'configs', 'election_vectors', 'elections', 'forced_removal', 'leader_fitness', 'move_plan', 'partitions', 'planner', 'random', 'reassignments', 'silent_brokers', 'tier_store', 'tokens', 'topics']
  test('controller_' + name, executable('test_controller_' + name, 'test_' + name + '.c',
      include_directories: root_inc, dependencies: [autopilot_dep, cmocka_dep, jansson_dep]), suite: 'quick')
endforeach
