// SPDX-License-Identifier: Apache-2.0
// Finds commits beyond the end of a log, as a restore or a loss leaves them. No single node has both figures.
//
// Groups are read in batches, and the ends of a batch after its commits, so that no consumer can overtake
// them.
#include "tools/kraft-admin/groups/groups_health.h"

#include "core/protocol/gen/list_groups_request.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/topics/topics.h"

#define OFFSET_FETCH_VERSION 8 // several groups, topics by name
#define BATCH_GROUPS 200

typedef struct kp_offset_fetch_response_offset_fetch_response_group group_commits;

struct commit_check {
    struct group_client g;
    struct problems *found;
    int64_t deadline_ms;
};

static int fail_unless_denied(struct admin *a, node_id broker, int16_t error)
{
    if (error == KE_NONE || error == KE_GROUP_AUTHORIZATION_FAILED || error == KE_GROUP_ID_NOT_FOUND)
        return 0;
    return err_set(&a->err, ERR_AGAIN, "broker %d: %s", broker, kafka_error_name(error));
}

static void add_partitions(struct admin *a, const group_commits *group, json_t *table)
{
    for (int32_t i = 0; i < group->topics_count; i++) {
        const struct kp_offset_fetch_response_offset_fetch_response_topics *t = &group->topics[i];
        const char *topic = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(t->name));
        for (int32_t k = 0; k < t->partitions_count; k++)
            (void)group_row(table, topic, t->partitions[k].partition_index);
    }
}

static void judge_commits(struct commit_check *c, const group_commits *group, const json_t *ends)
{
    for (int32_t i = 0; i < group->topics_count; i++) {
        const struct kp_offset_fetch_response_offset_fetch_response_topics *t = &group->topics[i];
        const char *topic = arena_printf(&c->g.a->arena, SLICE_FMT, SLICE_ARG(t->name));
        for (int32_t k = 0; k < t->partitions_count; k++) {
            partition_id index = t->partitions[k].partition_index;
            long long committed = t->partitions[k].committed_offset;
            long long end = field_number(group_find_row(ends, topic, index), "end_offset");
            if (end >= 0 && committed > end)
                problems_add(c->found, PROBLEM_COMMIT_BEYOND_END,
                             (struct problem_subject){.node = -1, .topic = t->name, .partition = index},
                             SLICE_FMT " in %s-%d (%lld, end %lld)", SLICE_ARG(group->group_id), topic, index,
                             committed, end);
        }
    }
}

static int check_batch(struct commit_check *c, node_id broker, const struct kp_offset_fetch_request *q)
{
    struct admin *a = c->g.a;
    struct kp_offset_fetch_response r;
    if (kclient_now_ms() >= c->deadline_ms)
        return err_set(&a->err, ERR_TOO_LARGE, "reading them all needs a longer --timeout");
    int rc = admin_call_node(a, broker, KP_API_OFFSET_FETCH, OFFSET_FETCH_VERSION, q, &r);
    json_t *ends = group_hold(&c->g, json_object());
    for (int32_t i = 0; rc == 0 && i < r.groups_count; i++) {
        rc = fail_unless_denied(a, broker, r.groups[i].error_code);
        add_partitions(a, &r.groups[i], ends);
    }
    const struct offsets_query latest = {.into = "end_offset", .timestamp = OFFSET_LATEST};
    if (rc == 0 && group_list_offsets(&c->g, ends, &latest) != ADMIN_OK)
        rc = ERR_STATE;
    for (int32_t i = 0; rc == 0 && i < r.groups_count; i++)
        judge_commits(c, &r.groups[i], ends);
    json_array_clear(c->g.held); // group_release would free the findings too
    return rc;
}

static int check_broker(struct commit_check *c, node_id broker)
{
    struct admin *a = c->g.a;
    struct kp_list_groups_response r;
    int rc = admin_call_node(a, broker, KP_API_LIST_GROUPS, -1, &(struct kp_list_groups_request){0}, &r);
    if (rc == 0)
        rc = fail_unless_denied(a, broker, r.error_code);
    struct kp_offset_fetch_request_offset_fetch_request_group batch[BATCH_GROUPS];
    for (int32_t next = 0; rc == 0 && next < r.groups_count;) {
        struct kp_offset_fetch_request q = {.groups = batch};
        while (q.groups_count < BATCH_GROUPS && next < r.groups_count)
            batch[q.groups_count++] = (struct kp_offset_fetch_request_offset_fetch_request_group){
                .group_id = r.groups[next++].group_id, .member_epoch = -1, .topics_count = -1};
        rc = check_batch(c, broker, &q);
    }
    return rc;
}

int groups_check_health(struct admin *a, struct problems *found)
{
    struct commit_check c = {.g = {.a = a, .coordinator = -1, .held = json_array()},
                             .found = found,
                             .deadline_ms = kclient_now_ms() + a->timeout_ms};
    bool was_muted = a->muted;
    a->muted = true;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < a->client->brokers_count; i++)
        rc = check_broker(&c, a->client->brokers[i].id);
    a->muted = was_muted;
    group_close(&c.g);
    return rc;
}
