// SPDX-License-Identifier: Apache-2.0
// Asks a Kraft controller for its term, with a FetchSnapshot that every release refuses and answers with it.
#ifndef KRAFT_SERVER_TERM_PROBE_H
#define KRAFT_SERVER_TERM_PROBE_H

#include "core/server/link/peer_line.h"

void term_probe_send(struct peer_line *line, peer_response_fn *cb);
leader_epoch term_probe_read(const void *message); // -1: the response does not say

#endif
