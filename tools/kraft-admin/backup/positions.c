// SPDX-License-Identifier: Apache-2.0
// Reads the committed offsets of all groups for a backup, and commits them for a restore.
#include <fnmatch.h>

#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/protocol/gen/list_groups_request.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/session/group_batch.h"

#define OFFSET_FETCH_VERSION 8  // several groups, topics by name
#define OFFSET_COMMIT_VERSION 8 // topics by name
#define WAVE_GROUPS 200         // in one request, so that its response fits into a broker's memory

// *out has a row with "type" and "state" for each name, and is the caller's.
static int list_groups(struct group_client *g, json_t **out)
{
    json_t *found = NULL;
    int err = kclient_refresh(g->a->client, &g->a->err);
    int status = err != 0 ? admin_failed(g->a, err) : group_list_all(g, &found);
    *out = json_incref(found);
    return status;
}

// ---- backup

typedef struct kp_list_groups_response_listed_group listed_group;
typedef struct kp_offset_fetch_response_offset_fetch_response_group fetched_group;

// One OffsetFetch to each broker that has groups left.
struct position_wave {
    struct position_wave *next;
    void **responses;
};

static bool has_offsets(const listed_group *g)
{
    return !text_equal_fold(g->group_type, "share");
}

// JSON has no place for any other name.
static bool is_text(struct slice id)
{
    return id.len == 0 || (slice_is_utf8(id) && !memchr(id.data, 0, id.len));
}

static void *ask_for_groups(struct arena *arena, const struct kp_list_groups_response *listing, int32_t first)
{
    struct kp_offset_fetch_request *q = arena_zalloc(arena, sizeof *q);
    q->groups = arena_zalloc(arena, WAVE_GROUPS * sizeof *q->groups);
    for (int32_t i = first; i < listing->groups_count && i < first + WAVE_GROUPS; i++)
        if (has_offsets(&listing->groups[i]) && is_text(listing->groups[i].group_id))
            q->groups[q->groups_count++] = (struct kp_offset_fetch_request_offset_fetch_request_group){
                .group_id = listing->groups[i].group_id, .member_epoch = -1, .topics_count = -1};
    return q->groups_count > 0 ? q : NULL;
}

static int check_groups(const struct kp_offset_fetch_response *r, struct errmsg *why)
{
    for (int32_t i = 0; r && i < r->groups_count; i++) {
        int error = r->groups[i].error_code;
        if (error != KE_NONE && error != KE_GROUP_ID_NOT_FOUND && error != KE_GROUP_AUTHORIZATION_FAILED)
            return err_set(why, ERR_AGAIN, "group " SLICE_FMT ": %s", SLICE_ARG(r->groups[i].group_id),
                           kafka_error_name(error));
    }
    return 0;
}

int positions_fetch(const struct fan_out *f, struct position_answers *out)
{
    struct admin *a = f->a;
    struct kp_list_groups_request all = {0};
    int32_t most = 0;
    int err = fan_out_call(f, KP_API_LIST_GROUPS, -1, fan_out_repeat(f, &all), &out->listings);
    for (size_t i = 0; err == 0 && i < f->count; i++) {
        const struct kp_list_groups_response *r = out->listings[i];
        most = r->groups_count > most ? r->groups_count : most;
        if (r->error_code != KE_NONE)
            err = err_set(&a->err, ERR_AGAIN, "the groups of broker %d: %s", a->client->brokers[i].id,
                          kafka_error_name(r->error_code));
    }
    for (int32_t first = 0; err == 0 && first < most; first += WAVE_GROUPS) {
        struct position_wave wave = {.next = out->waves};
        void **requests = fan_out_repeat(f, NULL);
        for (size_t i = 0; i < f->count; i++)
            requests[i] = ask_for_groups(&a->arena, out->listings[i], first);
        err = fan_out_call(f, KP_API_OFFSET_FETCH, OFFSET_FETCH_VERSION, requests, &wave.responses);
        for (size_t i = 0; err == 0 && i < f->count; i++)
            err = check_groups(wave.responses[i], &a->err);
        out->waves = arena_dup(&a->arena, &wave, sizeof wave);
    }
    return err;
}

