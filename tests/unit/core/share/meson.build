# SPDX-License-Identifier: Apache-2.0
foreach name : ['window_model']
  test('share_' + name, executable('test_share_' + name, 'test_' + name + '.c',
      dependencies: [share_dep, cmocka_dep]), suite: 'quick')
endforeach
test('share_coordinator', executable('test_share_coordinator', 'test_coordinator.c',
    dependencies: [share_dep, shard_model_dep, cmocka_dep]), suite: 'quick')
