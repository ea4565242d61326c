# SPDX-License-Identifier: Apache-2.0
foreach name : ['backoff', 'budget', 'chunk', 'err', 'hash', 'hmap', 'log_throttle', 'pmap', 'properties', 'pvec', 'rope', 'small', 'uuid']
  test('base_' + name, executable('test_base_' + name, 'test_' + name + '.c',
      dependencies: [base_dep, cmocka_dep]), suite: 'quick')
endforeach
