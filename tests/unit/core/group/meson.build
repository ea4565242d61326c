# SPDX-License-Identifier: Apache-2.0
group_fixture = static_library('group_fixture', 'fixture.c', 'share_fixture.c',
  include_directories: root_inc, dependencies: [group_dep, shard_model_dep, cmocka_dep])
foreach name : ['assignors', 'churn', 'classic', 'consumer', 'footprint', 'offsets', 'pattern', 'share', 'share_assignor', 'share_settings', 'streams']
  test('group_' + name, executable('test_group_' + name, 'test_' + name + '.c', link_with: group_fixture,
      include_directories: root_inc, dependencies: [group_dep, shard_model_dep, jansson_dep, cmocka_dep]),
    workdir: meson.project_source_root(), suite: 'quick')
endforeach
