// SPDX-License-Identifier: Apache-2.0
// How the layers above (fetchers, coordinators) learn that a local partition changed its role.
#ifndef KRAFT_SERVER_REPLICA_OBSERVER_H
#define KRAFT_SERVER_REPLICA_OBSERVER_H

#include "core/metadata/delta.h"
#include "core/server/partition/partition.h"

struct replica_manager;

// A partition entered a new leader epoch or left this broker. Everything is borrowed for the call.
struct role_change {
    struct partition *partition; // already in its new role; partition_ref keeps it
    struct slice topic;          // topic name
    enum replica_role role;      // REPLICA_NONE: deleted or moved away. LEADER may follow LEADER
    broker_id leader;            // -1 none
    leader_epoch epoch;          // the new leader epoch; the last one for REPLICA_NONE
};

// The callbacks run in order on the thread that applies images, with no lock held, before the data loops see
// the image. That thread is not a loop: post to your own. Either callback may be NULL.
struct replica_observer {
    void (*role_changed)(struct replica_observer *o, const struct role_change *change);
    // Once per image, after its role changes.
    void (*applied)(struct replica_observer *o, const struct image *image, const struct image_delta *delta);
    struct replica_observer *next; // owned by the manager
};

// Call it after broker_init and before the first image. `o` must live until the node has shut down.
void replica_manager_observe(struct replica_manager *m, struct replica_observer *o);

#endif
