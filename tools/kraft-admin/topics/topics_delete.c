// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics delete, and its preview: the records that would go, and the groups that read them.
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/topics/impact_facts.h"

#define PREVIEW_MS 5000    // for finding the groups
#define PREVIEW_TOPICS 200 // that are looked at together

static const struct {
    const char *topic, *loss;
} internal[] = {
    {TOPIC_CONSUMER_OFFSETS, "all groups lost their committed offsets and will restart at auto.offset.reset"},
    {TOPIC_TRANSACTION_STATE, "all transactional ids are lost, and open transactions block "
                              "read_committed consumers until you abort them"},
    {TOPIC_SHARE_GROUP_STATE, "all share groups lost their delivery state"},
};
#define INTERNAL_COUNT (sizeof internal / sizeof *internal)

// ---- preview

// Adds the group to the rows of the topics that it has offsets in or is assigned.
static void add_reader(struct group_client *g, const struct group_entry *e, json_t *rows)
{
    groups_add_owners(e->offsets, e->described);
    json_t *topics = group_topics(g, e->offsets);
    for (size_t i = 0; i < json_array_size(topics); i++)
        for (size_t k = 0; k < json_array_size(rows); k++)
            if (strcmp(field_text(json_array_get(topics, i), "name"),
                       field_text(json_array_get(rows, k), "topic")) == 0)
                json_array_append_new(json_object_get(json_array_get(rows, k), "groups"), json_string(e->id));
}

static bool add_readers(struct admin *a, json_t *rows)
{
    struct group_client g;
    json_t *found = NULL;
    bool is_open = !group_open(&g, a).failed;
    g.patience = ADMIN_OPTIONAL_WITHIN(PREVIEW_MS);
    bool complete = is_open && !group_list_all(&g, &found).failed;
    json_t *groups = json_incref(group_sorted(&g, found, "group"));
    g.patience.limits.deadline_ms = kclient_now_ms() + PREVIEW_MS;
    for (size_t next = 0; next < json_array_size(groups); group_release(&g)) {
        struct group_batch batch = group_batch_next(&g, groups, &next);
        (void)groups_lookup_members(&g, batch);
        (void)groups_read_offsets(&g, batch, COMMITS_PLAIN);
        complete &= group_batch_status(batch, ADMIN_OK) == ADMIN_OK;
        batch = group_batch_where(&g, batch, NULL);
        for (size_t i = 0; i < batch.count; i++)
            add_reader(&g, batch.at[i], rows);
    }
    json_decref(groups);
    group_close(&g);
    return complete;
}

static json_t *preview_row(const named_topic *topic, const struct partition_offset *start,
                           const struct partition_offset *end)
{
    json_int_t records = 0;
    bool partial = false;
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        bool known = !start[i].error && !end[i].error;
        records += known ? end[i].offset - start[i].offset : 0;
        partial |= !known;
    }
    return json_pack("{s:o, s:b, s:i, s:I, s:b, s:[]}", "topic", admin_text(topic->name), "dry_run", true,
                     "partitions", topic->partitions_count, "records", records, "records_partial", partial,
                     "groups");
}

static bool may_be_protected(const struct kp_describe_configs_response *configs, struct slice topic)
{
    const struct kp_describe_configs_response_describe_configs_result *r = configs_find_topic(configs, topic);
    for (int32_t i = 0; r && i < r->configs_count; i++)
        if (slice_equal_str(r->configs[i].name, PROTECTED_KEY))
            return protection_is_on(r->configs[i].value);
    return r == NULL;
}

// Adds a row for each topic that could be deleted. One that has an obstacle is asked for alone, for the
// reason.
static int preview_some(struct admin *a, const json_t *names, json_t *rows)
{
    named_topic topics[PREVIEW_TOPICS] = {0};
    const named_topic **found;
    struct kp_describe_configs_response configs;
    const struct admin_patience brief = ADMIN_OPTIONAL_WITHIN(PREVIEW_MS);
    int status = ADMIN_OK;
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(names); i++)
        topics[i].name = slice_str(names_at(names, i));
    configs_fetch_topics(a, brief, topics, json_array_size(names), &configs);
    int rc = admin_find_topics(a, brief, names, &found);
    if (rc != 0 || (rc = kclient_refresh_within(a->client, brief.limits, &a->err)) != 0)
        return admin_failed(a, rc);
    for (size_t i = 0; status != ADMIN_UNREACHABLE && i < json_array_size(names); i++) {
        const char *name = names_at(names, i);
        struct kp_metadata_response m;
        int refused = may_be_protected(&configs, slice_str(name))
                          ? impact_check_protection(a, name, PROTECTED_FROM_DELETION)
                          : ADMIN_OK;
        if (refused != ADMIN_OK)
            status = refused;
        else if (found[i] && found[i]->error_code == KE_NONE)
            topics[count++] = *found[i];
        else if ((rc = admin_find_leaders(a, name, &m)) == 0)
            topics[count++] = m.topics[0];
        else if (rc != ERR_NOTFOUND || !args_flag(&a->args, "if-exists"))
            status = admin_failed(a, rc);
    }
    const struct partition_offset *starts = offsets_try_all(a, brief, topics, count, OFFSET_EARLIEST);
    const struct partition_offset *ends = offsets_try_all(a, brief, topics, count, OFFSET_LATEST);
    for (size_t i = 0, at = 0; i < count; at += (size_t)topics[i++].partitions_count)
        json_array_append_new(rows, preview_row(&topics[i], starts + at, ends + at));
    return status;
}

