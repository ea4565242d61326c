// SPDX-License-Identifier: Apache-2.0
// What the files of the comparison of logs share.
#ifndef KRAFT_CONTROLLER_BEST_LOG_PRIV_H
#define KRAFT_CONTROLLER_BEST_LOG_PRIV_H

#include "core/base/broker_list.h"
#include "core/controller/controller_priv.h"
#include "core/controller/loss/restores.h"

// What is known about the replicas at this moment.
struct log_tally {
    const struct partition_change *b; // the partition
    const struct log_survey *survey;  // its answers
    broker_id last_leader;            // LEADER_NONE if unknown
    const struct log_answer *best;    // of the replicas that can lead now; NULL none
    const struct log_answer *ahead;   // of a replica that cannot lead now and is ahead of `best`; NULL none
    struct broker_list silent;        // replicas without a usable answer
    mono_us running_until;            // end of the wait for those of them that run; 0 none
    mono_us absent_until;             // end of the wait for the others; 0 none
};

// best_log_rank.c
// LEADER_NONE if it is not known.
broker_id best_log__last_leader(const struct image_partition *p);
bool best_log__is_lost(const struct partition_change *b, broker_id id);
bool best_log__find_diverged(const struct partition_change *b, broker_id id, struct restore *out);
bool best_log__lacks_notes(const struct partition_change *b, broker_id id);
bool best_log__is_foreign(const struct partition_change *b, broker_id id);
// Above 0 if `a` reaches further than `b`.
int best_log__compare(const struct log_tally *t, const struct log_answer *a, const struct log_answer *b);
// Whether `a` should lead rather than `b`.
bool best_log__is_better(const struct log_tally *t, const struct log_answer *a, const struct log_answer *b);
// Whether `a` has every record of `b` that can have been committed, and more.
bool best_log__continues(const struct log_tally *t, const struct log_answer *a, const struct log_answer *b);

// best_log.c
bool best_log__has_whole_replica(const struct partition_change *b);
const struct log_answer *best_log__current_answer(const struct log_tally *t, broker_id id);
const struct log_answer *best_log__readable_answer(const struct log_tally *t, broker_id id);
struct log_tally best_log__tally(const struct partition_change *b, const struct log_survey *survey);
// When an election without a whole replica stops waiting for answers.
mono_us best_log__waits_until(const struct log_tally *t);
// The same for one that checks durability flags.
mono_us best_log__checks_until(const struct log_tally *t);
bool best_log__makes_up_for_loss(const struct log_tally *t);
// Whether an election without a whole replica does.
bool best_log__compares_logs(const struct partition_change *b);
leader_epoch best_log__survey_epoch(const struct partition_change *b);
// Whether a running, eligible replica needs a comparison to lead.
bool best_log__checks_running_candidate(const struct partition_change *b);

#endif
