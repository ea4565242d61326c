// SPDX-License-Identifier: Apache-2.0
// kraft-admin backup create: adds what is new in each topic to its series, or begins a new one.
//
// The offsets of groups are read first, and then the ends of all topics. So a restored group may read a
// record again, but skips none, and the topics end at nearly the same moment. Each topic succeeds or fails
// alone.
#include "core/base/mem.h"
#include "core/metadata/mirror/mirror_configs.h"
#include "core/metadata/topic_name.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/topics.h"

struct backup {
    struct admin *a;
    struct object_store *store;
    struct transfer transfers[TRANSFERS];
    time_ms began;
    json_t *positions; // by topic
    json_t *rows;      // of the output
};

// ---- one series

static void warn_of_missed(const struct backup_run *run)
{
    const json_t *range;
    for (size_t i = 0; (range = json_array_get(run->missed, i)); i++)
        (void)admin_refused(
            run->a,
            "warning: %s-%lld: offsets %lld to %lld were deleted before a backup had them. The "
            "backup keeps its older records",
            run->topic->name, field_number(range, "partition"), field_number(range, "from"),
            field_number(range, "to"));
}

static int commit(struct backup *b, const struct backup_run *run, json_t *configs)
{
    struct series *s = run->series;
    json_decref(s->configs);
    json_decref(s->groups);
    s->configs = json_incref(configs);
    s->groups = json_incref(json_object_get(b->positions, s->topic));
    s->taken = b->began;
    s->replication_factor = run->topic->replication_factor;
    positions_limit(s);
    if (series_commit_run(b->store, s, run->id, &b->a->err) != 0)
        return admin_refused(b->a, "%s: %s", s->topic, b->a->err.text);
    warn_of_missed(run);
    json_t *row = series_row(s);
    json_object_update_new(row, json_pack("{s:I, s:I, s:O}", "new_records", (json_int_t)run->records,
                                          "new_bytes", (json_int_t)run->bytes, "missed", run->missed));
    json_array_append_new(b->rows, row);
    return ADMIN_OK;
}

// Also returns BACKUP_BROKEN.
static int add_to_series(struct backup *b, struct live_topic *t, struct series *s, json_t *own,
                         const json_t *all)
{
    struct backup_run run = {.a = b->a,
                             .store = b->store,
                             .topic = t,
                             .series = s,
                             .compacted = live_topic_has_policy(all, "compact"),
                             .delete_retention_ms = live_topic_limit(all, "delete.retention.ms"),
                             .transfers = b->transfers,
                             .missed = json_array()};
    do // a run that fails deletes all files with its id
        backup_random(&run.id, sizeof run.id);
    while (series_lists_run(s, run.id));
    series_grow(s, t->partitions_count);
    int status = ADMIN_OK;
    for (partition_id i = 0; status == ADMIN_OK && i < t->partitions_count; i++)
        status = backup_fetch_partition(&run, i);
    for (unsigned i = 0; i < TRANSFERS; i++) {
        struct errmsg why;
        if (transfer_wait(&b->transfers[i], &why) != 0 && status == ADMIN_OK)
            status = admin_refused(b->a, "%s: %s", t->name, why.text);
    }
    if (status == ADMIN_OK)
        status = commit(b, &run, own);
    else if (run.has_files)
        series_abandon_run(b->store, s, run.id);
    json_decref(run.missed);
    return status;
}

// ---- one topic

// Also returns BACKUP_BROKEN.
static int continue_series(struct backup *b, struct live_topic *t, struct series *list, json_t *own,
                           const json_t *all)
{
    struct admin *a = b->a;
    struct series *s = list;
    while (s && !s->damage && !uuid_equal(s->topic_id, t->id))
        s = s->older;
    if (!s || (!s->damage && s->partitions_count > t->partitions_count))
        return err_set(&a->err, BACKUP_BROKEN, "%s is not the topic that was backed up under this name",
                       t->name);
    if (s->damage)
        return err_set(&a->err, BACKUP_BROKEN, "%s: series %d cannot be read: %s", t->name, s->number,
                       s->damage);
    int err = series_check_files(b->store, s, &a->err);
    if (err == 0)
        return add_to_series(b, t, s, own, all);
    err_prefix(&a->err, "%s", t->name);
    return err == ERR_NOTFOUND ? BACKUP_BROKEN : admin_refused(a, "%s", a->err.text);
}

static int begin_series(struct backup *b, struct live_topic *t, int number, json_t *own, const json_t *all)
{
    struct series *s = series_new(t->name, number);
    uint8_t bytes[sizeof s->id];
    do
        backup_random(bytes, sizeof bytes);
    while (!uuid_from_random(bytes, &s->id));
    s->topic_id = t->id;
    int status = add_to_series(b, t, s, own, all);
    series_free(s);
    return status == BACKUP_BROKEN ? admin_refused(b->a, "%s, while it was being read", b->a->err.text)
                                   : status;
}

static void drop_transient_configs(json_t *configs)
{
    for (void *it = json_object_iter(configs), *next; it; it = next) {
        next = json_object_iter_next(configs, it);
        if (mirror_config_is_transient(slice_str(json_object_iter_key(it))))
            json_object_del(configs, json_object_iter_key(it));
    }
}

