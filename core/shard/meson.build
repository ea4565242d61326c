# SPDX-License-Identifier: Apache-2.0
shard_deps = [base_dep, protocol_dep, record_dep]
shard_lib = static_library('shard', files('name_patterns.c', 'journal.c', 'leftovers.c', 'name_pattern.c', 'shard.c', 'timers.c'),
  include_directories: root_inc, dependencies: shard_deps)
shard_dep = declare_dependency(link_with: shard_lib, include_directories: root_inc, dependencies: shard_deps)
