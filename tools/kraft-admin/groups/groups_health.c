// SPDX-License-Identifier: Apache-2.0
// Finds commits beyond the end of a log, as a restore or a loss leaves them. No single node has both figures.
//
// Groups are read in batches, and the ends of a batch after its commits, so that no consumer can overtake
// them.
#include "tools/kraft-admin/groups/groups_health.h"

#include "core/protocol/gen/list_groups_request.h"
#include "core/protocol/gen/list_groups_response.h"
#include "tools/kraft-admin/session/group_batch.h"
#include "tools/kraft-admin/topics/topics.h"

static int fail_unless_denied(struct admin *a, node_id broker, int error)
{
    if (error == KE_NONE || error == KE_GROUP_AUTHORIZATION_FAILED || error == KE_GROUP_ID_NOT_FOUND)
        return 0;
    return err_set(&a->err, ERR_AGAIN, "broker %d: %s", broker, kafka_error_name(error));
}

static void judge_commits(const struct group_entry *e, struct problems *found)
{
    for (void *it = json_object_iter(e->offsets); it; it = json_object_iter_next(e->offsets, it)) {
        const json_t *row = json_object_iter_value(it);
        const char *topic = field_text(row, "topic");
        partition_id index = (partition_id)field_number(row, "partition");
        long long committed = field_number(row, "committed_offset");
        long long end = field_number(row, "end_offset");
        if (end >= 0 && committed > end)
            problems_add(found, PROBLEM_COMMIT_BEYOND_END,
                         (struct problem_subject){.node = -1, .topic = slice_str(topic), .partition = index},
                         "%s in %s-%d (%lld, end %lld)", e->id, topic, index, committed, end);
    }
}

static int check_batch(struct group_client *g, struct group_batch batch, struct problems *found)
{
    const struct offsets_query latest = {.into = "end_offset", .timestamp = OFFSET_LATEST};
    batch.patience = KCLIENT_BRIEF;
    int rc = group_batch_try_commits(g, batch, COMMITS_PLAIN).err;
    for (size_t i = 0; rc == 0 && i < batch.count; i++)
        rc = fail_unless_denied(g->a, batch.at[i]->coordinator, batch.at[i]->error);
    if (rc == 0 && group_list_offsets(g, group_batch_rows(g, batch), &latest).failed)
        rc = ERR_STATE;
    for (size_t i = 0; rc == 0 && i < batch.count; i++)
        judge_commits(batch.at[i], found);
    json_array_clear(g->held); // group_release would free the findings too
    return rc;
}

static int list_groups(struct admin *a, json_t *groups)
{
    const struct kp_list_groups_request all = {0};
    for (const struct kclient_node_call *call = admin_ask_all(a, ADMIN_OPTIONAL, KP_API_LIST_GROUPS, &all);
         call; call = call->next) {
        struct kp_list_groups_response r;
        int rc = admin_answer(a, call, &r);
        if (rc != 0 || (rc = fail_unless_denied(a, call->node, r.error_code)) != 0)
            return rc;
        for (int32_t i = 0; i < r.groups_count; i++)
            json_array_append_new(groups,
                                  json_pack("{s:o, s:i}", "group",
                                            json_stringn_nocheck((const char *)r.groups[i].group_id.data,
                                                                 r.groups[i].group_id.len),
                                            "coordinator", call->node));
    }
    admin_sort(groups, "group"); // so that all coordinators work on each batch
    return 0;
}

int groups_check_health(struct admin *a, struct problems *found)
{
    struct group_client g = {.a = a, .patience = ADMIN_OPTIONAL, .coordinator = -1, .held = json_array()};
    int64_t deadline_ms = kclient_now_ms() + a->timeout_ms;
    json_t *groups = json_array();
    int rc = list_groups(a, groups);
    for (size_t next = 0; rc == 0 && next < json_array_size(groups);)
        rc = kclient_now_ms() < deadline_ms
                 ? check_batch(&g, group_batch_next(&g, groups, &next), found)
                 : err_set(&a->err, ERR_TOO_LARGE, "reading them all needs a longer --timeout");
    json_decref(groups);
    group_close(&g);
    return rc;
}
