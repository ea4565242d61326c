// SPDX-License-Identifier: Apache-2.0
// Runs a broker's moves between log directories (log_move.h) on one thread, within the throttle.
#ifndef KRAFT_SERVER_LOG_MOVER_H
#define KRAFT_SERVER_LOG_MOVER_H

#include "core/server/partition/partition.h"

struct log_mover;

struct log_mover *log_mover_create(struct replica_manager *m);
// At startup: directory `dir` holds the future log of a move that a stop or crash interrupted.
void log_mover_note_interrupted(struct log_mover *mover, unsigned dir, const char *name, struct uuid topic_id,
                                partition_id index);
void log_mover_resume(struct log_mover *mover);  // after the first image; starts those moves again. Blocks
void log_mover_destroy(struct log_mover *mover); // after the loops and pools have ended

// The rest on any thread. `dir` is the index of an online directory.
// Starts, redirects or (with the replica's own directory) cancels a move. Returns an enum kafka_error.
int16_t log_mover_move(struct log_mover *mover, struct partition *p, unsigned dir);
// Remembers, until the broker stops, where to create a replica that is not here yet.
void log_mover_prefer(struct log_mover *mover, struct slice topic, partition_id index, unsigned dir);
int log_mover_take_preferred(struct log_mover *mover, struct slice topic, partition_id index); // -1 none

#endif
