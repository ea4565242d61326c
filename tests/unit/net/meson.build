# SPDX-License-Identifier: Apache-2.0
foreach name : ['wheel', 'loop', 'conn', 'dial', 'pause', 'fair', 'cgroup', 'tls_stream', 'tls_names']
  test('net_' + name, executable('test_net_' + name, 'test_' + name + '.c',
      dependencies: [net_dep, cmocka_dep]), suite: 'quick', timeout: 60)
endforeach
test_net_hostile = executable('test_net_hostile', 'test_hostile.c', dependencies: [net_dep, cmocka_dep])
test('net_hostile', test_net_hostile, suite: 'quick', timeout: 60)
test('net_hostile_slow', test_net_hostile, args: ['slow'], suite: 'long', timeout: 60)
test('net_mapping_rules', executable('test_net_mapping_rules', 'test_mapping_rules.c',
    dependencies: [tls_dep, jansson_dep, cmocka_dep]), suite: 'quick')
test('net_fan_out', executable('test_net_fan_out', 'test_fan_out.c', '../../../core/server/scheduler/fan_out.c',
    dependencies: [net_dep, cmocka_dep]), suite: ['quick', 'threads'], timeout: 60)