static int preview(struct admin *a, const json_t *names)
{
    static const struct view view = {
        .line = "would delete topic {topic}: {records_partial?at least :}{records} record{records#} in "
                "{partitions} "
                "partition{partitions#}, read by {groups|no group}{groups_partial? as far as is known:}"};
    json_t *rows = json_array();
    int status = ADMIN_OK;
    json_t *some = json_array();
    for (size_t i = 0; status != ADMIN_UNREACHABLE && i < json_array_size(names); json_array_clear(some)) {
        while (i < json_array_size(names) && json_array_size(some) < PREVIEW_TOPICS)
            json_array_append(some, json_array_get(names, i++));
        int step = preview_some(a, some, rows);
        status = step == ADMIN_OK ? status : step;
    }
    bool partial = json_array_size(rows) > 0 && !add_readers(a, rows);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        json_object_set_new(row, "groups_partial", json_boolean(partial));
        json_array_append(some, json_object_get(row, "topic"));
    }
    impact_of_deletions(a, some, rows);
    json_decref(some);
    (void)admin_print(a, rows, &view);
    return status;
}

// ---- deletion

static void warn_if_internal(struct admin *a, struct slice topic)
{
    for (size_t i = 0; i < INTERNAL_COUNT; i++)
        if (slice_equal_str(topic, internal[i].topic))
            (void)admin_refused(a, "warning: %s was an internal topic: %s", internal[i].topic,
                                internal[i].loss);
}

// Adds the deleted topics to `rows`. If the quota held some back and is worth waiting for, they stay in `q`.
static int delete_some(struct admin *a, struct kp_delete_topics_request *q, const json_t *existed,
                       json_t *rows, int64_t *since_ms)
{
    struct kp_delete_topics_response r;
    int rc = admin_call(a, KP_API_DELETE_TOPICS, q, &r), status = ADMIN_OK;
    int32_t asked = q->topics_count;
    q->topics_count = q->topic_names_count = 0;
    if (rc)
        return admin_failed(a, rc);
    bool throttled = false;
    for (int32_t i = 0; i < r.responses_count; i++)
        throttled = throttled || r.responses[i].error_code == KE_THROTTLING_QUOTA_EXCEEDED;
    bool again =
        throttled && admin_report(a, admin_wait_for_quota(a, r.throttle_time_ms, since_ms)) == ADMIN_OK;
    for (int32_t i = 0; i < r.responses_count; i++) {
        struct kp_delete_topics_response_deletable_topic_result *t = &r.responses[i];
        if (t->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION && a->was_repeated &&
            json_object_getn(existed, (const char *)t->name.data, t->name.len))
            t->error_code = KE_NONE; // the first attempt has deleted it
        if (t->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION && args_flag(&a->args, "if-exists"))
            continue;
        if (t->error_code == KE_THROTTLING_QUOTA_EXCEEDED && again && q->topics_count < asked) {
            q->topics[q->topics_count++].name = q->topic_names[q->topic_names_count++] = t->name;
        } else if (t->error_code) {
            status = admin_refusal(a, t->name, t->error_code, t->error_message);
        } else {
            warn_if_internal(a, t->name);
            json_array_append_new(rows, json_pack("{s:o}", "topic", admin_text(t->name)));
        }
    }
    return status;
}

static int delete_named(struct admin *a, const json_t *names, json_t *rows)
{
    size_t count = json_array_size(names);
    const named_topic **before;
    json_t *existed = json_object();
    (void)admin_find_topics(a, ADMIN_NEEDED, names, &before);
    struct kp_delete_topics_request q;
    kp_delete_topics_request_init(&q);
    q.topics = arena_zalloc(&a->arena, (count + 1) * sizeof *q.topics);
    q.topic_names = arena_zalloc(&a->arena, (count + 1) * sizeof *q.topic_names); // for servers before v6
    q.topics_count = q.topic_names_count = (int32_t)count;
    q.timeout_ms = TOPICS_WAIT_MS;
    for (size_t i = 0; i < count; i++) {
        kp_delete_topics_request_delete_topic_state_init(&q.topics[i]);
        q.topics[i].name = q.topic_names[i] = slice_str(names_at(names, i));
        if (before[i] && before[i]->error_code == KE_NONE)
            json_object_set_new(existed, names_at(names, i), json_true());
    }
    int status = ADMIN_OK;
    for (int64_t since_ms = 0; q.topics_count > 0;) {
        int step = delete_some(a, &q, existed, rows, &since_ms);
        status = step == ADMIN_OK ? status : step;
    }
    json_decref(existed);
    return status;
}

int topics_delete_one(struct admin *a, const char *name)
{
    json_t *names = json_pack("[o]", admin_text(slice_str(name))), *rows = json_array();
    int status = delete_named(a, names, rows);
    json_decref(names);
    json_decref(rows);
    return status;
}

static int delete_all(struct admin *a, const json_t *names)
{
    static const struct view view = {.line = "deleted topic {topic}"};
    json_t *rows = json_array();
    int status = delete_named(a, names, rows);
    if (status == ADMIN_UNREACHABLE && json_array_size(rows) == 0)
        json_decref(rows);
    else
        (void)admin_print(a, rows, &view);
    return status;
}

int topics_delete(struct admin *a)
{
    json_t *names = NULL;
    if (!args_flag(&a->args, "topic"))
        return admin_usage(a, "--topic is needed");
    int status = names_select(a, NAMES_TOPIC, !args_flag(&a->args, "if-exists"), &names);
    if (status != ADMIN_OK)
        return status;
    return args_flag(&a->args, "dry-run") ? preview(a, names) : delete_all(a, names);
}
