// SPDX-License-Identifier: Apache-2.0
// Lists where this broker has records that an undo would need.
#ifndef KRAFT_SERVER_REPLICA_MANAGER_UNDO_KEPT_COPIES_H
#define KRAFT_SERVER_REPLICA_MANAGER_UNDO_KEPT_COPIES_H

#include "core/metadata/image.h"

struct arena;
struct kp_manage_set_aside_response;
struct replica_manager;

// Fills in `copies` and `kept_up_to`, in the arena. Blocks.
void kept_copies_list(struct replica_manager *m, const struct image *image, struct arena *arena,
                      struct kp_manage_set_aside_response *out);

#endif
