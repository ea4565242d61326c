// SPDX-License-Identifier: Apache-2.0
// How many voters the quorum has, and how many its operator means it to have.
//
// Before the autopilot or `kraft-admin quorum replace` removes a voter, the number of voters is stored in a
// note about that voter (autopilot_state.h). The note stays until the quorum has that number again, or until
// the operator removes that voter too. Without a note, the quorum is as intended.
#ifndef KRAFT_SERVER_QUORUM_SIZE_H
#define KRAFT_SERVER_QUORUM_SIZE_H

#include "raft/quorum.h"

// An addition that was cut off leaves a member without a vote.
bool quorum_has_voter(const struct quorum_description *q, node_id id);
int32_t quorum_voters_count(const struct quorum_description *q);
int32_t quorum_intended_count(const struct quorum_description *q, const struct image *img);
// Whether this voter was removed to be replaced, and the quorum has been smaller ever since.
bool quorum_misses_voter(const struct quorum_description *q, const struct image *img, node_id id);

#endif