static void take_group(struct arena *arena, const fetched_group *g, json_t *by_topic, json_t *left_out)
{
    const char *name = arena_printf(arena, SLICE_FMT, SLICE_ARG(g->group_id));
    if (g->error_code == KE_GROUP_AUTHORIZATION_FAILED)
        backup_note(left_out, "group %s is left out, since this user may not describe it", name);
    for (int32_t i = 0; i < g->topics_count; i++) {
        json_t *groups =
                   json_object_get(by_topic, arena_printf(arena, SLICE_FMT, SLICE_ARG(g->topics[i].name))),
               *rows = json_array();
        for (int32_t k = 0; groups && k < g->topics[i].partitions_count; k++) {
            const struct kp_offset_fetch_response_offset_fetch_response_partitions *p =
                &g->topics[i].partitions[k];
            if (p->committed_offset >= 0)
                json_array_append_new(rows, json_pack("{s:i, s:I, s:o}", "partition", p->partition_index,
                                                      "offset", (json_int_t)p->committed_offset, "metadata",
                                                      admin_text(p->metadata)));
        }
        if (json_array_size(rows) > 0)
            json_object_set(groups, name, rows);
        json_decref(rows);
    }
}

static void note_odd_name(struct slice id, json_t *failed)
{
    struct strbuf name = {0};
    for (size_t k = 0; k < id.len; k++)
        strbuf_printf(&name, id.data[k] >= ' ' && id.data[k] <= '~' ? "%c" : "\\x%02x", id.data[k]);
    backup_note(failed,
                "the offsets of group %s are left out, since its name is not UTF-8 text. Give its consumers "
                "another group.id, and delete it",
                strbuf_text(&name));
    strbuf_fini(&name);
}

void positions_take(const struct fan_out *f, const struct position_answers *in, json_t *by_topic,
                    json_t *left_out, json_t *failed)
{
    for (size_t i = 0; i < f->count; i++) {
        const struct kp_list_groups_response *listing = in->listings[i];
        for (int32_t k = 0; k < listing->groups_count; k++)
            if (has_offsets(&listing->groups[k]) && !is_text(listing->groups[k].group_id))
                note_odd_name(listing->groups[k].group_id, failed);
        for (const struct position_wave *wave = in->waves; wave; wave = wave->next) {
            const struct kp_offset_fetch_response *r = wave->responses[i];
            for (int32_t k = 0; r && k < r->groups_count; k++)
                take_group(&f->a->arena, &r->groups[k], by_topic, left_out);
        }
    }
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
static json_t *commit_request(const char *group, const char *topic, const json_t *rows)
{
    json_t *partitions = json_array(), *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        json_array_append_new(partitions,
                              json_pack("{s:I, s:I, s:O?}", "partitionIndex", field_number(row, "partition"),
                                        "committedOffset", field_number(row, "offset"), "committedMetadata",
                                        json_object_get(row, "metadata")));
    return json_pack("{s:s, s:[{s:s, s:o}]}", "groupId", group, "topics", "name", topic, "partitions",
                     partitions);
}

static bool lacks_topic(const struct group_entry *e)
{
    return e->error == KE_UNKNOWN_TOPIC_OR_PARTITION;
}

static int commit_groups(struct group_client *g, const struct series *s, const char *topic,
                         struct group_batch batch)
{
    struct group_exchange *each = arena_alloc(&g->a->arena, (batch.count + 1) * sizeof *each);
    struct group_batch left = batch;
    int64_t since_ms = 0;
    do { // a coordinator may not know the topic yet
        for (size_t i = 0; i < left.count; i++) {
            const char *id = left.at[i]->id;
            each[i] = (struct group_exchange){
                id, left.at[i]->coordinator, commit_request(id, topic, json_object_get(s->groups, id)), NULL};
        }
        int status = group_call_each(g, KP_API_OFFSET_COMMIT, OFFSET_COMMIT_VERSION, each, left.count);
        if (status != ADMIN_OK)
            return status;
        for (size_t i = 0; i < left.count; i++) {
            left.at[i]->error = group_error(each[i].response);
            json_object_clear(each[i].response); // the retries must not add up
        }
        left = group_batch_where(g, left, lacks_topic);
    } while (left.count > 0 && group_retry(g, &since_ms));
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        if (e->error == KE_UNKNOWN_MEMBER_ID)
            e->status = refuse_members(g->a, s, e->id);
        else if (e->error != KE_NONE)
            return backup_refusal(g->a, arena_printf(&g->a->arena, "group %s", e->id), e->error, SLICE_NULL);
    }
    return group_batch_status(batch, ADMIN_OK);
}

