// SPDX-License-Identifier: Apache-2.0
// What a partition knows of its broker: the world, the settings, what all partitions share, and the calls by
// which it asks the layers above for work.
#ifndef KRAFT_SERVER_BROKER_ENV_H
#define KRAFT_SERVER_BROKER_ENV_H

#include <stdatomic.h>
#include "core/base/logline.h"
#include "core/base/node.h"
#include "core/base/uuid.h"
#include "core/replica_rules/ack_lease.h"
#include "core/replica_rules/isr_removal.h"
#include "core/server/partition/damage_state.h"
#include "core/server/partition/log_tail.h"
#include "core/server/scheduler/copy_order.h"
#include "core/server/scheduler/throttle.h"
#include "storage/file_cache.h"

struct broker; // opaque here: the first argument of the ops
struct budget_share;
struct kp_create_topics_request_creatable_topic;
struct kp_report_history_request;
struct log_dir;
struct partition;
struct request;
struct server_config;
struct vfs;

// What the handlers need of the node's static configuration, as plain values. Filled by the assembly from
// core/config.
struct broker_settings {
    const struct config_values *config; // what the operator set; NULL: nothing but defaults
    node_id id;                         // node.id
    unsigned open_files_max;            // descriptors that the logs can always have; 0 = OPEN_FILES_MAX
    struct file_lender file_lender;     // of further ones; may be zero
    const char *cluster_id;             // 22 characters
    const char *rack;                   // broker.rack; NULL none
    const char *const *log_dirs;        // log.dirs, absolute
    const struct uuid *log_dir_ids;     // directory.id of each
    unsigned log_dirs_count;
    const char *metadata_log_dir;         // metadata.log.dir; NULL none
    bool is_controller;                   // the node has that role too
    bool auto_create_topics;              // auto.create.topics.enable
    int32_t num_partitions;               // num.partitions
    int32_t fetch_max_bytes;              // fetch.max.bytes
    int32_t fetch_sessions_max;           // max.incremental.fetch.session.cache.slots
    int32_t request_partitions_max;       // max.request.partition.size.limit
    int32_t replica_lag_time_ms_max;      // replica.lag.time.max.ms
    struct ack_lease_times ack_lease;     // zeros without quick failover
    int64_t log_retention_check_ms;       // log.retention.check.interval.ms
    int64_t high_watermark_checkpoint_ms; // replica.high.watermark.checkpoint.interval.ms
    int64_t recovery_point_checkpoint_ms; // log.flush.offset.checkpoint.interval.ms
    int64_t log_start_checkpoint_ms;      // log.flush.start.offset.checkpoint.interval.ms
    int64_t flush_scheduler_ms;           // log.flush.scheduler.interval.ms; INT64_MAX never
    int64_t file_delete_delay_ms; // log.segment.delete.delay.ms (broker default of file.delete.delay.ms)
    int64_t dir_stall_ms;         // kraft.log.dir.stall.timeout.ms
    uint64_t journal_bytes;       // kraft.log.journal.bytes; 0 none
    int64_t sync_point_ms;        // kraft.log.sync.point.interval.ms; 0 never
    uint64_t dir_backlog_bytes;   // kraft.log.dir.backlog.bytes or its default; 0 = the smallest default
    bool rack_aware_reads;        // replica.selector.class is the rack-aware selector
    bool unstable_api_versions;   // unstable.api.versions.enable
};

