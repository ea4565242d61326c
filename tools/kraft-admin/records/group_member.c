// SPDX-License-Identifier: Apache-2.0
// Joins a classic group, assigns its partitions when elected, commits and leaves.
#include "tools/kraft-admin/records/group_member.h"

#include "core/protocol/gen/consumer_protocol_assignment.h"
#include "core/protocol/gen/consumer_protocol_subscription.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/topics/topics.h"

#define JOIN_GROUP_VERSION 5
#define SYNC_GROUP_VERSION 3
#define HEARTBEAT_VERSION 3
#define SESSION_TIMEOUT_MS 45000 // the Java consumer's defaults
#define REBALANCE_TIMEOUT_MS 300000

int member_open(struct group_member *m, struct admin *a, json_t *subscribed)
{
    *m = (struct group_member){.subscribed = subscribed, .id = json_string(""), .generation = -1};
    return admin_report(a, group_open(&m->client, a));
}

void member_close(struct group_member *m)
{
    struct group_client *g = &m->client;
    json_t *r;
    if (json_string_length(m->id) && g->coordinator >= 0) // if this fails, the session times out
        (void)group_call_node(g, g->coordinator, KP_API_LEAVE_GROUP, LEAVE_GROUP_VERSION,
                              json_pack("{s:s, s:[{s:O}]}", "groupId", g->id, "members", "memberId", m->id),
                              &r);
    json_decref(m->id);
    json_decref(m->topics);
    group_close(g);
}

// Sends a request in the member's name. Errors that call for a rejoin only set `rebalancing`.
static int call(struct group_member *m, int api_key, int version, json_t *request, json_t **response)
{
    json_object_set_new(request, "groupId", json_string(m->client.id));
    json_object_set(request, "memberId", m->id);
    json_object_set_new(request,
                        api_key == KP_API_OFFSET_COMMIT ? "generationIdOrMemberEpoch" : "generationId",
                        json_integer(m->generation));
    m->client.extra_wait_ms =
        api_key == KP_API_JOIN_GROUP || api_key == KP_API_SYNC_GROUP ? REBALANCE_TIMEOUT_MS : 0;
    int status = admin_report(m->client.a, group_call(&m->client, api_key, version, request, response)),
        error = group_error(*response);
    m->client.extra_wait_ms = 0;
    if (error == KE_UNKNOWN_MEMBER_ID)
        json_string_set(m->id, "");
    else if (*field_text(*response, "memberId"))
        json_string_set(m->id, field_text(*response, "memberId"));
    bool rejoin = error == KE_UNKNOWN_MEMBER_ID || error == KE_MEMBER_ID_REQUIRED ||
                  error == KE_ILLEGAL_GENERATION || error == KE_REBALANCE_IN_PROGRESS;
    m->rebalancing |= rejoin;
    return status || rejoin ? status : admin_report(m->client.a, group_check(&m->client, *response));
}

// ---- the range assignor

// Gives each topic's row in m->topics the "subscribers", by member id, and each member an empty "share".
static void collect_subscriptions(struct group_member *m, const json_t *joined)
{
    json_t *member, *name;
    m->topics = json_object();
    for (size_t i = 0; (member = field_at(joined, "members", i)); i++) {
        const json_t *subscription = group_unpack(&m->client, &kp_consumer_protocol_subscription_type,
                                                  json_object_get(member, "metadata"));
        json_object_set_new(member, "share", json_array());
        for (size_t k = 0; (name = field_at(subscription, "topics", k)); k++) {
            json_t *row = group_row(m->topics, json_string_value(name), 0);
            if (!json_object_get(row, "subscribers"))
                json_object_set_new(row, "subscribers", json_object());
            json_object_set(json_object_get(row, "subscribers"), field_text(member, "memberId"), member);
        }
    }
}

static void assign_topic(const char *topic, const json_t *existing, const json_t *subscribers)
{
    size_t partitions = 0, next = 0, count = json_array_size(subscribers);
    while (group_find_row(existing, topic, (int64_t)partitions))
        partitions++;
    for (size_t i = 0; i < count && next < partitions; i++) {
        json_t *range = json_array();
        for (size_t n = partitions / count + (i < partitions % count); n > 0; n--)
            json_array_append_new(range, json_integer((json_int_t)next++));
        json_array_append_new(json_object_get(json_array_get(subscribers, i), "share"),
                              json_pack("{s:s, s:o}", "topic", topic, "partitions", range));
    }
}

static int assign(struct group_member *m, const json_t *joined, json_t *assignments)
{
    struct group_client *g = &m->client;
    json_t *existing, *member;
    collect_subscriptions(m, joined);
    int status = admin_report(g->a, group_partitions(g, m->topics, &existing));
    m->partitions = json_object_size(existing);
    for (void *it = json_object_iter(m->topics); it; it = json_object_iter_next(m->topics, it)) {
        const json_t *row = json_object_iter_value(it);
        assign_topic(field_text(row, "topic"), existing,
                     group_sorted(g, json_object_get(row, "subscribers"), "memberId"));
    }
    for (size_t i = 0; (member = field_at(joined, "members", i)); i++) {
        json_t *bytes =
            group_pack(g, &kp_consumer_protocol_assignment_type,
                       json_pack("{s:O}", "assignedPartitions", json_object_get(member, "share")));
        json_array_append_new(assignments, json_pack("{s:s, s:O}", "memberId", field_text(member, "memberId"),
                                                     "assignment", bytes));
    }
    return status;
}

// ---- joining

