// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics delete, and its preview: the records that would go, and the groups that read them.
#include "core/metadata/topic_name.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/session/names.h"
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

// Adds the group to the readers of the topics that it has offsets in or is assigned. `readers` has an array
// under the name of each topic.
static void add_reader(struct group_client *g, const struct group_entry *e, json_t *readers)
{
    groups_add_owners(e->offsets, e->described);
    json_t *topics = group_topics(g, e->offsets);
    for (size_t i = 0; i < json_array_size(topics); i++) {
        json_t *groups = json_object_get(readers, field_text(json_array_get(topics, i), "name"));
        if (groups)
            json_array_append_new(groups, json_string(e->id));
    }
}

static bool add_readers(struct admin *a, json_t *rows)
{
    struct group_client g;
    json_t *found = NULL, *readers = json_object(), *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        json_object_set(readers, field_text(row, "topic"), json_object_get(row, "groups"));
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
            add_reader(&g, batch.at[i], readers);
    }
    json_decref(readers);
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

static struct bulk deletions_of(struct admin *a, const json_t *names, const named_topic **found)
{
    struct bulk b = bulk_create(a, json_array_size(names));
    for (size_t i = 0; i < b.count; i++)
        *b.changes[i] = (struct bulk_change){.name = slice_str(names_at(names, i)), .what = found[i]};
    b.validate_only = admin_is_dry(a);
    return b;
}

// Adds a row for each topic that could be deleted. One that has an obstacle is asked for alone, for the
// reason.
static int preview_some(struct admin *a, const json_t *names, json_t *rows)
{
    named_topic topics[PREVIEW_TOPICS] = {0};
    const named_topic **found;
    const struct admin_patience brief = ADMIN_OPTIONAL_WITHIN(PREVIEW_MS);
    int status = ADMIN_OK;
    size_t count = 0;
    int rc = admin_find_topics(a, brief, names, &found);
    if (rc != 0 || (rc = kclient_refresh_within(a->client, brief.limits, &a->err)) != 0)
        return admin_failed(a, rc);
    const struct bulk b = deletions_of(a, names, found);
    status = admin_report(a, topics_send_deletions(a, &b));
    for (size_t i = 0; status != ADMIN_UNREACHABLE && i < json_array_size(names); i++) {
        const char *name = names_at(names, i);
        struct kp_metadata_response m;
        if (b.changes[i]->state == BULK_REFUSED)
            status = admin_report(a, b.changes[i]->refusal);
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

static int delete_all(struct admin *a, const json_t *names)
{
    static const struct view view = {.line = "deleted topic {topic}"};
    const named_topic **before;
    (void)admin_find_topics(a, ADMIN_NEEDED, names, &before);
    const struct bulk b = deletions_of(a, names, before);
    struct admin_result sent = topics_send_deletions(a, &b);
    json_t *rows = json_array();
    for (size_t i = 0; i < b.count; i++) {
        struct bulk_change *c = b.changes[i];
        if (c->state == BULK_MADE) {
            warn_if_internal(a, c->name);
            json_array_append_new(rows, json_pack("{s:o}", "topic", admin_text(c->name)));
        } else if (c->refusal.error == KE_UNKNOWN_TOPIC_OR_PARTITION && args_flag(&a->args, "if-exists")) {
            c->refusal = ADMIN_SUCCESS;
        }
    }
    int status = admin_report(a, bulk_failures(&b, sent));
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
