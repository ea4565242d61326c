# SPDX-License-Identifier: Apache-2.0
test('decode', executable('test_decode', 'test_decode.c', dependencies: [decode_dep, cmocka_dep]), suite: 'quick')
