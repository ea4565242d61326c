# SPDX-License-Identifier: Apache-2.0
group_sources = files(
  'admin.c',
  'assignor_range.c',
  'assignor_uniform.c',
  'classic_group.c',
  'classic_join.c',
  'classic_rebalance.c',
  'classic_requests.c',
  'consumer_classic.c',
  'consumer_group.c',
  'consumer_heartbeat.c',
  'consumer_reconcile.c',
  'consumer_records.c',
  'consumer_regex.c',
  'consumer_target.c',
  'consumer_topics.c',
  'embedded.c',
  'footprint.c',
  'migration.c',
  'names.c',
  'offset_requests.c',
  'offsets.c',
  'partition_set.c',
  'pattern.c',
  'records.c',
  'roster.c',
  'settings.c',
  'state.c',
  'summary.c',
)
group_deps = [shard_dep, config_dep, metadata_dep, security_dep, pcre2_dep]
group_lib = static_library('group', group_sources, include_directories: root_inc, dependencies: group_deps)
group_dep = declare_dependency(link_with: group_lib, include_directories: root_inc, dependencies: group_deps)
