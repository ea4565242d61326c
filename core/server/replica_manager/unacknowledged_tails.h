// SPDX-License-Identifier: Apache-2.0
// Carries over an orderly restart what a former leader knows about the end of its log (partition_state.h).
//
// The file is an offset checkpoint whose topics are NEXT-EPOCH:TOPIC-ID. Each entry stays true for ever, and
// without one the tail is only saved in a cutoff file. So the file is never synced, and errors are ignored.
#ifndef KRAFT_SERVER_UNACKNOWLEDGED_TAILS_H
#define KRAFT_SERVER_UNACKNOWLEDGED_TAILS_H

#include "storage/format/checkpoint.h"

struct partition;
struct replica_manager;

#define UNACKNOWLEDGED_TAILS_NAME ".kraft-unacknowledged"

// Reads the files of the online log directories, and removes them. Blocks.
struct unacknowledged_tails *unacknowledged_tails_take(struct replica_manager *m);
void unacknowledged_tails_free(struct unacknowledged_tails *t); // NULL allowed
// Gives a new replica its entry, if there is one. With the partition's lock held.
void unacknowledged_tails_restore_locked(const struct unacknowledged_tails *t, struct partition *p);

// At a stop, each replica is added under its lock, and then all are stored.
void unacknowledged_tails_add_locked(struct checkpoint_writer *w, const struct partition *p);
void unacknowledged_tails_store(struct replica_manager *m, struct checkpoint_writer *w); // ends the writer

#endif
