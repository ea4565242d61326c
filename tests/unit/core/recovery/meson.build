# SPDX-License-Identifier: Apache-2.0
groups = ['entries', 'recovery', 'replay_offers']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_recovery = executable('test_recovery', sources, override_options: test_options,
  dependencies: [test_group_dep, recovery_dep])
foreach group : groups
  test('recovery_' + group, test_recovery, args: group, suite: 'quick')
endforeach
