# SPDX-License-Identifier: Apache-2.0
foreach t : ['batch', 'codec', 'crc32c', 'filter', 'legacy', 'validate']
  test('record/' + t, executable('test_record_' + t, 'test_' + t + '.c', dependencies: [record_dep, cmocka_dep]),
    suite: 'quick')
endforeach
test('record/vectors', executable('test_record_vectors', 'test_vectors.c', dependencies: [record_dep, vectors_dep, cmocka_dep]),
  suite: 'quick')
