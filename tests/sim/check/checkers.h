// SPDX-License-Identifier: Apache-2.0
// Every checker by its name in C.
#ifndef KRAFT_SIM_CHECKERS_H
#define KRAFT_SIM_CHECKERS_H

#include "tests/sim/check/check.h"

extern const struct sim_checker check_metadata_acked;
extern const struct sim_checker check_no_answer_before_commit;
extern const struct sim_checker check_metadata_told;
extern const struct sim_checker check_producer_ids;
extern const struct sim_checker check_fatal_errors;
extern const struct sim_checker check_answers_in_time;
extern const struct sim_checker check_bounded;
extern const struct sim_checker check_leaks;
extern const struct sim_checker check_snapshot;
extern const struct sim_checker check_high_watermark;
extern const struct sim_checker check_broker_epochs;
extern const struct sim_checker check_acked_is_durable;
extern const struct sim_checker check_committed_is_durable;
extern const struct sim_checker check_logs;
extern const struct sim_checker check_idle_loads;
extern const struct sim_checker check_committed_prefix;
extern const struct sim_checker check_told_end;
extern const struct sim_checker check_produced_bytes;
extern const struct sim_checker check_offsets_dense;
extern const struct sim_checker check_no_duplicate;
extern const struct sim_checker check_image_equality;
extern const struct sim_checker check_one_leader_per_term;
extern const struct sim_checker check_terms_and_votes;
extern const struct sim_checker check_voters_committed;
extern const struct sim_checker check_addresses;
extern const struct sim_checker check_move_room;
extern const struct sim_checker check_upkeep;
extern const struct sim_checker check_elections;
extern const struct sim_checker check_committed_is_replicated;
extern const struct sim_checker check_replicas_are_equal;
extern const struct sim_checker check_last_copy;
extern const struct sim_checker check_hand_over;
extern const struct sim_checker check_commits_are_durable;
extern const struct sim_checker check_one_owner;
extern const struct sim_checker check_coordinators_match_their_logs;
extern const struct sim_checker check_move_plans;
extern const struct sim_checker check_autopilot;
extern const struct sim_checker check_growth;
extern const struct sim_checker check_committed_reads;
extern const struct sim_checker check_transactions_are_atomic;
extern const struct sim_checker check_stable_offset;
extern const struct sim_checker check_share_group;
extern const struct sim_checker check_copies_are_equal;
extern const struct sim_checker check_promotion;
extern const struct sim_checker check_mirror_stops;
extern const struct sim_checker check_cut_is_exact;
extern const struct sim_checker check_failback;
extern const struct sim_checker check_mirrored_offsets;
extern const struct sim_checker check_local_data_goes_after_commit;
extern const struct sim_checker check_lost_objects_keep_their_copies;
extern const struct sim_checker check_no_consumer_skips;
extern const struct sim_checker check_remote_tier_is_whole;

// Whether a client's batch was not produced to this partition, and so belongs to another.
struct ledger_partition;
bool sim_batch_is_foreign(struct sim *s, const struct ledger_partition *l, struct slice batch);

#endif
