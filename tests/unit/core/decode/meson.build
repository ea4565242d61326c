# SPDX-License-Identifier: Apache-2.0
groups = ['decode', 'encode', 'filter_types', 'proto_files']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_decode = executable('test_decode', sources, override_options: test_options, dependencies: [test_group_dep, decode_dep])
foreach group : groups
  test('decode_' + group, test_decode, args: group, suite: 'quick')
endforeach
