// SPDX-License-Identifier: Apache-2.0
// Reads the positions of all groups for a backup, and sets them for a restore.
//
// Only the requests differ between the kinds of groups (core/protocol/group_positions.h). In a series, each
// row of a share group has "share": true.
#include <fnmatch.h>

#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/protocol/gen/describe_share_group_offsets_request.h"
#include "core/protocol/gen/list_groups_request.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/kraft_tags.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/group_positions.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/session/group_batch.h"

#define OFFSET_FETCH_VERSION 8  // several groups, topics by name
#define COMMIT_VERSION 8        // of OffsetCommit: topics by name
#define SHARE_OFFSETS_VERSION 0 // without the lag, which needs the leaders
#define WAVE_GROUPS 200         // in one request, so that its response fits into a broker's memory

// *out has a row with "type" and "state" for each name, and is the caller's.
static int list_groups(struct group_client *g, json_t **out)
{
    json_t *found = NULL;
    int err = kclient_refresh(g->a->client, &g->a->err);
    int status = err != 0 ? admin_failed(g->a, err) : admin_report(g->a, group_list_all(g, &found));
    *out = status == ADMIN_OK ? json_incref(found) : NULL;
    return status;
}

// ---- backup

typedef struct kp_list_groups_response_listed_group listed_group;

// One request of each API to each broker that has such groups left.
struct position_wave {
    struct position_wave *next;
    void **commits; // of OffsetFetch
    void **starts;  // of DescribeShareGroupOffsets
};

// JSON has no place for any other name.
static bool is_text(struct slice id)
{
    return id.len == 0 || (slice_is_utf8(id) && !memchr(id.data, 0, id.len));
}

// Each request is NULL if it would name no group.
static void ask_for_groups(struct arena *arena, const struct kp_list_groups_response *listing, int32_t first,
                           void **for_commits, void **for_starts)
{
    struct kp_offset_fetch_request *commits = arena_zalloc(arena, sizeof *commits);
    struct kp_describe_share_group_offsets_request *starts = arena_zalloc(arena, sizeof *starts);
    commits->groups = arena_zalloc(arena, WAVE_GROUPS * sizeof *commits->groups);
    starts->groups = arena_zalloc(arena, WAVE_GROUPS * sizeof *starts->groups);
    for (int32_t i = first; i < listing->groups_count && i < first + WAVE_GROUPS; i++) {
        const listed_group *g = &listing->groups[i];
        if (!is_text(g->group_id))
            continue;
        if (listed_group_is_share(g)) {
            starts->groups[starts->groups_count].group_id = g->group_id;
            starts->groups[starts->groups_count++].topics_count = -1;
        } else {
            commits->groups[commits->groups_count++] =
                (struct kp_offset_fetch_request_offset_fetch_request_group){
                    .group_id = g->group_id, .member_epoch = -1, .topics_count = -1};
        }
    }
    *for_commits = commits->groups_count > 0 ? commits : NULL;
    *for_starts = starts->groups_count > 0 ? starts : NULL;
}

// A single partition can fail too, since each of a share group's has a share coordinator of its own.
static int check_group(struct position_walk w, struct errmsg *why)
{
    int error = w.error;
    while (error == KE_NONE && position_walk_next(&w))
        error = w.at.error;
    if (error == KE_NONE || error == KE_GROUP_ID_NOT_FOUND || error == KE_GROUP_AUTHORIZATION_FAILED)
        return 0;
    return err_set(why, ERR_AGAIN, "group " SLICE_FMT ": %s", SLICE_ARG(w.group), kafka_error_name(error));
}

static int check_groups(const struct kp_offset_fetch_response *commits,
                        const struct kp_describe_share_group_offsets_response *starts, struct errmsg *why)
{
    int err = 0;
    for (int32_t i = 0; commits && err == 0 && i < commits->groups_count; i++)
        err = check_group(position_walk_of_commits(&commits->groups[i]), why);
    for (int32_t i = 0; starts && err == 0 && i < starts->groups_count; i++)
        err = check_group(position_walk_of_starts(&starts->groups[i]), why);
    return err;
}

