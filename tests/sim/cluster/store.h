// SPDX-License-Identifier: Apache-2.0
// The object store of a tiered plan: a directory store on a host of its own, and each node's faulty way to
// it.
#ifndef KRAFT_SIM_STORE_H
#define KRAFT_SIM_STORE_H

#include "storage/tier/manifest.h"
#include "tests/sim/cluster/cluster.h"

#define SIM_STORE_ROOT "/store"
#define SIM_DELETE_DELAY_MS_MAX 60000 // that an operator sets; unused objects wait that long
#define SIM_STORE_LATE_MS_MAX                                                                                \
    1500 // below log.segment.delete.delay.ms, which a deleted tier waits for late puts

struct sim_store *sim_store_new(struct sim *s);
void sim_store_free(struct sim_store *store); // NULL is allowed

// For a starting node, from inside it. NULL unless the plan is tiered.
struct object_store *sim_store_open(struct sim_node *n);
bool sim_store_has_fault(const struct sim_store *store); // for any node
// Begins or ends a store fault of the plan.
void sim_store_fault(struct sim_store *store, const struct plan_event *e, const struct sim_node *n, bool on);
void sim_store_heal(struct sim_store *store); // NULL is allowed

// A segment that the store has lost.
struct sim_lost_object {
    struct sim_lost_object *next;
    struct remote_entry entry;
    partition_id partition;
    char key[REMOTE_KEY_BYTES];
    size_t len;
    uint8_t bytes[];
};
// Removes the segment with this chance in percent, and keeps a copy.
void sim_store_lose(struct sim_store *store, const struct remote_entry *segment, partition_id partition,
                    uint32_t percent);
const struct sim_lost_object *sim_store_lost(const struct sim_store *store); // also those that are back
bool sim_store_has(struct sim_store *store, const char *key);

// For checkers, which see no faults. Use the store from outside the nodes only.
struct object_store *sim_store_direct(struct sim_store *store);
// A lost object counts as present, so that only its own checker has to know when it was lost.
struct slice sim_store_peek(struct sim_store *store, const char *key); // SLICE_NULL: no such object
// Whether a node began to put the object when a controller had already deleted its topic.
bool sim_store_was_put_for_nobody(const struct sim_store *store, const char *key);

#endif
