# SPDX-License-Identifier: Apache-2.0
test('security_authorizer', executable('test_security_authorizer', 'test_authorizer.c',
    dependencies: [security_dep, cmocka_dep, jansson_dep]), suite: 'quick')
test('security_principal', executable('test_security_principal', 'test_principal.c',
    include_directories: root_inc, dependencies: [security_dep, cmocka_dep]), suite: 'quick')
test('security/scram', executable('test_security_scram', 'test_scram.c', dependencies: [security_dep, cmocka_dep]),
  suite: 'quick')
test('security/sasl', executable('test_security_sasl', 'test_sasl.c', dependencies: [security_dep, cmocka_dep]),
  suite: 'quick')
test('security/quota', executable('test_security_quota', 'test_quota.c', dependencies: [security_dep, cmocka_dep, jansson_dep]),
  suite: 'quick')
