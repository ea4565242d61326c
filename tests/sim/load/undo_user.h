// SPDX-License-Identifier: Apache-2.0
// What the checkers of undos share.
#ifndef KRAFT_TESTS_SIM_LOAD_UNDO_USER_H
#define KRAFT_TESTS_SIM_LOAD_UNDO_USER_H

#include "tests/sim/sim.h"

bool sim_undo_lacks_room(const struct sim_node *n); // so that it keeps nothing
bool sim_undo_is_synced(const struct sim *s, const struct image *image,
                        const char *topic); // so that a power cut excuses nothing
// An event has gone before its undo. That fails unless a clock excuses it.
void sim_undo_ended_early(struct sim *s, const char *checker, log_offset event);

#endif
