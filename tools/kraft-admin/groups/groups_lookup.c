// SPDX-License-Identifier: Apache-2.0
// Finds the type, state and members of groups. Each type has an API of its own, so they are tried in turn.
#include "core/base/strbuf.h"
#include "core/protocol/gen/consumer_group_describe_request.h"
#include "core/protocol/gen/consumer_protocol_assignment.h"
#include "core/protocol/gen/describe_groups_request.h"
#include "core/protocol/gen/share_group_describe_request.h"
#include "core/protocol/gen/streams_group_describe_request.h"
#include "tools/kraft-admin/groups/groups.h"

#define DESCRIBE_GROUPS_VERSION 5 // an unknown group is "Dead", not an error

// Adds what a member is assigned, as a list and as text such as "orders:0,1 refunds:2".
static void add_assignment(json_t *member, const json_t *topics, const char *name_key)
{
    struct strbuf text = {0};
    json_t *list = json_array(), *topic, *p;
    for (size_t i = 0; (topic = json_array_get(topics, i)); i++) {
        json_array_append_new(list, json_pack("{s:s, s:O}", "topic", field_text(topic, name_key),
                                              "partitions", json_object_get(topic, "partitions")));
        strbuf_printf(&text, "%s%s", i ? " " : "", field_text(topic, name_key));
        for (size_t k = 0; (p = field_at(topic, "partitions", k)); k++)
            strbuf_printf(&text, "%c%lld", k ? ',' : ':', json_integer_value(p));
    }
    json_object_set_new(member, "assignment", list);
    json_object_set_new(member, "assignment_text", json_string(strbuf_text(&text)));
    strbuf_fini(&text);
}

static json_t *group_of(struct group_client *g, const struct group_entry *e, const char *type)
{
    const json_t *d = e->answer;
    bool classic = strcmp(type, "classic") == 0;
    const char *protocol_type = classic ? field_text(d, "protocolType") : type;
    json_t *members = group_hold(g, json_object()), *m;
    for (size_t i = 0; (m = field_at(d, "members", i)); i++) {
        json_t *member =
            json_pack("{s:s, s:O?, s:s, s:s}", "member_id", field_text(m, "memberId"), "instance_id",
                      json_object_get(m, classic ? "groupInstanceId" : "instanceId"), "client_id",
                      field_text(m, "clientId"), "host", field_text(m, "clientHost"));
        const json_t *topics = json_object_get(json_object_get(m, "assignment"), "topicPartitions");
        if (classic && strcmp(protocol_type, "consumer") == 0)
            topics = json_object_get(group_unpack(g, &kp_consumer_protocol_assignment_type,
                                                  json_object_get(m, "memberAssignment")),
                                     "assignedPartitions");
        add_assignment(member, topics, classic ? "topic" : "topicName");
        if (strcmp(type, "streams") == 0)
            streams_member_add_tasks(member, m);
        json_object_set_new(members, field_text(m, "memberId"), member);
    }
    return group_hold(g,
                      json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:i, s:O}", "group", e->id, "type", type,
                                "protocol_type", protocol_type, "state", field_text(d, "groupState"),
                                "assignor", field_text(d, classic ? "protocolData" : "assignorName"),
                                "coordinator", e->coordinator, "member_count", (int)json_object_size(members),
                                "members", group_sorted(g, members, "member_id")));
}

// While share groups or streams groups are turned off, only ListGroups shows them.
static bool is_listed_as(struct group_client *g, const struct group_entry *e, const char *type)
{
    json_t *r, *listed;
    if (group_call_node(g, e->coordinator, KP_API_LIST_GROUPS, LIST_GROUPS_VERSION,
                        json_pack("{s:[s]}", "typesFilter", type), &r) != 0)
        return false;
    for (size_t i = 0; (listed = field_at(r, "groups", i)); i++)
        if (strcmp(field_text(listed, "groupId"), e->id) == 0)
            return true;
    return false;
}

static const void *ask_classic(struct slice *ids, int32_t count, struct arena *arena)
{
    const struct kp_describe_groups_request q = {.groups = ids, .groups_count = count};
    return arena_dup(arena, &q, sizeof q);
}

static const void *ask_consumer(struct slice *ids, int32_t count, struct arena *arena)
{
    const struct kp_consumer_group_describe_request q = {.group_ids = ids, .group_ids_count = count};
    return arena_dup(arena, &q, sizeof q);
}

