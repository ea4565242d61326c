# SPDX-License-Identifier: Apache-2.0
groups = ['batch', 'codec', 'crc32c', 'filter', 'legacy', 'validate', 'vectors']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_record = executable('test_record', sources, override_options: test_options,
  dependencies: [test_group_dep, record_dep, vectors_dep])
foreach group : groups
  test('record/' + group, test_record, args: group, suite: 'quick')
endforeach
