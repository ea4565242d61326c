# SPDX-License-Identifier: Apache-2.0
txn_deps = [shard_dep, controller_dep, config_dep, metadata_dep, security_dep]
txn_lib = static_library('txn',
  files('admin.c', 'attempt.c', 'doubt.c', 'ending.c', 'hold.c', 'outcomes.c', 'partitions.c', 'requests.c', 'resolve.c', 'span.c', 'state.c', 'summary.c'),
  include_directories: root_inc, dependencies: txn_deps)
txn_dep = declare_dependency(link_with: txn_lib, include_directories: root_inc, dependencies: txn_deps)