// Actions that the assembly provides. All are asynchronous: `done` is called once, on the loop that asked,
// never inside the call.
struct broker_ops {
    // Asks the active controller to create the topics with broker defaults (auto.create.topics.enable,
    // internal topics included). `names` are copied. done: one enum kafka_error a name. The topics may not
    // yet be in the loop's image.
    void (*auto_create_topics)(struct broker *b, struct request *rq, const struct slice *names,
                               unsigned count,
                               void (*done)(struct request *rq, const int16_t *errors, unsigned count));
    // Asks for a topic (copied) under the broker's own principal. done: an enum kafka_error; the topic may
    // not yet be in the loop's image.
    void (*create_own_topic)(struct broker *b, struct node_loop *loop,
                             const struct kp_create_topics_request_creatable_topic *topic, void *data,
                             void (*done)(void *data, int16_t error));
    // One producer id of our block (KIP-730). done: error is an enum kafka_error,
    // COORDINATOR_LOAD_IN_PROGRESS while no block is there.
    void (*next_producer_id)(struct broker *b, struct node_loop *loop, void *data,
                             void (*done)(void *data, int16_t error, int64_t producer_id));
    // Reports to the controller's history (core/controller/undo/history.h); the broker's id and epoch are
    // filled in. `report` must live until `done`, which gets an enum kafka_error within a few seconds.
    void (*report_history)(struct broker *b, struct node_loop *loop,
                           const struct kp_report_history_request *report, void *data,
                           void (*done)(void *data, int16_t error));
    // A log directory went offline: tells the controller at the next heartbeat. Any thread.
    void (*log_dir_offline)(struct broker *b, const struct uuid *dir);
    // A log directory has become full or has room again: tells the controller now. Any thread.
    void (*log_dir_space_changed)(struct broker *b);
    // A partition has a directory that the controller does not know of: AssignReplicasToDirs (KIP-858). Any
    // thread, with or without the partition's lock.
    void (*assign_replica_dir)(struct broker *b, const struct uuid *topic_id, partition_id partition,
                               const struct uuid *dir);
    // Starts the rounds of a replica's report (partition_report.h). Any thread, under the partition's lock.
    void (*report_log)(struct broker *b, struct partition *p);
    // A leader has unresolved transactions (partition_unresolved.h). Any thread, under the partition's lock.
    void (*resolve_txns)(struct broker *b, struct partition *p);
    // Sends a leader's new ISR proposal to the controller. Any thread, with the partition's lock held.
    void (*propose_isr)(struct broker *b, struct partition *p);
    // Tells the controller that the replica's log is intact. Any thread, with the partition's lock held.
    void (*report_intact)(struct broker *b, struct partition *p);
    // A leader's copy timers have something to be read. Any thread, with the partition's lock held.
    void (*time_copies)(struct broker *b, struct partition *p);
    // What the failure detector says about a follower. Any thread, with the partition's lock held.
    struct follower_standing (*follower_standing)(struct broker *b, broker_id id);
    // Stops the node in order and starts it again in the same process. False: it cannot. Any thread.
    bool (*restart)(struct broker *b);
    // Controller that we know of, -1 none. Any thread.
    node_id (*controller_id)(struct broker *b);
};

// A directory of log.dirs.
struct replica_dir {
    struct log_dir *dir;               // NULL: could not be opened
    struct uuid id;                    // directory.id
    atomic_int partitions;             // logs in it: new ones go where there are fewest
    atomic_bool cordoned;              // listed in cordoned.log.dirs
    atomic_bool is_hung;               // it does not answer the watchdog
    atomic_bool copy_lacks_room;       // a mirror's copy waits, so `replaced` cutoff files must go
    _Atomic int64_t room;              // bytes until it is crowded, as the controller last said; 0 at first
    atomic_int arrivals;               // copies that have begun here since then
    atomic_int fill_percent;           // see copy_room.h; 0 until the controller has told it
    _Atomic mono_us move_waited;       // when a move last found no room; 0 never
    _Atomic mono_us restore_waited;    // the same for the restore of a backup
    _Atomic int64_t releasing;         // bytes of removed replicas that wait for their deletion
    struct flusher *flusher;           // NULL without `dir`
    struct group_sync *group_sync;     // the same
    struct write_behind *write_behind; // the same
    struct node_pool *files_pool;      // creates the files that appends wait for
};

// Any thread. The pointers are constant from the first image on.
struct broker_env {
    // From the broker and its assembly.
    struct broker *broker;
    const struct broker_ops *ops; // NULL: nobody is told anything
    struct node *node;
    struct vfs *vfs;
    struct log_sink *log;       // may be NULL
    struct object_store *store; // NULL without tiered storage
    const struct broker_settings *settings;
    const struct server_config *config;    // may be NULL
    struct budget_share *producers_budget; // NULL: no limit
    struct budget_share *tails_budget;     // the same
    struct disk_stats *disk_stats;         // for each log directory; may be NULL
    unsigned loops_count;
    unsigned recovery_threads; // for each log directory

    // From the replica manager.
    struct replica_dir *dirs;    // as in settings->log_dirs
    struct remote_cache *remote; // NULL without a store
    struct traffic *traffic;
    struct throttle throttles[THROTTLE_KINDS];
    struct copy_order throttle_orders[THROTTLE_KINDS], link_order; // of what it sends as a leader
    struct log_tails tails;
    struct damage_counts damage;
    _Atomic leader_epoch generation; // of the metadata (core/recovery/generation.h)
    atomic_bool has_own_ids;         // the cluster has left the shared ones (core/metadata/producer_range.h)
    atomic_bool bounds_moved; // a leader's log start or high watermark has, since the failure detector looked
    atomic_bool aside_changed;     // cutoff files or strays have changed since their last review began
    _Atomic int64_t aside_dropped; // bytes of them that were evicted or not kept
    void (*want_flush)(struct partition *p); // appends wait for the disk; no lock is held
    struct replica_removed *removed_records; // what trims and lowered retentions need kept
    // A log is about to lose its segments, and the leader's starts at `log_start`. With both of its locks
    // held.
    void (*keep_for_undo)(struct partition *p, log_offset log_start);

    // From upkeep.
    struct scheduler *scheduler; // of background work, on the first data loop
    // Both only queue work, and are called with the partition's lock held.
    void (*verify)(struct partition *p, log_offset from, log_offset bound);
    void (*resync_from_tier)(struct partition *p);
};

struct replica_dir *replica_dir_of(const struct broker_env *env, const struct log_dir *dir); // one of its own

#endif
