// SPDX-License-Identifier: Apache-2.0
// The brokers and voters of a cluster, and which of them share a machine as far as their registrations show.
#ifndef KRAFT_HEALTH_MACHINES_H
#define KRAFT_HEALTH_MACHINES_H

#include "core/base/broker_list.h"
#include "core/metadata/image.h"

// One process: a broker, a voter, or both.
struct placed_node {
    node_id id;
    const struct image_broker *broker; // NULL: it is only a controller
    bool is_voter;
    int32_t machine; // the index of the first node on its machine
};

struct machines {
    struct placed_node *nodes; // the brokers by id, and then the separate voters
    int32_t nodes_count, brokers_count;
    int32_t count; // of machines
};

// The result is in the arena, and points into the image.
struct machines machines_of(const struct image *image, struct broker_list voters, struct arena *arena);
// The index of a broker among the nodes; -1 if it is not registered.
int32_t machines_find_broker(const struct machines *m, broker_id id);

#endif