static int join_and_sync(struct group_member *m, json_t **synced)
{
    struct group_client *g = &m->client;
    json_t *joined, *assignments = group_hold(g, json_array());
    json_t *subscription =
        group_pack(g, &kp_consumer_protocol_subscription_type, json_pack("{s:O}", "topics", m->subscribed));
    json_decref(m->topics);
    m->topics = NULL;
    m->rebalancing = false;
    int status = call(m, KP_API_JOIN_GROUP, JOIN_GROUP_VERSION,
                      json_pack("{s:i, s:i, s:s, s:[{s:s, s:O}]}", "sessionTimeoutMs", SESSION_TIMEOUT_MS,
                                "rebalanceTimeoutMs", REBALANCE_TIMEOUT_MS, "protocolType", "consumer",
                                "protocols", "name", "range", "metadata", subscription),
                      &joined);
    if (status || m->rebalancing)
        return status;
    m->generation = field_number(joined, "generationId");
    if (json_equal(json_object_get(joined, "leader"), m->id) && (status = assign(m, joined, assignments)))
        return status;
    return call(m, KP_API_SYNC_GROUP, SYNC_GROUP_VERSION, json_pack("{s:O}", "assignments", assignments),
                synced);
}

// A commit with an epoch may lie beyond the end: the first fetch then finds where the log was truncated.
static void resume(struct group_client *g, json_t *row, const json_t *commit)
{
    json_int_t offset = field_number(commit, "committed_offset");
    json_int_t epoch = field_number(commit, "committed_epoch");
    // librdkafka commits nothing while it reads records of an earlier epoch than the stored one. So the
    // leader's epoch, which would be committed later, is kept only at the end.
    json_int_t end = field_number(row, "end_offset");
    json_int_t end_epoch = field_number(row, "end_epoch");
    if (field_number(row, "new_offset") < end &&
        field_number(row, "new_offset") > field_number(row, "start_offset"))
        json_object_set_new(row, "new_epoch", json_integer(-1));
    if (offset < 0)
        return;
    if (epoch > end_epoch) // it was copied from another log
        epoch = -1;
    if (epoch < 0 && offset == end)
        epoch = end_epoch;
    if (offset >= field_number(row, "start_offset") && (epoch >= 0 || offset <= end))
        json_object_update_new(
            row, json_pack("{s:I, s:I, s:b}", "new_offset", offset, "new_epoch", epoch, "resumed", true));
    else
        (void)admin_refused(g->a, "%s-%lld: committed offset %lld is outside the log, starting at %lld",
                            field_text(row, "topic"), field_number(row, "partition"), offset,
                            field_number(row, "new_offset"));
}

static int find_positions(struct group_client *g, json_t *table, int64_t place, bool read_committed)
{
    const struct offsets_query queries[] = {
        {.into = "start_offset", .timestamp = OFFSET_EARLIEST, .required = true},
        {.into = "end_offset", .epoch_into = "end_epoch", .timestamp = OFFSET_LATEST, .required = true},
        {.into = "new_offset",
         .epoch_into = "new_epoch",
         .timestamp = place,
         .committed = read_committed,
         .required = true}};
    json_t *committed;
    int status = group_committed_epochs(g, &committed);
    for (size_t i = 0; status == ADMIN_OK && i < sizeof queries / sizeof *queries; i++)
        status = admin_report(g->a, group_list_offsets(g, table, &queries[i]));
    for (void *it = json_object_iter(table); it && status == ADMIN_OK; it = json_object_iter_next(table, it))
        resume(g, json_object_iter_value(it), json_object_get(committed, json_object_iter_key(it)));
    return status;
}

static bool is_subscribed(const struct group_member *m, const json_t *topic)
{
    for (size_t i = 0; i < json_array_size(m->subscribed); i++)
        if (json_equal(json_array_get(m->subscribed, i), topic))
            return true;
    return false;
}

int member_join(struct group_member *m, int64_t place, bool read_committed, json_t **assigned)
{
    struct group_client *g = &m->client;
    json_t *synced = NULL, *topic, *p;
    int status;
    do
        status = join_and_sync(m, &synced);
    while (status == ADMIN_OK && m->rebalancing);
    *assigned = group_hold(g, json_object());
    if (status)
        return status;
    const json_t *assignment =
        group_unpack(g, &kp_consumer_protocol_assignment_type, json_object_get(synced, "assignment"));
    for (size_t i = 0; (topic = field_at(assignment, "assignedPartitions", i)); i++)
        for (size_t k = 0;
             is_subscribed(m, json_object_get(topic, "topic")) && (p = field_at(topic, "partitions", k)); k++)
            (void)group_row(*assigned, field_text(topic, "topic"), json_integer_value(p));
    return find_positions(g, *assigned, place, read_committed);
}

int member_commit(struct group_member *m, json_t *table)
{
    json_t *r;
    if (json_object_size(table) == 0)
        return ADMIN_OK;
    int status = call(m, KP_API_OFFSET_COMMIT, OFFSET_COMMIT_VERSION,
                      json_pack("{s:O}", "topics", group_topics(&m->client, table)), &r);
    if (status == ADMIN_OK && group_error(r))
        (void)admin_refused(m->client.a, "the commit failed with %s; the group will read some records again",
                            kafka_error_name(group_error(r)));
    return status;
}

int member_heartbeat(struct group_member *m)
{
    json_t *r, *existing;
    int status = call(m, KP_API_HEARTBEAT, HEARTBEAT_VERSION, json_object(), &r);
    if (status || !m->topics)
        return status;
    status =
        admin_report(m->client.a, group_partitions(&m->client, m->topics,
                                                   &existing)); // new partitions are the leader's to notice
    m->rebalancing |= json_object_size(existing) != m->partitions;
    return status;
}
