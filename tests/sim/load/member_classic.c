// SPDX-License-Identifier: Apache-2.0
// A group member that speaks the classic protocol, with eager rebalancing.
//
// Subscription and assignment are real consumer-protocol messages, so the group can migrate to KIP-848 and
// back.
#include "core/base/bytes.h"
#include "core/protocol/gen/heartbeat_request.h"
#include "core/protocol/gen/heartbeat_response.h"
#include "core/protocol/gen/join_group_request.h"
#include "core/protocol/gen/join_group_response.h"
#include "core/protocol/gen/leave_group_request.h"
#include "core/protocol/gen/sync_group_request.h"
#include "core/protocol/gen/sync_group_response.h"
#include "tests/sim/load/member.h"

// Version 0 of both messages: this head (version, one topic, its name), an assignment's partitions, user
// data.
#define HEAD "\0\0\0\0\0\1\0\2" PLAN_GROUP_TOPIC_NAME
#define HEAD_BYTES (sizeof HEAD - 1)
#define SUBSCRIPTION HEAD "\xff\xff\xff\xff"
#define ASSIGNMENT_BYTES (HEAD_BYTES + sizeof(int32_t) * (PLAN_GROUP_PARTITIONS + 2))
#define MEMBERS_MAX 64 // those of the plan and ids that they have abandoned

// Round robin, rotated by the generation so that every rebalance moves partitions.
static struct slice write_assignment(uint8_t *out, int32_t member, int32_t members, int32_t generation)
{
    uint8_t *at = out + HEAD_BYTES + 4;
    uint32_t count = 0;
    memcpy(out, HEAD, HEAD_BYTES);
    for (int32_t i = 0; i < PLAN_GROUP_PARTITIONS; i++) {
        if ((i + generation) % members != member)
            continue;
        bytes_store_be32(at, (uint32_t)i);
        at += 4;
        count++;
    }
    bytes_store_be32(out + HEAD_BYTES, count);
    bytes_store_be32(at, UINT32_MAX);
    return slice_of(out, (size_t)(at + 4 - out));
}

static uint32_t read_assignment(struct slice s)
{
    uint32_t partitions = 0;
    size_t count = s.len >= HEAD_BYTES + 4 ? bytes_load_be32(s.data + HEAD_BYTES) : 0;
    MUST(count == 0 || s.len >= HEAD_BYTES + 4 * (count + 1));
    for (size_t i = 1; i <= count; i++)
        partitions |= 1u << bytes_load_be32(s.data + HEAD_BYTES + 4 * i);
    return partitions;
}

static void on_synced(struct member *m, const void *answer)
{
    const struct kp_sync_group_response *a = answer;
    if (member_succeeded(m, a->error_code))
        member_assign(m, read_assignment(a->assignment));
}

static void on_joined(struct member *m, const void *answer)
{
    const struct kp_join_group_response *a = answer;
    if (a->error_code == KE_NONE || a->error_code == KE_MEMBER_ID_REQUIRED)
        (void)snprintf(m->id, sizeof m->id, SLICE_FMT, SLICE_ARG(a->member_id));
    if (!member_succeeded(m, a->error_code))
        return;
    uint8_t bytes[MEMBERS_MAX][ASSIGNMENT_BYTES];
    struct kp_sync_group_request_sync_group_request_assignment assignments[MEMBERS_MAX] = {0};
    MUST(a->members_count <= MEMBERS_MAX);
    for (int32_t i = 0; i < a->members_count; i++) {
        assignments[i].member_id = a->members[i].member_id;
        assignments[i].assignment = write_assignment(bytes[i], i, a->members_count, a->generation_id);
    }
    m->epoch = a->generation_id;
    struct kp_sync_group_request q = {.group_id = slice_str(MEMBER_GROUP),
                                      .generation_id = m->epoch,
                                      .member_id = slice_str(m->id),
                                      .protocol_type = a->protocol_type,
                                      .protocol_name = a->protocol_name,
                                      .assignments = assignments,
                                      .assignments_count = a->members_count};
    member_ask(m, KP_API_SYNC_GROUP, 5, &q, on_synced);
}

static void join(struct member *m)
{
    struct kp_join_group_request_join_group_request_protocol p = {
        .name = slice_str("rotating"), .metadata = slice_of(SUBSCRIPTION, sizeof SUBSCRIPTION - 1)};
    struct kp_join_group_request q = {.group_id = slice_str(MEMBER_GROUP),
                                      .session_timeout_ms = SIM_GROUP_SESSION_MS,
                                      .rebalance_timeout_ms = SIM_GROUP_SESSION_MS,
                                      .member_id = slice_str(m->id),
                                      .protocol_type = slice_str("consumer"),
                                      .protocols = &p,
                                      .protocols_count = 1};
    member_ask(m, KP_API_JOIN_GROUP, 9, &q, on_joined);
}

static void on_heartbeat(struct member *m, const void *answer)
{
    (void)member_succeeded(m, ((const struct kp_heartbeat_response *)answer)->error_code);
}

static void heartbeat(struct member *m)
{
    struct kp_heartbeat_request q = {
        .group_id = slice_str(MEMBER_GROUP), .generation_id = m->epoch, .member_id = slice_str(m->id)};
    if (m->joined)
        member_ask(m, KP_API_HEARTBEAT, 4, &q, on_heartbeat);
    else if (topics_named(&m->client->topics, PLAN_GROUP_TOPIC_NAME) || m->client->stopped)
        join(m);
}

static void on_left(struct member *m, const void *answer) {}

static void leave(struct member *m)
{
    struct kp_leave_group_request_member_identity self = {.member_id = slice_str(m->id)};
    struct kp_leave_group_request q = {.group_id = slice_str(MEMBER_GROUP),
                                       .member_id = slice_str(""),
                                       .members = &self,
                                       .members_count = 1};
    member_ask(m, KP_API_LEAVE_GROUP, 5, &q, on_left);
}

const struct member_protocol classic_protocol = {.heartbeat = heartbeat, .leave = leave};
