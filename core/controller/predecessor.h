// SPDX-License-Identifier: Apache-2.0
// What the partitions keep of a broker's earlier process when a new one registers.
//
// A replica stays eligible if it is known to have all that it acknowledged: the broker knows its previous
// epoch, or the log has a valid durability flag (storage/dir/log_synced.h). The epoch is proof because a
// broker finds it only in the mark of a clean stop, which follows a sync, or in memory that a reboot clears
// together with the unsynced writes.
#ifndef KRAFT_CONTROLLER_PREDECESSOR_H
#define KRAFT_CONTROLLER_PREDECESSOR_H

#include "core/controller/controller.h"

struct kp_broker_registration_request;

// `old` is the earlier registration; NULL none. A full `records` may leave partitions for the next call.
void predecessor_retire(struct controller *c, const struct kp_broker_registration_request *in,
                        const struct image_broker *old, struct record_list *records);
// Whether the new process has one of its log directories.
bool predecessor_shares_dirs(const struct kp_broker_registration_request *in, const struct image_broker *old);
// Whether a new process on the same directories is known to have all that it had.
bool predecessor_left_all_records(const struct image *img, const struct kp_broker_registration_request *in,
                                  const struct image_broker *old);
// Whether the registered process is still starting, and so has acknowledged nothing.
bool broker_was_never_unfenced(const struct image_broker *b);

#endif
