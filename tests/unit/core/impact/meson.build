# SPDX-License-Identifier: Apache-2.0
groups = ['acl_denials', 'impact']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_impact = executable('test_impact', sources, override_options: test_options,
  dependencies: [test_group_dep, impact_dep])
foreach group : groups
  test('impact/' + group, test_impact, args: group, suite: 'quick')
endforeach
