// SPDX-License-Identifier: Apache-2.0
// Members of the one consumer group of a run: what all group protocols share.
//
// A member has one request under way at a time. Between heartbeats it commits offsets for partitions that it
// owns and reads the group's offsets back. Now and then it leaves, or stalls past its session and then
// commits as if nothing had happened. It reads no records: a committed offset is the serial number of the
// commit.
#ifndef KRAFT_SIM_MEMBER_H
#define KRAFT_SIM_MEMBER_H

#include "core/protocol/gen/errors.h"
#include "tests/sim/load/load_priv.h"

#define MEMBER_GROUP "g"

struct member;
typedef void (*member_answered)(struct member *m, const void *answer);

struct member_protocol {
    void (*heartbeat)(struct member *m); // or whatever it takes to join first
    void (*leave)(struct member *m);
};
extern const struct member_protocol classic_protocol, consumer_protocol, streams_protocol;

struct member {
    struct effort effort;                    // to be a member whose requests succeed
    struct client *client;                   // whose
    const struct member_protocol *protocol;  // that it speaks
    int coordinator;                         // index of the node; -1: to be found
    member_answered answered;                // of the request under way; NULL: none
    char id[96];                             // member id; empty: none yet
    int32_t epoch;                           // generation or member epoch
    bool joined;                             // it has an assignment of that epoch
    bool leaving;                            // the request in flight ends its membership, whatever the answer
    struct uuid topic_id;                    // consumer protocol: as assigned
    uint32_t owned;                          // bits by partition
    uint32_t standby;                        // streams protocol: its standby tasks
    mono_us owned_us[PLAN_GROUP_PARTITIONS]; // since when
    uint64_t heartbeat_ms;                   // when the next one is due
    uint64_t stalled_ms;                     // it does nothing until then
    int32_t partition;                       // of the commit under way
    log_offset offset;                       // of it
    struct sim_group_request request;        // the commit or fetch under way
    leader_epoch coordinator_epoch;          // when the fetch under way left
    bool read_back;                          // it has fetched the offsets since clients were stopped
};

void member_ask(struct member *m, int16_t api, int16_t version, const void *body, member_answered answered);
bool member_succeeded(struct member *m, int error); // else it does what the error calls for
void member_assign(struct member *m, uint32_t partitions);
void member_revoke(struct member *m); // it owns nothing and must join again

#endif