static int fetch_wave(const struct fan_out *f, int32_t first, struct position_answers *out)
{
    struct admin *a = f->a;
    struct position_wave wave = {.next = out->waves};
    void **for_commits = fan_out_repeat(f, NULL), **for_starts = fan_out_repeat(f, NULL);
    for (size_t i = 0; i < f->count; i++)
        ask_for_groups(&a->arena, out->listings[i], first, &for_commits[i], &for_starts[i]);
    int err = fan_out_call(f, KP_API_OFFSET_FETCH, OFFSET_FETCH_VERSION, for_commits, &wave.commits);
    if (err == 0)
        err = fan_out_call(f, KP_API_DESCRIBE_SHARE_GROUP_OFFSETS, SHARE_OFFSETS_VERSION, for_starts,
                           &wave.starts);
    for (size_t i = 0; err == 0 && i < f->count; i++)
        err = check_groups(wave.commits[i], wave.starts[i], &a->err);
    out->waves = arena_dup(&a->arena, &wave, sizeof wave);
    return err;
}

int positions_fetch(const struct fan_out *f, struct position_answers *out)
{
    struct admin *a = f->a;
    struct kp_list_groups_request all = {0};
    kp_tag_add_flag(&all.unknown_tags, KP_TAG_MIRROR, &a->arena);
    struct group_coverage coverage = {0};
    int32_t most = 0;
    int err = fan_out_call(f, KP_API_LIST_GROUPS, -1, fan_out_repeat(f, &all), &out->listings);
    for (size_t i = 0; err == 0 && i < f->count; i++) {
        const struct kp_list_groups_response *r = out->listings[i];
        most = r->groups_count > most ? r->groups_count : most;
        group_coverage_add(&coverage, r, a->client->brokers[i].id, (struct broker_list){0}, &a->arena);
        if (r->error_code != KE_NONE)
            err = err_set(&a->err, ERR_AGAIN, "the groups of broker %d: %s", a->client->brokers[i].id,
                          kafka_error_name(r->error_code));
    }
    partition_id gap = group_coverage_first_gap(&coverage);
    if (err == 0 && gap >= 0)
        err =
            err_set(&a->err, ERR_AGAIN,
                    "the list of groups may be incomplete: " TOPIC_CONSUMER_OFFSETS "-%d has no leader", gap);
    for (int32_t first = 0; err == 0 && first < most; first += WAVE_GROUPS)
        err = fetch_wave(f, first, out);
    return err;
}

// The arguments of positions_take, for one group.
struct taking {
    struct arena *arena;
    json_t *by_topic, *left_out;
    const char *group;
};

// Takes over `more`, the further keys of the row. A negative offset is no position.
static void take_position(const struct taking *t, struct slice topic, partition_id index, log_offset offset,
                          json_t *more)
{
    json_t *groups = json_object_getn(t->by_topic, topic.len > 0 ? (const char *)topic.data : "", topic.len);
    if (groups && offset >= 0) {
        json_t *row = json_pack("{s:i, s:I}", "partition", index, "offset", (json_int_t)offset);
        json_object_update(row, more);
        if (!json_object_get(groups, t->group))
            json_object_set_new(groups, t->group, json_array());
        json_array_append_new(json_object_get(groups, t->group), row);
    }
    json_decref(more);
}

