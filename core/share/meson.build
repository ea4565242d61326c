# SPDX-License-Identifier: Apache-2.0
share_sources = files(
  'settings.c',
  'state_key.c',
  'state_merge.c',
  'state_records.c',
  'state_requests.c',
  'state_summary.c',
  'state_table.c',
  'state_upkeep.c',
  'window.c',
  'window_acknowledge.c',
  'window_acquire.c',
  'window_store.c',
)
share_deps = [shard_dep, controller_dep, config_dep, metadata_dep, security_dep]
share_lib = static_library('share', share_sources, include_directories: root_inc, dependencies: share_deps)
share_dep = declare_dependency(link_with: share_lib, include_directories: root_inc, dependencies: share_deps)
