# SPDX-License-Identifier: Apache-2.0
groups = ['activity', 'codec', 'hostile', 'kraft_tags', 'messages', 'tables']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_protocol = executable('test_protocol', sources, override_options: test_options,
  dependencies: [test_group_dep, protocol_dep, vectors_dep])
foreach group : groups
  test('protocol_' + group, test_protocol, args: group, suite: 'quick')
endforeach
test('protocol_hostile_long', test_protocol, args: ['hostile', 'long'], suite: 'long', timeout: 600)
