// SPDX-License-Identifier: Apache-2.0
// Groups of the classic protocol, in which one member computes the assignment. Private to core/group.
//
//   Empty --join--> Preparing --all joined, or timeout--> Completing --leader's sync--> Stable
//                    |    ^                                    |                          |
//   Empty <--nobody--+    +---- a member joins, leaves, expires or changes its metadata --+
//
// The whole group is one record, written when it becomes Stable or Empty.
#ifndef KRAFT_GROUP_CLASSIC_H
#define KRAFT_GROUP_CLASSIC_H

#include "core/group/roster.h"
#include "core/protocol/gen/group_metadata_value.h"

enum classic_state { CLASSIC_EMPTY, CLASSIC_PREPARING, CLASSIC_COMPLETING, CLASSIC_STABLE };

struct classic_member {
    struct member base;                      // first
    struct classic_group *group;             // its owner
    struct slice assignment;                 // owned; opaque bytes from the leader
    struct shard_call *join, *sync;          // held requests, or NULL
    struct kp_join_group_response *join_out; // answer of `join`
    struct kp_sync_group_response *sync_out; // answer of `sync`
    int64_t subscription_bytes;              // the least that it adds to the group's record
    bool is_new;                             // has not completed a join yet
    bool synced;                             // has sent SyncGroup in this generation
};

struct classic_group {
    struct group *group;           // its owner
    struct roster roster;          // of struct classic_member
    struct hmap pending;           // ids handed out with MEMBER_ID_REQUIRED and not used yet (KIP-394)
    struct classic_member *leader; // NULL only without members
    struct slice protocol_type;    // owned; "consumer", "connect", ...; empty before the first member
    struct slice protocol;         // owned; of this generation; null while empty
    enum classic_state state;
    int32_t generation;
    int64_t subscription_bytes; // of all members
    int32_t joined_count;       // members with a held join
    struct shard_timer phase;   // ends the join phase, then the sync phase
    struct shard_timer notice;  // logs whom a phase waits for
    int32_t delay_left_ms;      // by how much the initial delay may still be extended
    bool delaying;              // the initial delay is running
    bool joined_while_delaying; // the delay will be extended
    bool downgraded;            // loaded from the record of a downgrade, which leaves partitions unassigned
};

static inline struct classic_member *classic_member_of(struct member *m)
{
    return (struct classic_member *)m;
}

static inline struct classic_member *classic_member_at(struct list_node *n)
{
    return LIST_ENTRY(n, struct classic_member, base.link);
}

// classic_group.c: state and its record.
struct classic_group *classic_create(struct group *g);
void classic_free(struct classic_group *c);                         // NULL is allowed
struct classic_member *classic_new_member(struct classic_group *c); // the caller adds it to the roster
void classic_remove_member(struct classic_member *m, const char *reason);
void classic_add_pending(struct classic_group *c, struct slice id, int32_t timeout_ms);
bool classic_remove_pending(struct classic_group *c, struct slice id); // false: it was not pending
void classic_set_protocol_type(struct classic_group *c, struct slice type);
void classic_set_state(struct classic_group *c, enum classic_state state);
void classic_write(struct classic_group *c);
void classic_replay(struct group *g, const struct kp_group_metadata_value *value);
void classic_activate(struct classic_group *c);
bool classic_subscribed_topics(struct classic_group *c, struct hmap *names);

// classic_rebalance.c: phases and timeouts.
void classic_rebalance(struct classic_group *c,
                       const char *reason); // starts one, or advances the running one
void classic_try_complete_join(struct classic_group *c);
void classic_renew_session(struct classic_member *m);
void classic_fill_join(struct classic_member *m, struct arena *arena, struct kp_join_group_response *out);
// Both answer the member's held request, if it has one.
void classic_answer_join(struct classic_member *m, int16_t error);
void classic_answer_sync(struct classic_member *m, int16_t error);

// classic_join.c
int16_t classic_join(struct classic_group *c, struct shard_call *call, const struct kp_join_group_request *in,
                     struct kp_join_group_response *out);

// From version 4 on, a new dynamic member is first given its id and must then join with it (KIP-394).
static inline bool join_requires_member_id(const struct shard_call *call,
                                           const struct kp_join_group_request *in)
{
    return call->version >= 4 && in->member_id.len == 0 && slice_is_null(in->group_instance_id);
}

// From version 5 on, SyncGroup states the protocol that the member believes in (KIP-559).
static inline bool sync_matches_protocol(const struct kp_sync_group_request *in, struct slice type,
                                         struct slice name)
{
    return (slice_is_null(in->protocol_type) || slice_equal(in->protocol_type, type)) &&
           (slice_is_null(in->protocol_name) || slice_equal(in->protocol_name, name));
}

#endif
