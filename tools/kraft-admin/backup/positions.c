// SPDX-License-Identifier: Apache-2.0
// Reads the committed offsets of all groups for a backup, and commits them for a restore.
#include <fnmatch.h>
#include <strings.h>

#include "core/base/strbuf.h"
#include "core/protocol/gen/list_groups_response.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/session/group_client.h"

#define OFFSET_FETCH_VERSION 7  // one group, topics by name
#define OFFSET_COMMIT_VERSION 8 // topics by name
#define TYPE_NOT_TEXT "not text"

// *out has a row with "type" and "state" for each name, and is the caller's.
static int list_groups(struct group_client *g, json_t **out)
{
    json_t *found = NULL;
    int err = kclient_refresh(g->a->client, &g->a->err);
    int status = err != 0 ? admin_failed(g->a, err) : group_list_cluster(g, group_list_broker, &found);
    *out = json_incref(found);
    return status;
}

static void choose_group(struct group_client *g, const char *name)
{
    group_release(g);
    g->id = name;
    g->coordinator = -1;
}

// ---- backup

static void add_positions(const char *group, const json_t *topic, json_t *by_topic)
{
    json_t *groups = json_object_get(by_topic, field_text(topic, "name")), *p;
    for (size_t i = 0; groups && (p = field_at(topic, "partitions", i)); i++) {
        if (field_number(p, "committedOffset") < 0)
            continue;
        if (!json_object_get(groups, group))
            json_object_set_new(groups, group, json_array());
        json_array_append_new(json_object_get(groups, group),
                              json_pack("{s:I, s:I, s:O?}", "partition", field_number(p, "partitionIndex"),
                                        "offset", field_number(p, "committedOffset"), "metadata",
                                        json_object_get(p, "metadata")));
    }
}

static int read_group(struct group_client *g, json_t *by_topic)
{
    json_t *r, *topic;
    int status = group_call(g, KP_API_OFFSET_FETCH, OFFSET_FETCH_VERSION,
                            json_pack("{s:s, s:n}", "groupId", g->id, "topics"), &r);
    if (status != ADMIN_OK || group_error(r) == KE_GROUP_ID_NOT_FOUND)
        return status;
    if (group_error(r) == KE_GROUP_AUTHORIZATION_FAILED) {
        (void)admin_refused(g->a, "warning: group %s is left out, since this user may not describe it",
                            g->id);
        return ADMIN_OK;
    }
    for (size_t i = 0; (topic = field_at(r, "topics", i)); i++)
        add_positions(g->id, topic, by_topic);
    return group_check(g, r);
}

// JSON has no place for a name that is not text. Such a group gets TYPE_NOT_TEXT, and its bytes are spelled
// out.
static void mark_names(const void *response, json_t *json)
{
    const struct kp_list_groups_response *r = response;
    for (int32_t i = 0; i < r->groups_count; i++) {
        struct slice id = r->groups[i].group_id;
        bool is_text = id.len == 0 || (slice_is_utf8(id) && !memchr(id.data, 0, id.len));
        if (is_text || slice_equal_str(r->groups[i].group_type, "share"))
            continue;
        struct strbuf name = {0};
        for (size_t k = 0; k < id.len; k++)
            strbuf_printf(&name, id.data[k] >= ' ' && id.data[k] <= '~' ? "%c" : "\\x%02x", id.data[k]);
        json_object_update_new(
            field_at(json, "groups", (size_t)i),
            json_pack("{s:s, s:s}", "groupId", strbuf_text(&name), "groupType", TYPE_NOT_TEXT));
        strbuf_fini(&name);
    }
}

int positions_read(struct admin *a, json_t *by_topic, bool *is_partial)
{
    struct group_client g;
    json_t *groups = NULL;
    int status = group_open(&g, a);
    g.take_tags = mark_names;
    status = status != ADMIN_OK ? status : list_groups(&g, &groups);
    g.take_tags = NULL;
    for (void *it = json_object_iter(groups); it && status == ADMIN_OK;
         it = json_object_iter_next(groups, it)) {
        choose_group(&g, json_object_iter_key(it));
        const char *type = field_text(json_object_iter_value(it), "type");
        if (strcmp(type, TYPE_NOT_TEXT) == 0) {
            (void)admin_refused(a,
                                "the offsets of group %s are left out, since its name is not UTF-8 text. "
                                "Give its consumers another group.id, and delete it",
                                g.id);
            *is_partial = true;
        } else if (strcasecmp(type, "share") != 0) {
            status = read_group(&g, by_topic);
        }
    }
    json_decref(groups);
    group_close(&g);
    return status;
}