static int back_up_topic(struct backup *b, struct live_topic *t)
{
    struct admin *a = b->a;
    struct series *list = NULL;
    json_t *own = json_object(), *all = json_object();
    int status = live_topic_configs(a, t, own, all);
    drop_transient_configs(own);
    if (status == ADMIN_OK && series_read_all(b->store, t->name, &list, &a->err) != 0)
        status = admin_refused(a, "%s: %s", t->name, a->err.text);
    if (status == ADMIN_OK)
        status = list ? continue_series(b, t, list, own, all) : begin_series(b, t, 1, own, all);
    if (list && status == BACKUP_BROKEN) {
        (void)admin_refused(a, "warning: %s. Series %d begins, and the older backup stays as it is",
                            a->err.text, list->number + 1);
        status = begin_series(b, t, list->number + 1, own, all);
    }
    series_free(list);
    json_decref(own);
    json_decref(all);
    return status;
}

// ---- all topics

static int select_topics(struct admin *a, json_t *names)
{
    json_t *typed;
    int status = names_select(a, NAMES_TOPIC, true, &typed);
    json_array_extend(names, typed);
    for (size_t i = 0; status == ADMIN_OK && i < json_array_size(names); i++)
        if (topic_name_is_internal(slice_str(names_at(names, i))))
            return admin_usage(a, "%s is internal. The backup of a topic has the offsets of its groups",
                               names_at(names, i));
    struct kp_metadata_response m;
    if (status != ADMIN_OK || args_flag(&a->args, "topic") ||
        (status = admin_metadata(a, NULL, &m)) != ADMIN_OK)
        return status;
    for (int32_t i = 0; i < m.topics_count; i++)
        if (!topic_name_is_internal(m.topics[i].name))
            json_array_append_new(names, admin_text(m.topics[i].name));
    admin_sort(names, NULL);
    return json_array_size(names) > 0
               ? ADMIN_OK
               : admin_refused(a, "the cluster has no topic that this user may describe");
}

static int find_topic(struct admin *a, struct live_topic *t)
{
    int64_t since_ms = 0;
    int err;
    do {
        arena_reset(&a->arena);
        err = live_topic_find(a, t);
    } while (backup_may_pass(err) && err != ERR_NOTFOUND && admin_retry(a, &since_ms));
    return err == 0 ? ADMIN_OK : admin_failed(a, err);
}

// A partition whose leader does not answer now gets its goal from the first fetch.
static void set_goals(struct admin *a, struct live_topic *t)
{
    struct kp_metadata_response m;
    struct partition_offset *ends;
    arena_reset(&a->arena);
    if (admin_find_leaders(a, t->name, &m) != 0)
        return;
    a->client->dial_ms = ADMIN_OPTIONAL_DIAL_MS;
    (void)offsets_try(a, &m.topics[0], OFFSET_LATEST, false, &ends);
    a->client->dial_ms = 0;
    for (int32_t i = 0; i < m.topics[0].partitions_count; i++)
        if (ends[i].error == KE_NONE && ends[i].partition >= 0 && ends[i].partition < t->partitions_count)
            t->partitions[ends[i].partition].goal = ends[i].offset;
}

static int back_up_topics(struct backup *b, const json_t *names)
{
    size_t count = json_array_size(names);
    struct live_topic *topics = mem_calloc(count, sizeof *topics);
    int status = ADMIN_OK;
    for (size_t i = 0; i < count && status != ADMIN_UNREACHABLE; i++) {
        topics[i].name = names_at(names, i);
        json_object_set_new(b->positions, topics[i].name, json_object());
        int one = find_topic(b->a, &topics[i]);
        status = one != ADMIN_OK ? one : status;
    }
    bool lacks_groups = false;
    int ready = status == ADMIN_UNREACHABLE ? status : positions_read(b->a, b->positions, &lacks_groups);
    for (size_t i = 0; i < count && ready == ADMIN_OK; i++)
        if (topics[i].partitions)
            set_goals(b->a, &topics[i]);
    for (size_t i = 0; i < count; i++) {
        int one = ready == ADMIN_OK && topics[i].partitions ? back_up_topic(b, &topics[i]) : ready;
        status = one != ADMIN_OK ? one : status;
        ready = one == ADMIN_UNREACHABLE ? one : ready;
        live_topic_fini(&topics[i]);
    }
    mem_free(topics);
    size_t failed = count - json_array_size(b->rows);
    if (failed > 0)
        (void)admin_refused(b->a, "%zu of %s not backed up; earlier backups are as they were", failed,
                            arena_printf(&b->a->arena, "%zu topic%s %s", count, count == 1 ? "" : "s",
                                         failed == 1 ? "was" : "were"));
    return status == ADMIN_OK && lacks_groups ? ADMIN_REFUSED : status;
}

int backup_create(struct admin *a)
{
    static const struct view view = {.columns = {{"TOPIC", "{topic}"},
                                                 {"SERIES", "{series}"},
                                                 {"NEW RECORDS", "{new_records}"},
                                                 {"RECORDS", "{records}"},
                                                 {"SIZE", "{bytes/size}"},
                                                 {"GROUPS", "{groups|-}"}}};
    struct backup b = {.a = a, .began = group_wall_ms(), .positions = json_object(), .rows = json_array()};
    json_t *names = json_array();
    int status = backup_open_location(a, &b.store);
    if (status == ADMIN_OK && (status = admin_connect(a)) == ADMIN_OK &&
        (status = select_topics(a, names)) == ADMIN_OK)
        status = back_up_topics(&b, names);
    if (json_array_size(b.rows) > 0)
        (void)admin_print(a, json_incref(b.rows), &view);
    for (unsigned i = 0; i < TRANSFERS; i++)
        transfer_fini(&b.transfers[i]);
    store_close(b.store);
    json_decref(names);
    json_decref(b.rows);
    json_decref(b.positions);
    return status;
}
