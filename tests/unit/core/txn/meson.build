# SPDX-License-Identifier: Apache-2.0
test('txn_coordinator', executable('test_txn_coordinator', 'test_coordinator.c',
    include_directories: root_inc, dependencies: [txn_dep, shard_model_dep, cmocka_dep]), suite: 'quick')
