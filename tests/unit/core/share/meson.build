# SPDX-License-Identifier: Apache-2.0
groups = ['coordinator', 'window_model']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_share = executable('test_share', sources, override_options: test_options,
  dependencies: [test_group_dep, share_dep, shard_model_dep])
foreach group : groups
  test('share_' + group, test_share, args: group, suite: 'quick')
endforeach
