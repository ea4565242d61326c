# SPDX-License-Identifier: Apache-2.0
foreach t : ['keys', 'resolve', 'server_config', 'thread_plan']
  test('config/' + t, executable('test_config_' + t, 'test_' + t + '.c', dependencies: [config_dep, vectors_dep, cmocka_dep]),
    suite: 'quick')
endforeach
