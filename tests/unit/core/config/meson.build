# SPDX-License-Identifier: Apache-2.0
groups = ['keys', 'resolve', 'server_config', 'thread_plan']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_config = executable('test_config', sources, override_options: test_options,
  dependencies: [test_group_dep, config_dep, vectors_dep])
foreach group : groups
  test('config/' + group, test_config, args: group, suite: 'quick')
endforeach