static const void *ask_share(struct slice *ids, int32_t count, struct arena *arena)
{
    const struct kp_share_group_describe_request q = {.group_ids = ids, .group_ids_count = count};
    return arena_dup(arena, &q, sizeof q);
}

static const void *ask_streams(struct slice *ids, int32_t count, struct arena *arena)
{
    const struct kp_streams_group_describe_request q = {.group_ids = ids, .group_ids_count = count};
    return arena_dup(arena, &q, sizeof q);
}

static const struct group_kind {
    const char *type;
    struct group_api api;
    bool may_be_off;
} kinds[] = {
    {"classic", {KP_API_DESCRIBE_GROUPS, DESCRIBE_GROUPS_VERSION, "groups", ask_classic, false}, false},
    {"consumer", {KP_API_CONSUMER_GROUP_DESCRIBE, 0, "groups", ask_consumer, true}, false},
    {"share", {KP_API_SHARE_GROUP_DESCRIBE, SHARE_GROUP_DESCRIBE_VERSION, "groups", ask_share, true}, true},
    {"streams",
     {KP_API_STREAMS_GROUP_DESCRIBE, STREAMS_GROUP_DESCRIBE_VERSION, "groups", ask_streams, true},
     true},
};

static bool is_of_kind(struct group_client *g, const struct group_entry *e, const struct group_kind *kind)
{
    if (e->error == KE_UNSUPPORTED_VERSION)
        return kind->may_be_off && e->answer && is_listed_as(g, e, kind->type);
    if (kind->api.key == KP_API_DESCRIBE_GROUPS && strcmp(field_text(e->answer, "groupState"), "Dead") == 0)
        return false;
    return e->error != KE_GROUP_ID_NOT_FOUND;
}

static bool is_unknown(const struct group_entry *e)
{
    return e->described == NULL;
}

static struct admin_result lookup_kind(struct group_client *g, struct group_batch batch,
                                       const struct group_kind *kind)
{
    struct group_batch found = group_batch_where(g, batch, is_unknown);
    struct admin_result all = group_batch_call(g, found, &kind->api);
    size_t count = 0;
    for (size_t i = 0; i < found.count; i++)
        if (found.at[i]->status == ADMIN_OK && is_of_kind(g, found.at[i], kind))
            found.at[count++] = found.at[i];
    found.count = count;
    (void)admin_result_add(&all, group_batch_check(g, found));
    found = group_batch_where(g, found, NULL);
    struct admin_result result = kind->api.key == KP_API_STREAMS_GROUP_DESCRIBE
                                     ? streams_groups_add_partitions(g, found)
                                     : ADMIN_SUCCESS;
    for (size_t i = 0; i < found.count; i++) {
        found.at[i]->status = admin_status_unreported(result);
        found.at[i]->share = kind->api.key == KP_API_SHARE_GROUP_DESCRIBE;
        found.at[i]->described = group_of(g, found.at[i], kind->type);
    }
    (void)admin_result_add(&all, result);
    return all;
}

struct admin_result groups_lookup(struct group_client *g, struct group_batch batch)
{
    struct admin_result all = ADMIN_SUCCESS;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        (void)admin_result_add(&all, lookup_kind(g, batch, &kinds[i]));
    return all;
}

static bool may_have_members(const struct group_entry *e)
{
    return strcmp(field_text(e->summary, "state"), "Empty") != 0;
}

struct admin_result groups_lookup_members(struct group_client *g, struct group_batch batch)
{
    return groups_lookup(g, group_batch_where(g, batch, may_have_members));
}

struct admin_result group_lookup(struct group_client *g, json_t **out)
{
    struct group_batch one = group_batch_of_one(g);
    struct admin_result result = groups_lookup(g, one);
    *out = one.at[0]->described;
    g->share = one.at[0]->share;
    (void)group_batch_end_one(g, one);
    return result;
}

static bool is_share_group(const struct group_entry *e)
{
    return e->share;
}

bool group_has_commits(const struct group_entry *e)
{
    return !e->share;
}

struct admin_result groups_read_offsets(struct group_client *g, struct group_batch batch,
                                        enum commit_detail detail)
{
    struct admin_result all =
        group_batch_read_commits(g, group_batch_where(g, batch, group_has_commits), detail);
    (void)admin_result_add(&all, share_groups_read_offsets(g, group_batch_where(g, batch, is_share_group)));
    return all;
}
