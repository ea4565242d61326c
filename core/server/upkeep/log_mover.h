// SPDX-License-Identifier: Apache-2.0
// Runs a broker's moves between log directories (log_move.h) on one thread, within the throttle.
#ifndef KRAFT_SERVER_LOG_MOVER_H
#define KRAFT_SERVER_LOG_MOVER_H

#include "core/server/partition/partition.h"

struct log_mover;
struct replica_manager;

struct log_mover *log_mover_create(struct replica_manager *m);
void log_mover_destroy(struct log_mover *mover); // after the loops and pools have ended

// Any thread. `dir` is the index of an online directory.
// Starts, redirects or (with the replica's own directory) cancels a move. Returns an enum kafka_error.
int16_t log_mover_move(struct partition *p, unsigned dir);

#endif
