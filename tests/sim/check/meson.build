# SPDX-License-Identifier: Apache-2.0
shard_model_lib = static_library('shard_model', files('shard_model.c', 'shard_model_group.c', 'shard_model_share.c', 'shard_model_streams.c', 'shard_model_txn.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: [group_dep, txn_dep])
shard_model_dep = declare_dependency(link_with: shard_model_lib, include_directories: root_inc, dependencies: [group_dep, txn_dep])
sim_check_lib = static_library('sim_check', files('check.c', 'check_answers_in_time.c', 'check_acked_is_durable.c', 'check_addresses.c', 'check_broker_epochs.c', 'check_high_watermark.c', 'check_snapshot.c', 'check_bounded.c', 'check_leaks.c', 'check_idle_loads.c', 'check_logs.c', 'check_metadata_acked.c', 'check_produced_bytes.c', 'check_producer_ids.c', 'check_committed_is_durable.c', 'disk_journal.c', 'disk_log.c', 'check_committed_prefix.c', 'check_told_end.c', 'check_no_duplicate.c', 'check_offsets_dense.c',
  'check_elections.c', 'check_groups.c', 'check_hand_over.c', 'check_last_copy.c', 'check_move_plans.c', 'check_replicas.c', 'check_shards.c', 'check_shares.c', 'check_transactions.c', 'replica_set.c',
  'check_mirror_copies.c', 'check_mirror_failback.c', 'check_mirror_promotion.c', 'mirror_pair.c',
  'check_autopilot.c', 'check_growth.c', 'check_fatal_errors.c', 'pending_moves.c',
  'excuses.c', 'ledger.c', 'ledger_commits.c', 'ledger_losses.c', 'transactions.c', 'records.c', 'check_image_equality.c', 'check_one_leader_per_term.c',
  'check_terms_and_votes.c', 'check_metadata_told.c', 'check_move_room.c', 'check_upkeep.c', 'check_voters.c', 'check_lost_objects.c', 'check_tier.c', 'reference.c', 'remote_log.c', 'table.c'),
  include_directories: root_inc, implicit_include_directories: false, dependencies: [server_dep, shard_model_dep, world_dep])
sim_check_dep = declare_dependency(link_with: [sim_check_lib, sim_store_lib], include_directories: root_inc,
  link_args: ['-Wl,--wrap=plog_load,--wrap=plog__need'],
  dependencies: [server_dep, shard_model_dep, world_dep, node_format_dep, plan_dep])
