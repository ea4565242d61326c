// SPDX-License-Identifier: Apache-2.0
// Share groups in the group coordinator. Private to core/group.
//
// The epochs are those of a consumer group (consumer.h). Members share partitions, so nothing is revoked: a
// member takes its target in its next heartbeat. Only partitions whose state the share coordinator has
// initialized are assigned; share_state.c describes that exchange.
#ifndef KRAFT_GROUP_SHARE_SHARE_GROUP_H
#define KRAFT_GROUP_SHARE_SHARE_GROUP_H

#include "core/group/roster.h"
#include "core/group/share/share_requests.h"

#define SHARE_PROTOCOL_TYPE SLICE_LIT("share")
#define SHARE_ASSIGNOR_NAME SLICE_LIT("simple")

struct share_group_member {
    struct member base;            // first
    struct share_group *group;     // its owner
    struct slice rack;             // owned; nullable
    struct name_set topics;        // its subscription
    int32_t epoch;                 // 0 until its first answer
    int32_t previous_epoch;        // still accepted, because the answer with the new one may be lost
    struct partition_set assigned; // what it was told
    struct partition_set target;   // what it should have
    bool has_target;               // a target record exists
};

// Between steps, a partition is in at most one of `initializing` and `initialized`, and in neither if its
// topic is in `deleting`.
struct share_group {
    struct group *group;       // its owner
    struct roster roster;      // of struct share_group_member
    int32_t epoch;             // also the state epoch of the partitions that it initializes
    int32_t target_epoch;      // the epoch for which the targets were computed
    time_ms target_time;       // when that was; 0 unknown
    int64_t topics_hash;       // of the subscribed topics' ids and partition counts at `epoch`
    log_offset topics_version; // the shard's topics_version when they were last looked at; -1: look again

    struct partition_set initializing; // may have state, and is not assigned yet
    struct partition_set initialized;  // has state
    struct partition_set deleting;     // topics, each as partition 0, whose state must go
    struct partition_set appeared; // topics, likewise, that were created under a subscription and lack state
    int64_t state_bytes;           // charged to the group for these four

    struct share_group_action *action; // under way; a group has one at a time
    struct shard_timer join_wait;      // runs while joining members wait for `action`
    struct shard_timer retry;          // runs after a failed action
    int32_t failures;                  // of consecutive actions
    struct {
        const struct shard_call *call; // a DeleteGroups that is about to run again; only compared
        int16_t error;                 // what it gets
    } failed_deletion;
};

// The subscribed topics that exist, in the order of a partition set. Valid for this step.
struct subscribed_topics {
    const struct image_topic **items;
    int32_t count;
};

static inline struct share_group_member *share_group_member_at(struct list_node *n)
{
    return LIST_ENTRY(n, struct share_group_member, base.link);
}

static inline struct share_group_member *share_group_find_member(const struct share_group *c, struct slice id)
{
    return (struct share_group_member *)roster_find(&c->roster, id);
}

static inline struct share_settings share_group_settings(const struct share_group *c)
{
    return share_settings_for(&group_settings_of(c->group)->share, c->group->shard->image, c->group->id);
}

// share_group.c: the group and its members.
struct share_group *share_group_create(struct group *g);
void share_group_free(struct share_group *c); // NULL is allowed
void share_group_activate(struct share_group *c);
// Sets *out to the share group with this id, or to NULL if the id is free. Error: GROUP_ID_NOT_FOUND, if
// another kind of group has the id or if `must_exist`.
int16_t share_group_lookup(struct shard *s, struct shard_call *call, struct slice id, bool must_exist,
                           struct share_group **out);
struct share_group_member *share_group_find_or_add_member(struct share_group *c, struct slice id);
void share_group_free_member(struct share_group_member *m);
void share_group_remove_member(struct share_group_member *m, const char *reason);
void share_group_renew_session(struct share_group_member *m);

// share_target.c: epochs and assignments.
void share_group_raise_epoch(struct share_group *c, int32_t by);
// Adds to `appeared`. Call it before a subscription changes or ends.
void share_group_note_new_topics(struct share_group *c);
// Raises the epoch if `changed` or if the assignable partitions changed, and initializes new partitions.
void share_group_update_epoch(struct share_group *c, bool changed);
int64_t share_group_target_delay_ms(struct share_group *c); // until the assignor may run again
void share_group_update_target(struct share_group *c);
bool share_group_reconcile(struct share_group_member *m); // returns whether its partitions changed

// share_state.c: initializing and deleting state.
bool share_group_has_topic(const struct partition_set *set, struct uuid topic);
// Starts to initialize the partitions that have no state. False if some must wait, so call it again later.
bool share_group_initialize(struct share_group *c, struct subscribed_topics topics);
// The same for those of these partitions that are not being initialized yet. None of them has state.
void share_group_add_partitions(struct share_group *c, const struct partition_set *partitions);
// `partitions` is moved into the action. The caller sets its `finish`.
void share_group_action_init(struct share_group_action *a, const struct share_group *c,
                             enum share_state_op op, struct partition_set partitions);
void share_group_action_fini(struct share_group_action *a);
// The next two need a group without an action, and return the one that they start.
// `partitions` is moved into the action, whose `starts` the caller fills in.
struct share_group_action *share_group_reset(struct share_group *c, struct partition_set *partitions);
// Adds `topics`, each as partition 0, to those that are being deleted. There must then be some.
struct share_group_action *share_group_delete_topics(struct share_group *c,
                                                     const struct partition_set *topics);
void share_group_resume_state(struct share_group *c); // after loading
void share_group_forget_deleted_topics(struct share_group *c);
int64_t share_group_retry_ms(const struct share_group *c);

// share_admin.c
// Deletes the state of an empty group. Returns an error, defers the call, or finds that no state is left.
int16_t share_group_prepare_deletion(struct share_group *c, struct shard_call *call);

// share_records.c
void share_group_write_epoch(struct share_group *c);
void share_group_write_target_epoch(struct share_group *c);
void share_group_write_state(struct share_group *c);
void share_group_write_member(struct share_group_member *m);
void share_group_write_target(struct share_group_member *m);
void share_group_write_assignment(struct share_group_member *m);
void share_group_write_member_tombstones(struct share_group_member *m);
void share_group_write_tombstones(struct share_group *c);
void share_group_replay(struct group *g, enum group_record type, struct slice member_id, const void *value);

#endif
