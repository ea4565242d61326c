# SPDX-License-Identifier: Apache-2.0
test('recovery', executable('test_recovery', 'test_recovery.c',
    include_directories: root_inc, dependencies: [recovery_dep, cmocka_dep]), suite: 'quick')
