// SPDX-License-Identifier: Apache-2.0
// The broker half of a node: what its request handlers reach (loops, image, partitions, settings, and the
// actions of the assembly).
//
// Made by the assembly (server.c), filled before the listeners open. Threads: the fields are constant once
// the listeners are open, except where a comment says otherwise. Images are immutable values; each data loop
// pins one, which changes between turns only.
#ifndef KRAFT_SERVER_BROKER_H
#define KRAFT_SERVER_BROKER_H

#include <stdatomic.h>
#include "core/base/budget.h"
#include "core/base/mutex.h"
#include "core/base/node.h"
#include "core/base/types.h"
#include "core/base/uuid.h"
#include "core/config/thread_plan.h"
#include "core/health/critical_count.h"
#include "core/server/partition/broker_env.h"
#include "core/server/partition/outage.h"
#include "core/server/replica_manager/partition_cache.h"
#include "core/server/request/request.h"

struct image;           // core/metadata/image.h: the cluster image
struct image_delta;     // core/metadata/delta.h: what changed between two images
struct replica_manager; // core/server/replica_manager/replica_manager.h: this broker's partitions
struct fetch_sessions;  // core/server/broker/fetch_session.h: incremental fetch sessions (KIP-227)
struct data_plane;      // core/server/broker/data_plane.h: appends and parked requests of one loop
struct forwarder;
struct scram_login;
struct stall_guard;

// A data loop of the broker: request machinery plus what the data path keeps for it.
struct broker_loop {
    struct request_loop requests; // connections, pools, replies
    struct broker *broker;        // whose
    unsigned index;               // position in broker->loops
    const struct image
        *image; // image of this turn; one reference. Changes between turns only; never NULL once serving
    struct data_plane *data;           // appends to flush and requests that wait, of this loop
    struct partition_cache partitions; // refreshed together with the image
    struct txn_loop *txn;              // verifications and markers under way
    struct share_client *share_client; // calls to share coordinators under way
    struct letter_queue *dead_letters; // writes of dead letters under way
    struct end_offsets *end_offsets;   // lookups of log ends under way
    struct node_task image_task;       // brings a newer image
    atomic_bool image_task_posted;     // it is under way
};

#define INTERNAL_TOPICS 3

// Failures to create the internal topics, in the order of their table (internal_topics.c).
struct creation_failures {
    struct mutex lock;
    struct outage outages[INTERNAL_TOPICS];
    int16_t errors[INTERNAL_TOPICS]; // the last ones
};

struct broker {
    uint32_t magic;                           // BROKER_MAGIC
    struct node *node;                        // the world
    struct vfs *vfs;                          // the disk
    struct log_sink *log;                     // log lines; may be NULL
    struct broker_settings settings;          // static configuration
    const struct server_config *config;       // the whole static configuration
    struct forwarder *forwarder;              // sends admin requests to the active controller
    struct budget_share *budget[BUDGET_USES]; // of memory; NULL: no limit
    struct suspects *suspects;                // brokers that may just have died; may be NULL
    struct failure_detector *detector;        // which brokers are silent; NULL when turned off
    // For connections to the inter-broker listener; NULL: plaintext.
    const struct dial_security *peer_security;
    const struct dial_security *mirror_security; // for each of config->mirror_credentials
    struct start_check *start_check;             // may be NULL
    struct tls_provider *tls;                    // the node's certificates; may be NULL
    struct mirror_service *mirrors;              // copies the topics of other clusters
    void *ops_data;                              // the assembly's own
    struct thread_plan threads;                  // sizes of loops, fetchers and pools
    struct node_pool *pool_short;                // syncs and checkpoints
    struct node_pool *pool_read;                 // cold reads and searches by time
    struct node_pool *pool_unpack;               // validation of large compressed batches
    struct node_pool *pool_failover;             // log loads, truncation and the ISR review
    struct node_pool *pool_load;                 // coordinator loads
    struct node_pool *pool_long;                 // recovery, deletion
    struct broker_loop *loops;                   // one per data loop
    unsigned loops_count;                        // number of them
    struct broker_env env; // what the partitions see of it; the assembly sets `ops` and `disk_stats`
    struct replica_manager *replicas;  // this broker's partitions
    struct upkeep *upkeep;             // their background work (upkeep.h)
    struct fetch_sessions *sessions;   // incremental fetch sessions
    struct share_leader *share_leader; // share sessions and share partitions
    atomic_bool loopback_checked;      // a remote client has asked for metadata; see loopback_warning.h
    struct coordinator *groups;        // the group coordinator
    struct coordinator *transactions;  // the transaction coordinator
    struct coordinator *share_states;  // the share coordinator
    struct log_limit internal_topic_warnings; // of failures to create one
    struct mutex image_lock;                  // guards `image`
    const struct image *image;                // newest published image; one reference
    _Atomic broker_epoch epoch;    // of our registration; -1 before. Written by the lifecycle, read anywhere
    atomic_bool heartbeats_denied; // the last one lacked the right; the same
    struct log_dir *_Atomic blocking_dir; // the next image waits for it; NULL none
    const struct scram_login *own_logins; // one for each enum node_listener_kind; may be NULL
    struct critical_count critical;
    _Atomic(const struct scram_login *) failing_login; // an own one that matches no credential; NULL: none
    struct creation_failures creation_failures;

    struct object_store *store;            // of tiered storage; NULL: none is configured
    struct store_identity *store_identity; // guards `store`
    struct tier *tier;                     // its write side (core/server/tier); NULL without a store
    struct node_pool *pool_stats;          // of DescribeBrokerStats
    atomic_int stats_collections;          // such requests in progress
    _Atomic(struct time_series_source *) time_series; // for them; NULL without an HTTP listener
    _Atomic(struct latency_meter *) latency_meter;    // for them; NULL until it runs
    mono_us started;
};
#define BROKER_MAGIC 0x42524f4bu

// Makes loops, replica manager and sessions from node, vfs, settings, ops and pools, which the caller has
// filled in. Opens nothing yet; `loops` are the data loops. Before the listeners open.
int broker_init(struct broker *b, struct node_loop *const *loops, unsigned loops_count, struct errmsg *msg);
// After all loops have stopped taking requests: checkpoints, clean-stop marks, closes the logs.
void broker_fini(struct broker *b);

// A newer image: starts, changes and deletes partitions (on the caller's thread and the pools), then lets
// every data loop see it. Called by the image applier, from one thread at a time, in order. `delta` is from
// the image published before. Takes one reference of `image` of its own. Publishes nothing if `guard`, which
// may be NULL, abandons the calling thread.
void broker_publish(struct broker *b, const struct image *image, struct image_delta *delta,
                    struct stall_guard *guard);

// The newest image with a reference for the caller. Any thread. NULL before the first one.
const struct image *broker_image(struct broker *b);

static inline struct broker *request_broker(const struct request *rq)
{
    return rq->loop->data->broker;
}

// This broker's replica, borrowed until the current callback returns; NULL if it has none. Takes no lock.
static inline struct partition *request_partition(const struct request *rq, struct uuid topic_id,
                                                  partition_id index)
{
    return partition_cache_find(&rq->loop->data->partitions, request_broker(rq)->replicas, topic_id, index);
}

#endif
