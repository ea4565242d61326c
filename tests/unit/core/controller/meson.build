# SPDX-License-Identifier: Apache-2.0
groups = [
  'acls',
  'autopilot',
  'autopilot_model',
  'autopilot_moves',
  'beside_demoted',
  'best_log',
  'brokers',
  'configs',
  'copied_changes',
  'copies',
  'election_vectors',
  'elections',
  'forced_removal',
  'demotion',
  'departures',
  'election_penalty',
  'lockout',
  'given_up',
  'hand_over',
  'losses',
  'promises',
  'min_isr',
  'mirror_switches',
  'move_plan',
  'node_authorizers',
  'partition_invariant',
  'partitions',
  'default_copies',
  'defaults',
  'planner',
  'protected_topics',
  'random',
  'reassignments',
  'restores',
  'silent_brokers',
  'tier_store',
  'tokens',
  'topics',
  'undo',
]
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_controller = executable('test_controller', sources, override_options: test_options,
  dependencies: [test_group_dep, autopilot_dep, jansson_dep])
slow = ['autopilot', 'autopilot_model', 'autopilot_moves', 'random']
foreach group : groups
  test('controller_' + group, test_controller, args: group, suite: group in slow ? 'slow' : 'quick')
endforeach
