// SPDX-License-Identifier: Apache-2.0
// The members of a group, with what the classic and the consumer protocol have in common.
#ifndef KRAFT_GROUP_ROSTER_H
#define KRAFT_GROUP_ROSTER_H

#include "core/group/state.h"

#define PROTOCOLS_MAX 64 // per member; clients list a few, and choosing one is quadratic in their number

// An assignor that a classic client supports, with its subscription for that assignor.
typedef struct kp_join_group_request_join_group_request_protocol member_protocol;

// Embedded in struct classic_member and struct consumer_member. All strings are owned.
struct member {
    struct list_node link;        // in the roster
    struct slice id;              // member id
    struct slice instance_id;     // null for a dynamic member
    struct slice client_id;       // for describe
    struct slice client_host;     // for describe
    member_protocol *protocols;   // by preference; none if it uses the consumer protocol
    int32_t protocols_count;      // of them
    int32_t session_timeout_ms;   // of a classic client
    int32_t rebalance_timeout_ms; // how long it may take to rejoin or to revoke partitions
    int64_t bytes;                // charged to the group
    struct shard_timer session;   // removes it when it stays silent
};

struct roster {
    struct list members;     // in order of joining
    struct hmap by_id;       // member id -> struct member
    struct hmap by_instance; // instance id -> struct member
};

static inline int32_t roster_count(const struct roster *r)
{
    return (int32_t)hmap_count(&r->by_id);
}

void roster_init(struct roster *r);
void roster_fini(struct roster *r); // it must be empty
void roster_add(struct roster *r, struct member *m, struct slice id);
void roster_remove(struct roster *r, struct member *m, struct shard *s); // frees what `m` owns, not `m`
void roster_rename(struct roster *r, struct member *m, struct slice id);
bool roster_set_instance(struct roster *r, struct member *m, struct slice instance_id); // true: changed
struct member *roster_find(const struct roster *r, struct slice id);
struct member *roster_find_static(const struct roster *r, struct slice instance_id); // null finds nobody
// The member that a JoinGroup comes from or would replace.
struct member *roster_find_joiner(const struct roster *r, const struct kp_join_group_request *in);
// When a coordinator made the id of a static classic member, which ends in a version 7 UUID. 0 if it ends in
// another UUID, and -1 if no classic coordinator made it.
int64_t member_id_time(struct slice id);
// The sender of a request. Errors: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID.
int16_t roster_identify(const struct roster *r, struct slice id, struct slice instance_id,
                        struct member **out);
// Whether every classic client in the roster supports one of these protocols.
bool roster_accepts(const struct roster *r, const member_protocol *protocols, int32_t count);
// The common protocol that most members prefer, borrowed from a member; null if there is none.
struct slice roster_elect_protocol(const struct roster *r);

// The setters return whether anything changed.
bool member_set_host(struct member *m, struct shard *s, const struct shard_call *call);
bool member_set_client(struct member *m, struct shard *s, const struct shard_call *call); // id and host
bool member_set_protocols(struct member *m, const member_protocol *protocols, int32_t count);
bool member_set_join(struct member *m, const struct kp_join_group_request *in); // protocols and timeouts
// Adds `to` with the identity, protocols and timeouts of a member of another roster.
void roster_add_copy(struct roster *r, struct member *to, const struct member *from);
bool member_has_protocols(const struct member *m, const member_protocol *protocols, int32_t count);
struct slice member_metadata(const struct member *m, struct slice protocol); // null if it is not supported

#endif
