// SPDX-License-Identifier: Apache-2.0
// A broker's life as the cluster sees it: register, catch up, unfence, heartbeat, controlled shutdown
// (KIP-631).
//
//   STARTING --registered--> CATCHING_UP --own registration replayed, heartbeat says unfenced--> RUNNING
//      ^                          |                                                                |
//      +--- not registered any more (unregistered, or another epoch) ------------------------------+
//   any --broker_lifecycle_shut_down--> STOPPING --controller lets go, or the time is over--> STOPPED
//
// A running broker gets there through HANDING_OVER, in which its leaders see to it that their successors have
// all acknowledged records (core/replica_rules/hand_over.h). It returns there if it is given a partition
// meanwhile.
//
// Belongs to the broker loop, so that a busy data path never looks dead. Failures of the line are the
// channel's business; a registration that never succeeds ends the node
// (initial.broker.registration.timeout.ms).
#ifndef KRAFT_SERVER_BROKER_LIFECYCLE_H
#define KRAFT_SERVER_BROKER_LIFECYCLE_H

#include <stdatomic.h>

#include "core/base/node.h"
#include "core/base/uuid.h"
#include "core/config/endpoint.h"
#include "core/replica_rules/hand_over.h"

struct broker_lifecycle;
struct controller_channel;
struct log_sink;

struct arena;
struct config_values;
struct kp_unknown_tags;

struct broker_lifecycle_opts {
    struct node *node;                          // the world
    struct node_loop *loop;                     // broker loop
    struct log_sink *log;                       // may be NULL
    struct controller_channel *channel;         // heartbeat line; outlives this
    const struct config_values *file;           // of this node; may be NULL
    uint64_t boot_id;                           // of the machine; 0: not known
    int32_t num_partitions, replication_factor; // its defaults for topics; 0: not set
    node_id id;                                 // node.id
    struct uuid incarnation;                    // new at every start of the process
    bool controlled_shutdown;                   // controlled.shutdown.enable
    const char *cluster_id;                     // text form
    const char *rack;                           // NULL none
    const struct config_endpoint *listeners;    // advertised; constant
    uint32_t listeners_count;                   // of them
    const struct uuid *log_dirs;                // ids of the online directories; constant
    uint32_t log_dirs_count;                    // of them
    broker_epoch previous_epoch;                // of the last clean stop; -1 none
    const broker_epoch *dir_epochs;             // in the clean mark of each directory; -1 none
    bool reclaims;                              // the first registration has KP_TAG_RECLAIM
    // Adds KP_TAG_SYNCED_LOGS to the first registration; may be NULL.
    void (*tag_synced_logs)(void *data, struct kp_unknown_tags *tags, struct arena *arena);
    uint32_t heartbeat_ms;            // broker.heartbeat.interval.ms
    uint32_t registration_timeout_ms; // initial.broker.registration.timeout.ms
    atomic_bool *denied;              // set while the controller denies the heartbeats; may be NULL
    void (*registered)(void *data, broker_epoch epoch); // a registration was accepted
    bool (*may_unfence)(void *data);                    // asked until the broker is unfenced
    void (*stopped)(void *data);                        // controlled shutdown is over
    // Starts a review of a stopping broker's leaders, which ends with broker_lifecycle_leaders_reviewed.
    void (*review_leaders)(void *data, int64_t waited_ms);
    // A heartbeat has succeeded. One controller has accepted them all since that time.
    void (*served)(void *data, mono_us since);
    // Another process keeps the id, `for_good` even after it has stopped. May end the node.
    void (*id_taken)(void *data, const char *reason, bool for_good);
    // Fills in the brokers that this one misses, at most `max`, and returns their number.
    uint32_t (*list_missed)(void *data, broker_id *ids, uint32_t max);
    uint32_t (*list_full_dirs)(void *data, struct uuid *ids, uint32_t max); // likewise
    // Adds KP_TAG_PACE to a heartbeat, and is given the tags of each accepted one's response.
    void (*tag_latency)(void *data, struct kp_unknown_tags *tags, struct arena *arena);
    void (*answered)(void *data, const struct kp_unknown_tags *tags);
    void *data; // first argument
};

struct broker_lifecycle *broker_lifecycle_start(const struct broker_lifecycle_opts *opts);
// The broker has replayed and published the metadata log up to and including this offset.
void broker_lifecycle_replayed(struct broker_lifecycle *lc, log_offset offset);
// Sends the next heartbeat now: a stopping broker waits for it, or the connection to the controller broke.
void broker_lifecycle_hurry(struct broker_lifecycle *lc);
// Asks the controller to fence this broker, or withdraws that request.
void broker_lifecycle_want_fence(struct broker_lifecycle *lc, bool wanted);
void broker_lifecycle_dir_offline(struct broker_lifecycle *lc,
                                  struct uuid dir); // told with every heartbeat from now on
struct uuid broker_lifecycle_incarnation(const struct broker_lifecycle *lc);
broker_epoch broker_lifecycle_epoch(const struct broker_lifecycle *lc); // -1 before the first registration
// Whether the controller may have accepted a registration whose answer has not come.
bool broker_lifecycle_in_doubt(const struct broker_lifecycle *lc);
// Hands over leaderships and leaves; `stopped` comes once, also when nobody answers for a while.
void broker_lifecycle_shut_down(struct broker_lifecycle *lc);
void broker_lifecycle_leaders_reviewed(struct broker_lifecycle *lc, enum stop_progress progress);
void broker_lifecycle_free(struct broker_lifecycle *lc); // after `stopped`, or with a failed node
// The directories that heartbeats report as cordoned from now on (KIP-1066). Takes over `dirs` (mem_alloc).
void broker_lifecycle_cordon(struct broker_lifecycle *lc, struct uuid *dirs, uint32_t count);

#endif
