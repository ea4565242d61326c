// SPDX-License-Identifier: Apache-2.0
// How many voters the quorum has, and how many its operator means it to have.
//
// Apart from the operator, only the autopilot removes voters, and it first stores their number with its note
// about the voter (autopilot_state.h). The note stays until the quorum has that number again, or until the
// operator removes that voter too. Without a note, the quorum is as intended.
#ifndef KRAFT_SERVER_QUORUM_SIZE_H
#define KRAFT_SERVER_QUORUM_SIZE_H

#include "raft/quorum.h"

// An addition that was cut off leaves a member without a vote.
bool quorum_has_voter(const struct quorum_description *q, node_id id);
int32_t quorum_voters_count(const struct quorum_description *q);
int32_t quorum_intended_count(const struct quorum_description *q, const struct image *img);
// Whether the autopilot has removed this voter, and the quorum has been smaller ever since.
bool quorum_misses_voter(const struct quorum_description *q, const struct image *img, node_id id);

#endif
