# SPDX-License-Identifier: Apache-2.0
groups = [
  'cgroup',
  'conn',
  'fair',
  'handshakes',
  'hostile',
  'http_trust',
  'loop',
  'mapping_rules',
  'pause',
  'tls_names',
  'tls_stream',
  'wheel',
]
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_net = executable('test_net', sources, override_options: test_options,
  dependencies: [test_group_dep, net_dep, tls_dep, jansson_dep, http_client_dep,
                 dependency('libcurl').partial_dependency(compile_args: true)])
foreach group : groups
  test('net_' + group, test_net, args: group, suite: 'quick', timeout: 60)
endforeach
test('net_hostile_slow', test_net, args: ['hostile', 'slow'], suite: 'long', timeout: 60)

# Replaces getaddrinfo.
test_net_dial = executable('test_net_dial', 'test_dial.c', override_options: test_options,
  dependencies: [test_group_dep, net_dep])
test('net_dial', test_net_dial, args: 'dial', suite: 'quick', timeout: 60)

test_net_threads = executable('test_net_threads', 'test_fan_out.c', override_options: test_options,
  dependencies: [test_group_dep, net_dep, server_dep])
test('net_fan_out', test_net_threads, args: 'fan_out', suite: ['quick', 'threads'], timeout: 60)
