// SPDX-License-Identifier: Apache-2.0
// Runs the real deciders of core/replica_rules on one replica of a state, in the order in which the server
// does.
#ifndef KRAFT_TEST_SEARCH_REAL_REPLICA_H
#define KRAFT_TEST_SEARCH_REAL_REPLICA_H

#include "tests/unit/core/search/state.h"

// The broker applies the newest image, in which it leads.
void leader_apply_metadata(struct state *s, broker_id id);
// Also below min.insync.replicas, as for a producer with acks=1.
void leader_append(struct state *s, broker_id id);
void leader_sync(struct state *s, broker_id id);
void leader_propose_shrink(struct state *s, broker_id id, broker_set isr);
// The controller has answered the proposal with `error`.
void leader_take_verdict(struct state *s, broker_id id, int16_t error);
// Whether the leader tells readers where the log ends.
bool leader_tells_end(const struct state *s, broker_id id);

// Answers the producers with acks=1 that may be answered now. The leader has a lease whenever it may have
// one.
void leader_acknowledge(struct state *s, broker_id id);
// False if the metadata names none, or if that one may not take over yet.
bool leader_propose_named_successor(struct state *s, broker_id id);

enum stop_clock { STOP_IN_TIME, STOP_OVERDUE };

// Makes the proposal that a stopping leader is due to make. True: it needs none, and the broker may shut
// down.
bool leader_prepare_stop(struct state *s, broker_id id, enum stop_clock clock);

enum fetch_result {
    FETCH_COUNTED,   // the leader has noted the follower's position, and may have proposed it for the ISR
    FETCH_TRUNCATED, // the logs diverge, and the follower has cut its own
};

enum fetch_result follower_fetch(struct state *s, broker_id id, broker_id leader);
// The response to a counted fetch brings the leader's high watermark, and its records below `end`.
void follower_take_response(struct state *s, broker_id id, broker_id leader, int end);

// The steps of a pipeline. Each puts a message on its way, or takes the oldest one.
void follower_begin_pipeline(struct state *s, broker_id id, broker_id leader);
void follower_send_fetch(struct state *s, broker_id id, broker_id leader);
void leader_take_fetch(struct state *s, broker_id leader);
void leader_send_response(struct state *s, broker_id leader, int records_max);

enum response_fate {
    RESPONSE_IS_USED,   // if it applies
    RESPONSE_IS_DROPPED // without a new start, which the server would ask for; the next answer must show it
};

void follower_read_response(struct state *s, broker_id id, broker_id leader, enum response_fate fate);

#endif