static void take_group(struct taking *t, struct position_walk w)
{
    t->group = arena_printf(t->arena, SLICE_FMT, SLICE_ARG(w.group));
    if (w.error == KE_GROUP_AUTHORIZATION_FAILED)
        backup_note(t->left_out, GROUP_HIDDEN, t->group);
    while (position_walk_next(&w))
        take_position(t, w.at.topic, w.at.partition, w.at.offset,
                      w.starts ? json_pack("{s:b}", "share", true)
                               : json_pack("{s:o}", "metadata", admin_text(w.at.metadata)));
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
    struct taking t = {.arena = &f->a->arena, .by_topic = by_topic, .left_out = left_out};
    for (size_t i = 0; i < f->count; i++) {
        const struct kp_list_groups_response *listing = in->listings[i];
        for (int32_t k = 0; k < listing->groups_count; k++)
            if (!is_text(listing->groups[k].group_id))
                note_odd_name(listing->groups[k].group_id, failed);
        for (const struct position_wave *wave = in->waves; wave; wave = wave->next) {
            const struct kp_offset_fetch_response *commits = wave->commits[i];
            const struct kp_describe_share_group_offsets_response *starts = wave->starts[i];
            for (int32_t k = 0; commits && k < commits->groups_count; k++)
                take_group(&t, position_walk_of_commits(&commits->groups[k]));
            for (int32_t k = 0; starts && k < starts->groups_count; k++)
                take_group(&t, position_walk_of_starts(&starts->groups[k]));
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

// `listed` is the row of the cluster's group of that name.
static int check_namesake(struct admin *a, const struct series *s, const char *group, const json_t *listed)
{
    const char *state = field_text(listed, "state");
    bool is_share = text_equal_fold(slice_str(field_text(listed, "type")), "share");
    if (!*state || strcmp(state, "Dead") == 0)
        return ADMIN_OK;
    if (is_share != series_is_share_group(json_object_get(s->groups, group)))
        return admin_refused(
            a,
            "%s: group %s is a share group in %s, but not in %s. Delete it from the cluster, or "
            "leave it out with --skip-group",
            s->topic, group, is_share ? "the cluster" : "the backup",
            is_share ? "the backup" : "the cluster");
    return strcmp(state, "Empty") == 0 ? ADMIN_OK : refuse_members(a, s, group);
}

int positions_check(struct admin *a, const struct series *s, json_t **listed)
{
    struct group_client g;
    int status = admin_report(a, group_open(&g, a));
    if (status == ADMIN_OK && json_object_size(s->groups) > 0 && !*listed)
        status = list_groups(&g, listed);
    for (void *it = json_object_iter(s->groups); it; it = json_object_iter_next(s->groups, it)) {
        const char *name = json_object_iter_key(it);
        if (!is_skipped(a, name) && check_namesake(a, s, name, json_object_get(*listed, name)) != ADMIN_OK)
            status = ADMIN_REFUSED;
    }
    group_close(&g);
    return status;
}

// The offsets get no leader epoch, since the restored log has epochs of its own.
static json_t *commit_topic(const char *topic, const json_t *rows)
{
    json_t *partitions = json_array(), *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        json_array_append_new(partitions,
                              json_pack("{s:I, s:I, s:O?}", "partitionIndex", field_number(row, "partition"),
                                        "committedOffset", field_number(row, "offset"), "committedMetadata",
                                        json_object_get(row, "metadata")));
    return json_pack("{s:s, s:o}", "name", topic, "partitions", partitions);
}

static json_t *start_topic(const char *topic, const json_t *rows)
{
    json_t *partitions = json_array(), *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        json_array_append_new(partitions,
                              json_pack("{s:I, s:I}", "partitionIndex", field_number(row, "partition"),
                                        "startOffset", field_number(row, "offset")));
    return json_pack("{s:s, s:o}", "topicName", topic, "partitions", partitions);
}

static struct admin_result read_commits(struct group_client *g, struct group_batch batch)
{
    struct admin_result all = group_batch_try_commits(g, batch, COMMITS_PLAIN);
    for (size_t i = 0; i < batch.count; i++)
        if (batch.at[i]->error == KE_GROUP_ID_NOT_FOUND)
            batch.at[i]->error = KE_NONE;
    (void)admin_result_add(&all, group_batch_check(g, batch));
    return all;
}

// How the positions of a kind of group are set and read.
struct position_api {
    bool is_for_share_groups;
    int key, version;
    json_t *(*request_topic)(const char *topic, const json_t *rows);
    const char *topics_key, *name_key; // in the response
    struct admin_result (*read_offsets)(struct group_client *g, struct group_batch batch);
};

static const struct position_api apis[] = {
    {false, KP_API_OFFSET_COMMIT, COMMIT_VERSION, commit_topic, "topics", "name", read_commits},
    {true, KP_API_ALTER_SHARE_GROUP_OFFSETS, 0, start_topic, "responses", "topicName",
     share_groups_read_offsets},
};
#define APIS_END (apis + sizeof apis / sizeof *apis)

// A coordinator may not know the topic yet, and a share coordinator may be starting or have old state.
static bool may_pass(const struct group_entry *e)
{
    return e->error == KE_UNKNOWN_TOPIC_OR_PARTITION || e->error == KE_COORDINATOR_NOT_AVAILABLE ||
           e->error == KE_FENCED_STATE_EPOCH;
}

// Sets the positions of one kind of group in many topics, with one request for each group.
struct setting {
    struct group_client g;
    const struct position_api *api;
    struct positions_topic *topics;
    json_t *due; // by group and then by the topic's name: its index in `topics`, until the position is there
};

static struct positions_topic *topic_at(const struct setting *s, void *it)
{
    return &s->topics[json_integer_value(json_object_iter_value(it))];
}

static json_t *find_due(const struct admin *a, const struct position_api *api,
                        const struct positions_topic *topics, size_t count)
{
    json_t *due = json_object();
    for (size_t i = 0; i < count; i++) {
        json_t *groups = topics[i].status == ADMIN_OK ? topics[i].series->groups : NULL;
        for (void *it = json_object_iter(groups); it; it = json_object_iter_next(groups, it)) {
            const char *group = json_object_iter_key(it);
            if (series_is_share_group(json_object_iter_value(it)) != api->is_for_share_groups ||
                is_skipped(a, group))
                continue;
            if (!json_object_get(due, group))
                json_object_set_new(due, group, json_object());
            json_object_set_new(json_object_get(due, group), topics[i].name, json_integer((json_int_t)i));
        }
    }
    return due;
}

static json_t *request_of(const struct setting *s, const char *group)
{
    json_t *due = json_object_get(s->due, group), *topics = json_array();
    for (void *it = json_object_iter(due); it; it = json_object_iter_next(due, it)) {
        const struct positions_topic *t = topic_at(s, it);
        json_array_append_new(topics,
                              s->api->request_topic(t->name, json_object_get(t->series->groups, group)));
    }
    return json_pack("{s:s, s:o}", "groupId", group, "topics", topics);
}

// A refusal for one topic leaves the others of the group done.
static void take_response(const struct setting *s, struct group_entry *e, json_t *response)
{
    json_t *due = json_object_get(s->due, e->id), *topic;
    e->error = group_error(response);
    if (e->error == KE_NONE)
        json_object_clear(due);
    bool is_refused = json_integer_value(json_object_get(response, "errorCode")) != KE_NONE;
    for (size_t i = 0; !is_refused && (topic = field_at(response, s->api->topics_key, i)); i++)
        if (group_error(topic) == KE_NONE)
            json_object_del(due, field_text(topic, s->api->name_key));
    json_object_clear(response); // the retries must not add up
}

static int refuse_group(const struct setting *s, const struct group_entry *e)
{
    struct admin *a = s->g.a;
    void *first = json_object_iter(json_object_get(s->due, e->id));
    if (first && (e->error == KE_UNKNOWN_MEMBER_ID || e->error == KE_NON_EMPTY_GROUP))
        return refuse_members(a, topic_at(s, first)->series, e->id);
    return backup_refusal(a, arena_printf(&a->arena, "group %s", e->id), e->error, SLICE_NULL);
}

// The exit code is that of the calls. What a group refuses stays due.
static int commit_groups(struct setting *s, struct group_batch batch)
{
    struct group_client *g = &s->g;
    struct group_exchange *each = arena_alloc(&g->a->arena, (batch.count + 1) * sizeof *each);
    struct group_batch left = batch;
    int64_t since_ms = 0;
    do {
        for (size_t i = 0; i < left.count; i++)
            each[i] = (struct group_exchange){left.at[i]->id, left.at[i]->coordinator,
                                              request_of(s, left.at[i]->id), NULL};
        int status = admin_report(g->a, group_call_each(g, s->api->key, s->api->version, each, left.count));
        if (status != ADMIN_OK)
            return status;
        for (size_t i = 0; i < left.count; i++)
            take_response(s, left.at[i], each[i].response);
        left = group_batch_where(g, left, may_pass);
    } while (left.count > 0 && group_retry(g, &since_ms));
    for (size_t i = 0; i < batch.count; i++)
        if (batch.at[i]->error != KE_NONE)
            (void)refuse_group(s, batch.at[i]);
    return ADMIN_OK;
}

// Keeps the groups that lack offsets in a topic, and only those topics as due. `summary` gets a copy of them.
static int keep_unrestored(struct setting *s, struct group_batch *batch)
{
    int status = admin_report(s->g.a, s->api->read_offsets(&s->g, *batch));
    size_t kept = 0;
    for (size_t i = 0; i < batch->count; i++) {
        struct group_entry *e = batch->at[i];
        json_t *due = json_object_get(s->due, e->id);
        if (e->status != ADMIN_OK)
            continue;
        for (void *it = json_object_iter(e->offsets); it; it = json_object_iter_next(e->offsets, it))
            json_object_del(due, field_text(json_object_iter_value(it), "topic"));
        e->summary = group_hold(&s->g, json_copy(due));
        if (json_object_size(due) > 0)
            batch->at[kept++] = e;
    }
    batch->count = kept;
    return status == ADMIN_UNREACHABLE ? status : ADMIN_OK;
}

static void name_unrestored(const struct setting *s, const struct group_entry *e, enum positions_task task)
{
    json_t *due = json_object_get(s->due, e->id);
    for (void *it = json_object_iter(e->summary); it; it = json_object_iter_next(e->summary, it)) {
        const char *topic = json_object_iter_key(it);
        if (task == POSITIONS_NAME_MISSING) {
            (void)admin_refused(s->g.a, "warning: %s was restored before, but group %s has no offsets in it",
                                topic, e->id);
            json_object_del(due, topic);
        } else if (!json_object_get(due, topic)) {
            (void)admin_refused(s->g.a, "note: %s was restored before, and group %s has its offsets now",
                                topic, e->id);
        }
    }
}

static int set_batch(struct setting *s, struct group_batch batch, enum positions_task task)
{
    int status = task == POSITIONS_SET ? ADMIN_OK : keep_unrestored(s, &batch);
    if (status == ADMIN_OK && task != POSITIONS_NAME_MISSING)
        status = commit_groups(s, batch);
    for (size_t i = 0; task != POSITIONS_SET && i < batch.count; i++)
        name_unrestored(s, batch.at[i], task);
    return status;
}

void positions_restore(struct admin *a, struct positions_topic *topics, size_t count,
                       enum positions_task task)
{
    if (count == 0)
        return;
    struct setting s = {.topics = topics};
    int status = admin_report(a, group_open(&s.g, a));
    for (s.api = apis; s.api < APIS_END; s.api++) {
        s.due = find_due(a, s.api, topics, count);
        json_t *names = backup_add_keys(json_array(), s.due);
        for (size_t next = 0; status == ADMIN_OK && next < json_array_size(names); group_release(&s.g))
            status = set_batch(&s, group_batch_next(&s.g, names, &next), task);
        for (void *group = json_object_iter(s.due); group; group = json_object_iter_next(s.due, group)) {
            json_t *due = json_object_iter_value(group);
            for (void *it = json_object_iter(due); it; it = json_object_iter_next(due, it))
                topic_at(&s, it)->status = status != ADMIN_OK ? status : ADMIN_REFUSED;
        }
        json_decref(names);
        json_decref(s.due);
    }
    group_close(&s.g);
}

void positions_drop_skipped(const struct admin *a, json_t *names)
{
    for (size_t i = json_array_size(names); i-- > 0;)
        if (is_skipped(a, json_string_value(json_array_get(names, i))))
            json_array_remove(names, i);
}