static json_t *chosen_groups(const struct admin *a, const struct series *s)
{
    json_t *names = json_array();
    for (void *it = json_object_iter(s->groups); it; it = json_object_iter_next(s->groups, it))
        if (!is_skipped(a, json_object_iter_key(it)))
            json_array_append_new(names, json_string(json_object_iter_key(it)));
    return names;
}

int positions_commit(struct admin *a, const struct series *s, const char *topic)
{
    struct group_client g;
    json_t *names = chosen_groups(a, s);
    int status = group_open(&g, a);
    for (size_t next = 0; status == ADMIN_OK && next < json_array_size(names); group_release(&g))
        status = commit_groups(&g, s, topic, group_batch_next(&g, names, &next));
    json_decref(names);
    group_close(&g);
    return status;
}

// Keeps the groups that have no offsets in the topic.
static int keep_unrestored(struct group_client *g, const char *topic, struct group_batch *batch)
{
    (void)group_batch_try_commits(g, *batch, COMMITS_PLAIN);
    for (size_t i = 0; i < batch->count; i++)
        if (batch->at[i]->error == KE_GROUP_ID_NOT_FOUND)
            batch->at[i]->error = KE_NONE;
    group_batch_check(g, *batch);
    int status = group_batch_status(*batch, ADMIN_OK);
    size_t kept = 0;
    for (size_t i = 0; i < batch->count; i++) {
        json_t *offsets = batch->at[i]->offsets;
        void *it = json_object_iter(offsets);
        while (it && strcmp(field_text(json_object_iter_value(it), "topic"), topic) != 0)
            it = json_object_iter_next(offsets, it);
        if (!it)
            batch->at[kept++] = batch->at[i];
    }
    batch->count = kept;
    return status;
}

int positions_catch_up(struct admin *a, const struct series *s, const char *topic, bool commits)
{
    struct group_client g;
    json_t *names = chosen_groups(a, s);
    int status = group_open(&g, a);
    for (size_t next = 0; status == ADMIN_OK && next < json_array_size(names); group_release(&g)) {
        struct group_batch batch = group_batch_next(&g, names, &next);
        status = keep_unrestored(&g, topic, &batch);
        if (status == ADMIN_OK && commits)
            status = commit_groups(&g, s, topic, batch);
        for (size_t i = 0; status == ADMIN_OK && i < batch.count; i++) {
            if (commits)
                (void)admin_refused(a, "note: %s was restored before, and group %s has its offsets now",
                                    topic, batch.at[i]->id);
            else
                (void)admin_refused(a, "warning: %s was restored before, but group %s has no offsets in it",
                                    topic, batch.at[i]->id);
        }
    }
    json_decref(names);
    group_close(&g);
    return status;
}

void positions_drop_skipped(const struct admin *a, json_t *names)
{
    for (size_t i = json_array_size(names); i-- > 0;)
        if (is_skipped(a, json_string_value(json_array_get(names, i))))
            json_array_remove(names, i);
}
