// SPDX-License-Identifier: Apache-2.0
// A group member that speaks the streams protocol (KIP-1071). Its active tasks are the partitions that it
// owns.
//
// The topology reads the group's topic and has it as its changelog, so tasks get standbys and no topic is
// created. Two neighbouring clients are threads of one process.
#include "core/protocol/gen/streams_group_heartbeat_request.h"
#include "core/protocol/gen/streams_group_heartbeat_response.h"
#include "tests/sim/load/member.h"

#define SUBTOPOLOGY "0"

typedef struct kp_streams_group_heartbeat_request_task_ids reported_tasks;

static uint32_t mask_of(const struct kp_streams_group_heartbeat_response_task_ids *tasks, int32_t count)
{
    uint32_t mask = 0;
    for (int32_t i = 0; count > 0 && i < tasks->partitions_count; i++)
        mask |= 1U << tasks->partitions[i];
    return mask;
}

static void on_heartbeat(struct member *m, const void *answer)
{
    const struct kp_streams_group_heartbeat_response *a = answer;
    if (!member_succeeded(m, a->error_code) || a->member_epoch < 0)
        return;
    m->epoch = a->member_epoch;
    if (a->active_tasks_count < 0)
        return;
    m->standby = mask_of(a->standby_tasks, a->standby_tasks_count);
    member_assign(m, mask_of(a->active_tasks, a->active_tasks_count));
}

static reported_tasks report(uint32_t mask, int32_t *partitions)
{
    reported_tasks tasks = {.subtopology_id = SLICE_LIT(SUBTOPOLOGY), .partitions = partitions};
    for (int i = 0; i < PLAN_GROUP_PARTITIONS; i++)
        if (mask & (1U << i))
            partitions[tasks.partitions_count++] = i;
    return tasks;
}

static void send_heartbeat(struct member *m, int32_t epoch)
{
    int32_t partitions[2][PLAN_GROUP_PARTITIONS];
    reported_tasks active = report(m->owned, partitions[0]);
    reported_tasks standby = report(m->joined ? m->standby : 0, partitions[1]);
    struct kp_streams_group_heartbeat_request_topic_info changelog = {.name =
                                                                          slice_str(PLAN_GROUP_TOPIC_NAME)};
    struct kp_streams_group_heartbeat_request_subtopology subtopology = {.subtopology_id =
                                                                             SLICE_LIT(SUBTOPOLOGY),
                                                                         .source_topics = &changelog.name,
                                                                         .source_topics_count = 1,
                                                                         .state_changelog_topics = &changelog,
                                                                         .state_changelog_topics_count = 1};
    struct kp_streams_group_heartbeat_request_topology topology = {.subtopologies = &subtopology,
                                                                   .subtopologies_count = 1};
    char process[] = {(char)('a' + m->client->number / 2), 0};
    struct kp_streams_group_heartbeat_request q = {.group_id = slice_str(MEMBER_GROUP),
                                                   .member_id = slice_str(m->id),
                                                   .member_epoch = epoch,
                                                   .rebalance_timeout_ms = SIM_GROUP_SESSION_MS,
                                                   .topology = epoch == 0 ? &topology : NULL,
                                                   .process_id = slice_str(process),
                                                   .active_tasks = &active,
                                                   .active_tasks_count = active.partitions_count > 0,
                                                   .standby_tasks = &standby,
                                                   .standby_tasks_count = standby.partitions_count > 0};
    member_ask(m, KP_API_STREAMS_GROUP_HEARTBEAT, 1, &q, on_heartbeat);
}

static void heartbeat(struct member *m)
{
    if (m->id[0] == 0)
        (void)snprintf(m->id, sizeof m->id, "m%llx", (unsigned long long)client_random(m->client));
    send_heartbeat(m, m->joined ? m->epoch : 0);
}

static void leave(struct member *m)
{
    send_heartbeat(m, -1);
}

const struct member_protocol streams_protocol = {.heartbeat = heartbeat, .leave = leave};
