// SPDX-License-Identifier: Apache-2.0
// A broker's last load report, as the active controller keeps it: an immutable, counted value in memory.
#ifndef KRAFT_CONTROLLER_BROKER_LOAD_H
#define KRAFT_CONTROLLER_BROKER_LOAD_H

#include "core/controller/controller.h"
#include "core/protocol/gen/report_load_request.h"

typedef struct kp_report_load_request_dir dir_load;
typedef struct kp_report_load_request_replica replica_load;

struct broker_load {
    atomic_uint refs;
    broker_epoch epoch;     // of the registration that sent it
    mono_us received;       // when
    log_offset offset;      // of the broker's image; -1: the broker has been given work since
    int64_t capacity;       // of the disks that take replicas
    int64_t traffic;        // bytes per second, in and out
    bool crowded;           // no move may add to any of its directories
    dir_load *dirs;         // every index in them and in the replicas is valid
    replica_load *replicas; // sorted by topic id and partition
    int32_t dirs_count, replicas_count;
    // See moves/move_room.h. Only the controller's loop uses these.
    int32_t fill_percent;
    int64_t *rooms;            // by dir_load.disk
    struct copy_trend *trends; // by replica (moves/move_stalls.h); NULL if no move copies to the broker
};

// A copy with one reference; NULL if the report is out of range. A move may fill a disk to `limit_percent`.
struct broker_load *broker_load_create(const struct kp_report_load_request *in, mono_us now,
                                       int32_t limit_percent);
struct broker_load *broker_load_ref(struct broker_load *load); // NULL is allowed
void broker_load_unref(struct broker_load *load);              // the same; any thread

// Borrowed. NULL unless the broker, which may be NULL, has reported under its present registration.
struct broker_load *broker_load_of(const struct controller_sessions *s, const struct image_broker *b);
// NULL if `load` is, or lacks the replica.
const replica_load *broker_load_replica(const struct broker_load *load, struct uuid topic,
                                        partition_id index);
// Bytes that directory number `dir` can take until its disk is `percent` full; negative beyond that.
int64_t broker_load_room(const struct broker_load *load, int32_t dir, int32_t percent);
// Bytes per second of a partition. A former leader's share fades while its successor's grows.
int64_t broker_load_traffic(const struct controller *c, const struct image_topic *t, partition_id index);

#endif
