# SPDX-License-Identifier: Apache-2.0
replica_lib = static_library('replica', files('ack_lease.c', 'divergence.c', 'fetch_pipeline.c', 'fetcher_load.c', 'follower.c', 'follower_purge.c', 'follower_reach.c', 'hand_over.c', 'isolation.c', 'isr_removal.c', 'liveness.c', 'mirror/log_comparison.c', 'lost_ranges.c', 'mirror/mirror_rules.c', 'partition_state.c', 'tier/remote_fit.c', 'repair_rules.c', 'restrictions.c', 'retention_clock.c', 'truncation.c'), include_directories: root_inc,
  dependencies: [base_dep, metadata_dep, protocol_dep, record_dep])
replica_dep = declare_dependency(link_with: replica_lib, include_directories: root_inc,
  dependencies: [base_dep, metadata_dep, protocol_dep, record_dep])
