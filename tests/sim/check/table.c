// SPDX-License-Identifier: Apache-2.0
// All checkers of a run, in the order in which they look.
#include "tests/sim/check/checkers.h"

const struct sim_checker *const sim_checker_table[] = {
    // the quorum
    &check_one_leader_per_term,
    &check_terms_and_votes,
    &check_voters_committed,
    // committed metadata
    &check_snapshot,
    &check_image_equality,
    &check_metadata_acked,
    &check_no_answer_before_commit,
    &check_metadata_told,
    &check_broker_epochs,
    &check_producer_ids,
    // mirrors; they tell the ledger what the other cluster has done
    &check_cut_is_exact,
    &check_failback,
    &check_copies_are_equal,
    &check_promotion,
    &check_mirrored_offsets,
    // records
    &check_produced_bytes,
    &check_acked_is_durable,
    &check_committed_prefix,
    &check_told_end,
    &check_offsets_dense,
    &check_no_duplicate,
    // replication
    &check_elections,
    &check_committed_is_replicated,
    &check_replicas_are_equal,
    &check_last_copy,
    &check_hand_over,
    &check_move_plans,
    &check_move_room,
    &check_autopilot,
    &check_growth,
    &check_mirror_stops,
    // tiered storage
    &check_local_data_goes_after_commit,
    &check_lost_objects_keep_their_copies,
    &check_no_consumer_skips,
    &check_remote_tier_is_whole,
    // consumer groups
    &check_commits_are_durable,
    &check_one_owner,
    // transactions
    &check_committed_reads,
    &check_transactions_are_atomic,
    &check_stable_offset,
    &check_coordinators_match_their_logs,
    // share groups
    &check_share_group,
    // all of them
    &check_fatal_errors,
    &check_committed_is_durable,
    &check_logs,
    &check_idle_loads,
    &check_high_watermark,
    &check_bounded,
    &check_upkeep,
    &check_answers_in_time,
    &check_addresses,
    &check_leaks,
    NULL,
};
