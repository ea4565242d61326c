// SPDX-License-Identifier: Apache-2.0
// Keeps leadership with the replicas that can do the job.
//
// Heartbeats name a broker's full directories and the brokers whose connections do not reach it. From them
// and from demotions each replica gets an election penalty. Every election takes a replica with the least, a
// preferred election never raises it, and a leader is replaced by a responsive member of the ISR that has
// less. Replicas that are equally bad therefore never exchange a partition, and a penalty does not depend on
// who leads.
#ifndef KRAFT_CONTROLLER_ELECTION_PENALTY_H
#define KRAFT_CONTROLLER_ELECTION_PENALTY_H

#include "core/controller/controller.h"
#include "core/metadata/demotion.h"

#define PENALTY_SURVEY_VISITS 5000 // partitions, after which a call of the survey takes no further broker

struct partition_change;

// From the least to the greatest.
enum election_penalty {
    PENALTY_NONE,
    PENALTY_FIRST_STEP, // of a demotion
    PENALTY_PROBATION,
    PENALTY_MAINTENANCE,
    PENALTY_SLOW,
    PENALTY_CANNOT_DIAL,   // it reaches no other replica: it can commit, but not coordinate transactions
    PENALTY_CANNOT_COMMIT, // its disk is full or hangs, or too few of the other replicas reach it
};

// Takes the full directories from the tags of a heartbeat.
void election_penalty_note_heartbeat(struct controller_session *session, const struct kp_unknown_tags *tags);
// Of a registered broker, as the leader of the partition.
enum election_penalty election_penalty_of(const struct partition_change *change, broker_id id);
// Whether any broker reports something that can give it a penalty.
bool election_penalty_is_in_question(struct controller *c);
// Finds the leaders that have a successor with a lower penalty; complete it before each round of reviews.
// `*from` is the broker id at which it goes on: 0 to begin, and 0 again once it is complete. Returns how many
// partitions it visited: those of the brokers at fault, and none if nothing has changed since the last
// survey.
int64_t election_penalty_survey(struct controller *c, int64_t *from);
// Whether `b` should hand over partitions now. For a link, a successor must have been there at every call for
// `patience_ms`, which outlasts the reports of a peer that was only paused.
bool election_penalty_review(struct controller *c, const struct image_broker *b, uint32_t patience_ms);
// Moves the leaders of broker `id` that have a successor with a lower penalty, as many as one batch holds.
void election_penalty_hand_over(struct controller *c, broker_id id, struct record_list *records);

#endif
