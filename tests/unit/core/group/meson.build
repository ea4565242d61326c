# SPDX-License-Identifier: Apache-2.0
groups = [
  'assignors',
  'churn',
  'classic',
  'consumer',
  'expiry',
  'footprint',
  'history',
  'lag',
  'new_partitions',
  'offsets',
  'pattern',
  'share',
  'share_assignor',
  'share_settings',
  'streams',
  'unsettled',
]
sources = ['fixture.c', 'share_fixture.c']
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_group = executable('test_group', sources, override_options: test_options,
  dependencies: [test_group_dep, group_dep, shard_model_dep, jansson_dep])
slow = ['churn']
foreach group : groups
  test('group_' + group, test_group, args: group, suite: group in slow ? 'slow' : 'quick', workdir: meson.project_source_root())
endforeach
