// SPDX-License-Identifier: Apache-2.0
// Streams groups in the group coordinator. Private to core/group.
//
// A streams group is a consumer group (consumer.h) whose partitions are tasks. The "topic" of a task names
// its subtopology and its role. Each stream thread is a member, and the threads of a process share their
// state stores. So every copy of a task claims that task within its process, and the active copy also claims
// it in the whole group. Like Kafka, the coordinator assigns no warm-up tasks; it reads them as standby
// tasks.
#ifndef KRAFT_GROUP_STREAMS_STREAMS_H
#define KRAFT_GROUP_STREAMS_STREAMS_H

#include "core/base/bytes.h"
#include "core/group/consumer.h"
#include "core/group/streams/streams_requests.h"
#include "core/group/streams/topology.h"
#include "core/protocol/gen/streams_group_member_metadata_value.h"

enum task_role { TASK_ACTIVE, TASK_STANDBY };

// The "topic" of a task. Sets of tasks are thereby sorted by role, then by subtopology.
static inline struct uuid task_key(int32_t place, enum task_role role)
{
    struct uuid key = {{(uint8_t)role}};
    bytes_store_be32(key.b + 1, (uint32_t)place);
    return key;
}

static inline enum task_role task_role_of(struct uuid key)
{
    return (enum task_role)key.b[0];
}

static inline int32_t task_subtopology(struct uuid key)
{
    return (int32_t)bytes_load_be32(key.b + 1);
}

typedef struct kp_streams_group_member_metadata_value_key_value client_tag;

// How far a member's local copy of a task's state is, or its changelog. Not stored.
struct task_offsets {
    struct task_offset {
        int32_t subtopology, partition;
        int64_t offset;
    } * items; // owned
    int32_t count;
};

// All strings are owned.
struct streams_member {
    struct consumer_member base; // first
    struct slice process;
    uint64_t process_hash;
    int32_t topology_epoch;
    struct slice host; // for interactive queries; null: none
    uint16_t port;
    client_tag *tags;
    int32_t tags_count;
    struct task_offsets offsets, end_offsets;
    bool missed_assignment; // it has reported other tasks than it was given
};

struct streams_group {
    struct consumer_group base; // first
    struct topology *topology;  // NULL only while loading
    int32_t validated_epoch;    // of the topology, once its topics are right; else -1
    int32_t standby_replicas;   // that the group epoch stands for
    int32_t stored_description_epoch, failed_description_epoch; // only kept for Kafka's plug-in

    // The rest is not stored.
    struct streams_settings settings;
    log_offset settings_version; // image offset at which they were read
    int32_t endpoints_epoch;     // changes when the partitions behind an endpoint do
    struct slice shutdown_by;    // the member that asked all to stop; owned; null: none
    // On the shard's clock:
    int64_t assign_after, assign_by; // the first assignment waits for more members
    int64_t create_after;            // the next attempt to create internal topics
};

static inline struct streams_member *streams_member_of(struct consumer_member *m)
{
    return (struct streams_member *)m;
}

static inline struct streams_member *streams_member_at(struct list_node *n)
{
    return streams_member_of(consumer_member_at(n));
}

static inline struct streams_group *streams_group_of(const struct consumer_member *m)
{
    return (struct streams_group *)m->group;
}

// The tasks of one role by subtopology, in the shape that messages and records have.
struct task_run {
    struct slice subtopology_id;
    int32_t *partitions, *epochs;
    int32_t count;
};

// Fills `array` and `count` of a message, whose elements have an id, `partitions` and `partitions_count`.
#define TASKS_TO_MESSAGE(array, count_field, topology, set, role, arena)                                     \
    do {                                                                                                     \
        const struct task_run *runs_ = streams_task_runs(topology, set, role, arena, &(count_field));        \
        (array) = ARENA_ARRAY(arena, array, count_field);                                                    \
        for (int32_t i_ = 0; i_ < (count_field); i_++) {                                                     \
            (array)[i_].subtopology_id = runs_[i_].subtopology_id;                                           \
            (array)[i_].partitions = runs_[i_].partitions;                                                   \
            (array)[i_].partitions_count = runs_[i_].count;                                                  \
        }                                                                                                    \
    } while (0)

// streams_group.c: the group, its members and their tasks.
struct streams_group *streams_create(struct group *g);
void streams_free(struct streams_group *c); // NULL is allowed
void streams_activate(struct streams_group *c);
void streams_set_topology(struct streams_group *c, struct topology *t); // takes it over; may be NULL
const struct streams_settings *streams_settings(struct streams_group *c);
void streams_endpoints_changed(struct streams_group *c);
// The setters return whether anything changed.
bool streams_set_process(struct streams_member *m, struct slice process); // the caller renews its claims
bool streams_set_tags(struct streams_member *m, const client_tag *tags, int32_t count);
// Copies everything into `arena`.
struct task_run *streams_task_runs(const struct topology *t, const struct partition_set *set,
                                   enum task_role role, struct arena *arena, int32_t *count);
// The topic partitions that the member's assigned tasks of this role read. The caller frees them.
struct partition_set streams_partitions(const struct streams_member *m, enum task_role role);

// streams_target.c: the group epoch and the target assignment.
void streams_resolve(struct streams_group *c); // brings the topology up to date with the image
void streams_update_epoch(struct consumer_group *base, bool changed); // also if topics or configs changed
void streams_note_join(struct streams_group *c);
const char *streams_update_target(struct streams_group *c); // returns why it is delayed, or NULL
int64_t streams_tasks_bytes(const struct topology *t, int32_t standby_replicas); // at most, once assigned

// streams_assignor.c
// Fills one empty set for each member, in the order of the roster. The topology must be ready.
void streams_assign(struct streams_group *c, struct partition_set *targets);

// streams_records.c
void streams_write_topology(struct streams_group *c);
void streams_write_epoch(struct streams_group *c);
void streams_write_target_epoch(struct consumer_group *c);
void streams_write_member(struct consumer_member *base);
void streams_write_target(struct consumer_member *m);
void streams_write_assignment(struct consumer_member *m);
void streams_write_tombstones(struct streams_group *c);
void streams_replay(struct group *g, enum group_record type, struct slice member_id, const void *value);

#endif