void positions_limit(struct series *s)
{
    for (void *it = json_object_iter(s->groups); it; it = json_object_iter_next(s->groups, it)) {
        json_t *rows = json_object_iter_value(it);
        for (size_t i = json_array_size(rows); i-- > 0;) {
            json_t *row = json_array_get(rows, i);
            json_int_t index = field_number(row, "partition");
            if (index < 0 || index >= s->partitions_count)
                json_array_remove(rows, i);
            else if (field_number(row, "offset") > s->partitions[index].end)
                json_object_set_new(row, "offset", json_integer(s->partitions[index].end));
        }
    }
}

// ---- restore

static bool is_skipped(const struct admin *a, const char *group)
{
    int next = 0;
    for (const char *pattern; (pattern = args_each(&a->args, "skip-group", &next));)
        if (strcmp(pattern, group) == 0 || fnmatch(pattern, group, 0) == 0)
            return true;
    return false;
}

static int refuse_members(struct admin *a, const struct series *s, const char *group)
{
    return admin_refused(
        a,
        "%s: group %s has members, so its offsets cannot be restored. Stop them, or leave the "
        "group out with --skip-group",
        s->topic, group);
}

int positions_check(struct admin *a, const struct series *s)
{
    struct group_client g;
    json_t *groups = NULL;
    int status = group_open(&g, a);
    if (status == ADMIN_OK && json_object_size(s->groups) > 0)
        status = list_groups(&g, &groups);
    for (void *it = json_object_iter(s->groups); it; it = json_object_iter_next(s->groups, it)) {
        const char *name = json_object_iter_key(it),
                   *state = field_text(json_object_get(groups, name), "state");
        if (*state && strcmp(state, "Empty") != 0 && strcmp(state, "Dead") != 0 && !is_skipped(a, name))
            status = refuse_members(a, s, name);
    }
    json_decref(groups);
    group_close(&g);
    return status;
}

// The offsets get no leader epoch, since the restored log has epochs of its own.
static int commit_group(struct group_client *g, const struct series *s, const char *topic, const json_t *rows)
{
    json_t *partitions = group_hold(g, json_array()), *row, *r;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        json_array_append_new(partitions,
                              json_pack("{s:I, s:I, s:O?}", "partitionIndex", field_number(row, "partition"),
                                        "committedOffset", field_number(row, "offset"), "committedMetadata",
                                        json_object_get(row, "metadata")));
    int64_t since_ms = 0;
    int error;
    do { // the coordinator may not know the topic yet
        int status = group_call(g, KP_API_OFFSET_COMMIT, OFFSET_COMMIT_VERSION,
                                json_pack("{s:s, s:[{s:s, s:O}]}", "groupId", g->id, "topics", "name", topic,
                                          "partitions", partitions),
                                &r);
        if (status != ADMIN_OK)
            return status;
        error = group_error(r);
    } while (error == KE_UNKNOWN_TOPIC_OR_PARTITION && group_retry(g, &since_ms));
    if (error == KE_UNKNOWN_MEMBER_ID)
        return refuse_members(g->a, s, g->id);
    return error == KE_NONE
               ? ADMIN_OK
               : backup_refusal(g->a, arena_printf(&g->a->arena, "group %s", g->id), error, SLICE_NULL);
}

int positions_commit(struct admin *a, const struct series *s, const char *topic)
{
    struct group_client g;
    int status = group_open(&g, a);
    for (void *it = json_object_iter(s->groups); it && status == ADMIN_OK;
         it = json_object_iter_next(s->groups, it)) {
        choose_group(&g, json_object_iter_key(it));
        if (!is_skipped(a, g.id))
            status = commit_group(&g, s, topic, json_object_iter_value(it));
    }
    group_close(&g);
    return status;
}
