// SPDX-License-Identifier: Apache-2.0
// Groups of the consumer protocol (KIP-848), in which the coordinator assigns. Private to core/group.
//
// Three epochs follow each other. The group epoch rises when members, subscriptions or topics change. The
// target epoch catches up when the assignor has run. A member's epoch catches up once it has revoked what
// its target no longer has. A partition goes to its new owner only after the previous one has released it.
//
// A streams group (streams.h) is another kind of such a group, with tasks in the place of partitions.
#ifndef KRAFT_GROUP_CONSUMER_H
#define KRAFT_GROUP_CONSUMER_H

#include "core/group/partition_set.h"
#include "core/group/roster.h"
#include "core/protocol/gen/consumer_group_current_member_assignment_value.h"
#include "core/protocol/gen/consumer_group_member_metadata_value.h"
#include "core/protocol/gen/consumer_group_metadata_value.h"
#include "core/protocol/gen/consumer_group_regular_expression_value.h"
#include "core/protocol/gen/consumer_group_target_assignment_member_value.h"
#include "core/protocol/gen/consumer_group_target_assignment_metadata_value.h"

enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1, EPOCH_STATIC_LEAVE = -2 };

// The values are stored in records.
enum member_state {
    MEMBER_STABLE = 0,     // has its whole target
    MEMBER_UNREVOKED = 1,  // must confirm that it gave up `revoking`
    MEMBER_UNRELEASED = 2, // waits for partitions that others still own
};

struct member_assignment {
    enum member_state state;
    int32_t epoch;
    int32_t previous_epoch;        // still accepted, because the answer with the new one may be lost
    struct partition_set assigned; // what it may consume
    struct partition_set revoking; // what it was told to give up
};

struct consumer_member {
    struct member base;               // first
    struct consumer_group *group;     // its owner
    struct slice rack;                // owned; nullable
    struct slice assignor;            // owned; the one it prefers, or null
    struct name_set topics;           // subscribed by name
    struct slice regex;               // owned; empty: none
    struct member_assignment current; // what it owns
    struct partition_set target;      // what it should own
    bool has_target;                  // a target record exists
    struct shard_timer rebalance; // removes it unless it revokes (a classic client: joins or syncs) in time
};

struct resolved_regex {
    struct slice text;      // owned
    struct name_set topics; // that matched
    log_offset version;     // offset of the image they were taken from
    time_ms resolved_at;    // wall clock
    int64_t bytes;          // charged to the group
    bool too_complex;       // the matcher gave up; not stored
};

#define CLAIMS_MAX 2

// What consumer groups and streams groups do differently. They share membership, epochs and reconciliation.
struct group_kind {
    const char *name;
    size_t member_bytes; // of a struct that starts with a consumer_member
    enum group_record member_record, target_record, assignment_record;
    void (*write_member)(struct consumer_member *m);
    void (*write_target)(struct consumer_member *m);
    void (*write_assignment)(struct consumer_member *m);
    void (*write_target_epoch)(struct consumer_group *c);
    void (*update_epoch)(struct consumer_group *c, bool changed);
    void (*account)(struct consumer_member *m);
    void (*free_details)(struct consumer_member *m);
    int32_t (*size_max)(const struct consumer_group *c);
    int32_t (*session_timeout_ms)(const struct consumer_member *m);
    // The keys in `owners` that a member holds while it has `p`. Returns their number.
    int (*claims)(const struct consumer_member *m, const struct assigned_partition *p,
                  uint64_t keys[CLAIMS_MAX]);
    // Optional: whether the member still wants this topic, which its target may not reflect yet.
    bool (*subscribes)(const struct consumer_member *m, struct uuid topic);
    // Optional: amends the member's next assignment. It runs again after partitions were added to that.
    void (*amend)(const struct consumer_member *m, struct member_assignment *next);
};
extern const struct group_kind consumer_kind;

struct consumer_group {
    const struct group_kind *kind;
    struct group *group;         // its owner
    struct roster roster;        // of struct consumer_member
    struct hmap owners;          // claim -> the member that has it assigned or is revoking it
    struct hmap regexes;         // text -> struct resolved_regex
    struct regex_job *resolving; // the running resolution, or NULL
    int32_t epoch, target_epoch;
    time_ms target_time;        // when the assignor last ran; 0 unknown
    int64_t topics_hash;        // of the subscribed topics' ids and partition counts at `epoch`
    log_offset topics_version;  // the shard's topics_version when that was last checked
    struct hmap subscribers;    // topic id -> struct subscribed_topic
    int64_t subscribers_hash;   // of these topics
    bool hash_is_stale;         // topics have come or gone since
    log_offset counted_version; // the shard's topics_version at which they were counted; -1: not counted
    struct shard_timer notice;  // logs whom a rebalance waits for
    bool target_is_stale;       // taken over in mid-rebalance: the same step must bump the epoch
};

// What a request changed about its member.
struct member_change {
    bool details;      // anything in its metadata record
    bool subscription; // its topics or its regex
    bool epoch;        // the group needs a new target
};

static inline struct consumer_member *consumer_member_of(struct member *m)
{
    return (struct consumer_member *)m;
}

static inline struct consumer_member *consumer_member_at(struct list_node *n)
{
    return LIST_ENTRY(n, struct consumer_member, base.link);
}

static inline bool consumer_is_classic(const struct consumer_member *m)
{
    return m->base.protocols_count > 0;
}

