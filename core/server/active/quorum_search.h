// SPDX-License-Identifier: Apache-2.0
// Exchanges standings (other_quorums.h) with whatever listens at any address of a known controller.
//
// The active controller does that for as long as it leads, and every controller until it has a log. All calls
// are made on the controller loop.
#ifndef KRAFT_SERVER_QUORUM_SEARCH_H
#define KRAFT_SERVER_QUORUM_SEARCH_H

#include "core/server/active/controller_node.h"
#include "core/server/controller_client/voter_directory.h"

// Asks at the directory's configured places and at its voters, so it must outlive the search.
struct quorum_search *quorum_search_start(struct controller_node *cn, struct voter_directory *directory);
void quorum_search_note_leader(struct quorum_search *s); // a new leader asks at once
void quorum_search_free(struct quorum_search *s);        // NULL is allowed

#endif
