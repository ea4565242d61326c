// SPDX-License-Identifier: Apache-2.0
// The state of the controller quorum, for the commands that depend on it.
#ifndef KRAFT_TOOLS_ADMIN_QUORUM_H
#define KRAFT_TOOLS_ADMIN_QUORUM_H

#include "core/base/broker_list.h"
#include "core/protocol/gen/describe_quorum_response.h"
#include "tools/kraft-admin/session/admin.h"

typedef struct kp_describe_quorum_response_replica_state replica_state;
typedef struct kp_describe_quorum_response_partition_data quorum_state;

#define QUORUM_SETTLE_MS 5000 // for a new controller to appear, and a stopped one to be missed
#define QUORUM_SETTLE_POLL_MS 100

struct quorum_health {
    node_id leader;               // the active controller
    leader_epoch epoch;           // its epoch
    struct broker_list voters;    // all
    struct broker_list caught_up; // voters that had the whole log at some time during the check
    struct broker_list observers; // nodes without a vote
    node_id idle_controller;      // one that runs as an observer; -1 none
    int32_t silent;               // voters that had been silent for too long to wait for them
    int32_t away;                 // further ones that the leader does not expect to answer soon
    struct broker_list
        lagging; // further ones that answered during the check, and were caught up not long ago
};

// Those that return an int give ADMIN_OK, or an exit code after printing the error.
struct admin_result quorum_ask(struct admin *a, struct admin_patience patience,
                               struct kp_describe_quorum_response *r,
                               const struct kp_describe_quorum_response_partition_data **state);
// Takes up to two seconds if a voter has just frozen. Returns at once, without `caught_up`, if `node` is
// given (not -1) and is not a voter.
struct admin_result quorum_check_health(struct admin *a, node_id node, struct quorum_health *out);
// In a dry run, these two send nothing.
// `listener` is NAME://HOST:PORT; NULL takes every --listener.
int quorum_add_voter_at(struct admin *a, node_id id, struct uuid directory_id, const char *listener);
// `keeps_place`: a successor is to follow, and the quorum counts as too small until then.
int quorum_remove_voter_at(struct admin *a, node_id id, struct uuid directory_id, bool keeps_place);
int quorum_describe_command(struct admin *a);
int quorum_replace(struct admin *a);
int quorum_transfer(struct admin *a);

// These return NULL if there is none.
const replica_state *quorum_find_voter(const quorum_state *s, node_id id);
const replica_state *quorum_find_observer(const quorum_state *s, node_id id); // the one that fetched last
const char *quorum_listener_of(struct admin *a,
                               const replica_state *observer); // of a controller; accepts NULL

// Since the leader last heard from it; -1 if it has not in this epoch.
int64_t quorum_silence_ms(const quorum_state *s, const replica_state *replica);
bool quorum_is_online(const quorum_state *s, const replica_state *replica);

// quorum_backup.c: fills an initialized copy from a node that is up to date. 0, or an ERR_ code with a->err.
struct metadata_copy;
int quorum_fetch_copy(struct admin *a, struct metadata_copy *copy, int16_t *refusal); // as of copy_fetch

#endif
