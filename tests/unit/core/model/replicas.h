// SPDX-License-Identifier: Apache-2.0
// One partition on several brokers: its replicas, the controller, and the messages between them.
//
// Partitions, their logs and the decisions of followers, leaders and the controller are the production code.
// The model carries their messages and ends and restarts processes. Messages come when replicas_deliver says
// so: late, in any order, some twice, also those of a process that is gone.
#ifndef KRAFT_TEST_CORE_MODEL_REPLICAS_H
#define KRAFT_TEST_CORE_MODEL_REPLICAS_H

#include "core/server/partition/partition_follow.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_priv.h"
#include "storage/dir/log_dir.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/core/model/model.h"

#define REPLICAS_MAX 5
#define REPLICAS_RECORDS_MAX 2000 // of the partition
#define REPLICAS_IMAGES_MAX 4000  // that the controller publishes
#define REPLICAS_FETCHES_MAX 40   // messages of fetches that are on their way; more are lost
#define REPLICAS_FLYING_MAX 60    // messages in all
#define REPLICAS_LAG_MS 30000     // replica.lag.time.max.ms

struct replica {
    broker_id id;                // 1 and up
    struct partition_log *log;   // outlives the process
    struct partition *p;         // NULL: there is no process
    broker_epoch epoch;          // of the process that runs, or ran last
    unsigned heard;              // image that it has
    unsigned fetches;            // sent so far
    bool waits;                  // for the answer to the newest one
    struct follower_position at; // of the newest one
    unsigned proposals;          // made so far
};
enum replica_message_kind { REPLICA_FETCH, REPLICA_FETCHED, REPLICA_PROPOSAL, REPLICA_DECISION };
struct replica_message {
    enum replica_message_kind kind;
    struct replica *replica;          // whom it is for; REPLICA_PROPOSAL: who proposes
    broker_epoch epoch;               // of that process
    unsigned number;                  // of the fetch or the proposal
    bool slow;                        // it takes much longer than others
    struct partition_read_args fetch; // what is asked
    struct partition_read read;       // what is answered
    struct slice bytes;               // batches
    struct kp_alter_partition_request_partition_data proposal;
    struct kp_alter_partition_response_partition_data decision;
};
struct replicas {
    struct lm_run *run;                        // the seed
    struct cluster k;                          // the controller
    struct image *images[REPLICAS_IMAGES_MAX]; // all that it has published
    unsigned images_count;                     // of them
    struct replica all[REPLICAS_MAX];          // id 1 first
    unsigned count;                            // of them
    struct replica_message flying[REPLICAS_FLYING_MAX];
    unsigned flying_count;     // of them
    time_ms now;               // wall clock
    broker_id led_last;        // the newest leader that there was
    bool elr;                  // members that left a small ISR may lead (KIP-966)
    uint64_t slow;             // messages that come before a slow one does, about
    uint64_t bytes;            // that a follower asks for, at most
    uint64_t processes;        // started so far
    struct topic_rules *rules; // of the topic
    struct vfs_faulty *disk;   // of all brokers
    struct file_cache *files;  // "
    struct log_dir *dir;       // "
    struct wake_list woken;    // nobody is told
};

void replicas_start(struct replicas *r, struct lm_run *run, unsigned count, int32_t min_isr);
void replicas_stop(struct replicas *r);
const struct image_partition *
replicas_newest(const struct replicas *r);           // the partition as the controller has it
struct replica *replicas_leader(struct replicas *r); // NULL: none, or it has no process
// Lets a message come, a slow one seldom.
void replicas_deliver(struct replicas *r);
void replicas_deliver_all(struct replicas *r);

void replica_end(struct replicas *r, struct replica *n); // its process is killed
// It registers. Its log may have lost records, but not where no other replica may lead.
void replica_start(struct replicas *r, struct replica *n);
void replica_beat(struct replicas *r, struct replica *n);  // it is unfenced, once it has heard enough
void replica_fence(struct replicas *r, struct replica *n); // whether it lives or not
void replica_hear(struct replicas *r, struct replica *n, unsigned image); // metadata
void replica_fetch(struct replicas *r, struct replica *n);                // from the leader that it knows
void replica_review_isr(struct replicas *r, struct replica *n);           // as leaders do now and then
// Reads the log: the checksum of each record's batch, and its leader epoch (may be NULL). Returns where it
// ends.
log_offset replica_read(const struct replica *n, uint32_t sums[REPLICAS_RECORDS_MAX],
                        leader_epoch epochs[REPLICAS_RECORDS_MAX]);
log_offset replica_sums(const struct replica *n, uint32_t sums[REPLICAS_RECORDS_MAX]);
static inline bool replica_leads(const struct replica *n)
{
    return n->p && n->p->state.role == REPLICA_LEADER;
}

#endif
