# SPDX-License-Identifier: Apache-2.0
groups = [
  'backoff',
  'budget',
  'chunk',
  'consumer_lag',
  'err',
  'hash',
  'hmap',
  'log_throttle',
  'pmap',
  'properties',
  'rate_counter',
  'rope',
  'shell_word',
  'small',
  'text',
  'uuid',
]
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_base = executable('test_base', sources, override_options: test_options, dependencies: [test_group_dep, base_dep])
foreach group : groups
  test('base_' + group, test_base, args: group, suite: 'quick')
endforeach
