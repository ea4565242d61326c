# SPDX-License-Identifier: Apache-2.0
groups = ['authorizer', 'lost_rights', 'principal', 'quota', 'sasl', 'scram', 'void_rules']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_security = executable('test_security', sources, override_options: test_options,
  dependencies: [test_group_dep, security_dep, jansson_dep])
foreach group : groups
  test('security_' + group, test_security, args: group, suite: 'quick')
endforeach