// consumer_group.c: membership and timeouts.
struct consumer_group *consumer_create(struct group *g);
void consumer_free(struct consumer_group *c); // NULL is allowed
void consumer_init(struct consumer_group *c, struct group *g, const struct group_kind *kind);
void consumer_fini(struct consumer_group *c);
void consumer_activate(struct consumer_group *c);
struct consumer_member *consumer_new_member(struct consumer_group *c); // the caller adds it to the roster
struct consumer_member *consumer_find_or_add(struct consumer_group *c, struct slice id);
struct slice consumer_make_member_id(struct consumer_group *c, struct arena *arena);
void consumer_free_member(struct consumer_member *m);
bool consumer_has_room(const struct consumer_group *c, struct slice id, struct slice instance_id);
void consumer_replace_static(struct consumer_member *m, struct slice new_id);
// Call consumer_members_removed after the last removal. It may convert the group, which frees `c`.
void consumer_remove_member(struct consumer_member *m, const char *reason);
void consumer_members_removed(struct consumer_group *c);
void consumer_renew_session(struct consumer_member *m);
void consumer_start_rebalance_timer(struct consumer_member *m);
bool consumer_is_stable(struct consumer_group *c);

// consumer_membership.c: the parts of a heartbeat that are the same for every kind of group.
// Who sends a heartbeat. A joining member's `id` may be empty, and is then made here.
struct member_identity {
    struct slice id, instance_id;
    int32_t epoch;
};
const char *consumer_check_identity(struct slice group_id, struct member_identity who, struct slice rack);
int16_t consumer_admit(struct consumer_group *c, struct shard_call *call, struct member_identity who,
                       struct consumer_member **out);
int16_t consumer_identify(struct consumer_group *c, struct shard_call *call, struct member_identity who,
                          struct consumer_member **out);
// `owned` is what the client reports, NULL if it did not. Error: FENCED_MEMBER_EPOCH.
int16_t consumer_check_epoch(const struct consumer_member *m, struct shard_call *call, int32_t epoch,
                             const struct partition_set *owned);
void consumer_leave(struct consumer_member *m, int32_t epoch); // may free the member and its group

// consumer_topics.c
// Replaces the topics of a member or an expression. Returns whether they changed.
bool consumer_set_topics(struct consumer_group *c, struct name_set *set, const struct slice *names,
                         int32_t count);
int64_t consumer_hash_topics(struct consumer_group *c);
void consumer_forget_topics(struct consumer_group *c);

// consumer_target.c: the group epoch and the target assignment.
void consumer_subscribed_topics(struct consumer_group *c, struct hmap *names);
void consumer_update_epoch(struct consumer_group *c, bool changed); // bumps it if `changed`, or if topics did
const struct assignor *consumer_assignor(struct consumer_group *c);
bool consumer_assigned_within(const struct consumer_group *c, int32_t interval_ms);
// Takes over one set for each member, in the order of the roster, and stores those that changed.
void consumer_install_targets(struct consumer_group *c, const struct partition_set *targets);
void consumer_update_target(struct consumer_group *c);

// consumer_reconcile.c: moving a member toward its target.
void consumer_claim_partitions(struct consumer_member *m);
void consumer_release_partitions(struct consumer_member *m);
bool consumer_is_taken(const struct consumer_member *m, const struct assigned_partition *p); // by another
bool consumer_awaits_release(const struct consumer_member *m);
// `owned` is what the client reports, NULL if it did not. Returns whether the assigned partitions changed.
bool consumer_reconcile(struct consumer_member *m, bool resubscribed, const struct partition_set *owned);
// Stores `change`, updates the epoch and the target, then reconciles.
bool consumer_advance(struct consumer_member *m, struct member_change change,
                      const struct partition_set *owned);

// consumer_regex.c
struct resolved_regex *consumer_find_regex(const struct consumer_group *c, struct slice text);
struct resolved_regex *consumer_add_regex(struct consumer_group *c, struct slice text);
void consumer_free_regex(struct consumer_group *c, struct resolved_regex *r);
void consumer_drop_unused_regexes(struct consumer_group *c);
// Sets the member's regex (null: unchanged) and starts resolving the group's regexes if that is due.
void consumer_update_regex(struct consumer_member *m, const struct shard_call *call, struct slice text,
                           struct member_change *change);

// consumer_records.c
void consumer_write_epoch(struct consumer_group *c);
void consumer_write_target_epoch(struct consumer_group *c);
void consumer_write_regex(struct consumer_group *c, const struct resolved_regex *r);
void consumer_write_member(struct consumer_member *m);
void consumer_write_target(struct consumer_member *m);
void consumer_write_assignment(struct consumer_member *m);
void consumer_write_member_tombstones(struct consumer_member *m);
void consumer_write_tombstones(struct consumer_group *c);
void consumer_replay(struct group *g, enum group_record type, struct slice name, const void *value);

// consumer_classic.c: classic clients in a consumer group.
int16_t consumer_classic_join(struct consumer_group *c, struct shard_call *call,
                              const struct kp_join_group_request *in, struct kp_join_group_response *out);
int16_t consumer_classic_sync(struct consumer_group *c, struct shard_call *call,
                              const struct kp_sync_group_request *in, struct kp_sync_group_response *out);
int16_t consumer_classic_heartbeat(struct consumer_group *c, const struct kp_heartbeat_request *in);

// migration.c: converting a group that has members.
// `instance_id` is the joining client's. On error the group is unchanged.
int16_t migration_upgrade(struct group *g, struct shard_call *call, struct slice instance_id);
bool migration_can_downgrade(struct consumer_group *c);
void migration_downgrade(struct consumer_group *c, bool rebalance); // frees `c`

#endif
