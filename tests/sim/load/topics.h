// SPDX-License-Identifier: Apache-2.0
// What a simulated client knows of the cluster: topics, leaders, brokers, as Metadata answers tell.
//
// Asked for at the start, every few seconds, and soon after an error that says that it is outdated. Of one
// topic id an older leader epoch never replaces a newer one, as in real clients.
#ifndef KRAFT_SIM_TOPICS_H
#define KRAFT_SIM_TOPICS_H

#include "core/base/node.h"
#include "core/base/uuid.h"

#define TOPICS_MAX 64            // of a client's view
#define TOPICS_PARTITIONS_MAX 64 // of a topic; more are not used
#define TOPICS_BROKERS_MAX 24

struct client;

struct topics_partition {
    int32_t leader;     // node.id; -1: none
    leader_epoch epoch; // of it; -1: not known
};
struct topics_topic {
    char name[32];                                    // name
    struct uuid id;                                   // id
    bool reserved;                                    // see sim_topic_is_reserved
    int32_t count;                                    // partitions
    struct topics_partition p[TOPICS_PARTITIONS_MAX]; // each
};
struct topics {
    struct client *client;               // whose
    struct topics_topic *list, *spare;   // as answered last; TOPICS_MAX each
    unsigned count;                      // in `list`
    int32_t brokers[TOPICS_BROKERS_MAX]; // node ids that are up
    unsigned brokers_count;              // of them; 0: the bootstrap brokers
    uint64_t answers;                    // how many came
    uint64_t answered_ms;                // when the last one came
    bool asking;                         // a request is under way
    bool soon;                           // the timer is for a request that an error asked for
    struct node_timer timer;             // next request
};

void topics_init(struct topics *t, struct client *c);
void topics_fini(struct topics *t);
void topics_refresh_soon(struct topics *t);
// The leader that a refusal has named (KIP-951).
void topics_take_hint(struct topics *t, struct uuid id, int32_t partition, struct topics_partition hint);
const struct topics_topic *topics_of_id(const struct topics *t, struct uuid id);   // NULL: not known
const struct topics_topic *topics_named(const struct topics *t, const char *name); // NULL: not known
// A random broker that may be up: as index of the cluster's nodes.
unsigned topics_any_broker(const struct topics *t);
// Index of the leader's node; -1: none is known.
int topics_leader(const struct topics *t, struct uuid id, int32_t partition, leader_epoch *epoch);

#endif
