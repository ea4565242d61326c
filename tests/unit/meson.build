# SPDX-License-Identifier: Apache-2.0
# A folder's test files are the groups of one program (test_group.h), and each group is a test in a process of its own.
# A group has another program if it replaces a function of the product, or if it is in the suite "threads", which is all
# that the ThreadSanitizer build compiles.
test_group_lib = static_library('test_group', 'test_group.c', include_directories: root_inc)
test_group_dep = declare_dependency(link_with: test_group_lib, include_directories: root_inc, dependencies: [cmocka_dep])

# One line for each room; tests of a room lie under the same path as the room.
subdir('core/base')
subdir('core/protocol')
subdir('core/record')
subdir('core/decode')
subdir('core/metadata')
subdir('net')
subdir('storage')
subdir('raft')
subdir('core/config')
subdir('core/health')
subdir('core/impact')
subdir('core/replica_rules')
subdir('core/server')
subdir('core/security')
subdir('core/controller')
subdir('core/recovery')
subdir('core/group')
subdir('core/txn')
subdir('core/share')
subdir('core/console')
subdir('core/model')
subdir('core/search')
subdir('tools')
subdir('sim')
