// SPDX-License-Identifier: Apache-2.0
// Keeps leadership with the replicas that can do the job.
//
// Heartbeats name a broker's full directories and the brokers whose connections do not reach it. From them
// and from demotions each replica gets a handicap. Every election takes a replica with the least, a preferred
// election never raises it, and a leader is replaced by a responsive member of the ISR that has less.
// Replicas that are equally bad therefore never exchange a partition, and a handicap does not depend on who
// leads.
#ifndef KRAFT_CONTROLLER_LEADER_FITNESS_H
#define KRAFT_CONTROLLER_LEADER_FITNESS_H

#include "core/controller/controller.h"
#include "core/metadata/demotion.h"

struct partition_change;

// From the least to the greatest.
enum handicap {
    HANDICAP_NONE,
    HANDICAP_FIRST_STEP, // of a demotion
    HANDICAP_PROBATION,
    HANDICAP_MAINTENANCE,
    HANDICAP_SLOW,
    HANDICAP_CANNOT_DIAL,   // it reaches no other replica: it can commit, but not coordinate transactions
    HANDICAP_CANNOT_COMMIT, // its disk is full or hangs, or too few of the other replicas reach it
};

// Takes the full directories from the tags of a heartbeat.
void leader_fitness_note_heartbeat(struct controller_session *session, const struct kp_unknown_tags *tags);
// Of a registered broker, as the leader of the partition.
enum handicap leader_fitness_handicap(const struct partition_change *change, broker_id id);
// Whether any broker reports something that can be a handicap.
bool leader_fitness_is_in_question(struct controller *c);
// Finds the leaders that have a fitter successor; call it before each round of reviews. Returns how many
// partitions it visited: those of the brokers at fault, and none if nothing has changed since the last call.
int64_t leader_fitness_survey(struct controller *c);
// Whether `b` should hand over partitions now. For a link, a successor must have been there at every call for
// `patience_ms`, which outlasts the reports of a peer that was only paused.
bool leader_fitness_review(struct controller *c, const struct image_broker *b, uint32_t patience_ms);
// Moves the leaders of broker `id` that have a fitter successor, as many as one batch holds.
void leader_fitness_hand_over(struct controller *c, broker_id id, struct record_list *records);

#endif
