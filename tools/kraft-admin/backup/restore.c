// SPDX-License-Identifier: Apache-2.0
// kraft-admin backup restore: its options, and the choice of series where no snapshot is named.
#include "tools/kraft-admin/backup/restore.h"

#include "core/base/mem.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/create_topics_request.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/topics.h"

#define OTHER_WAYS "Choose a snapshot with --at, or the backup of Kraft 0.5 with --skip-snapshots"

int restore_begin(struct restore *r, struct series *const *order, size_t count)
{
    int status = admin_report(r->a, admin_connect(r->a, ADMIN_NEEDED));
    status = status != ADMIN_OK ? status : restore_tier_find(r->a, &r->has_tier);
    if (status != ADMIN_OK)
        return status;
    r->room = restore_room_measure(r->a);
    restore_files_expect(r->files, order, count);
    r->reads = read_ahead_open(r->store, order, count);
    return ADMIN_OK;
}

void restore_end(struct restore *r)
{
    read_ahead_close(r->reads);
    restore_room_free(r->room);
    restore_files_free(r->files);
    json_decref(r->groups);
}

static int restore_chosen(struct restore *r, const struct series *s)
{
    if (s->damage)
        return admin_refused(r->a, "%s: series %d cannot be read: %s", s->topic, s->number, s->damage);
    if (s->is_ambiguous)
        return admin_refused(r->a, "%s has two series with the number %d. " OTHER_WAYS, s->topic, s->number);
    for (partition_id i = 0; i < s->partitions_count; i++) {
        const struct series_partition *p = &s->partitions[i];
        if (p->unjoined_start >= p->unjoined_end)
            continue;
        (void)admin_refused(r->a,
                            "%s-%d: offsets %lld to %lld are left out, since their backup cannot be joined "
                            "to the later ones. " OTHER_WAYS,
                            s->topic, i, (long long)p->unjoined_start, (long long)p->unjoined_end - 1);
        r->lacks_data = true;
    }
    return restore_series(r, s);
}

// The newest series may be that of a topic which a producer has created anew, so none is the default.
static int choose_and_restore(struct restore *r, const char *topic, const struct series *list)
{
    const struct series *s = list;
    while (s && r->number > 0 && s->number != r->number)
        s = s->older;
    if (s && (r->number > 0 || r->takes_newest || !s->older))
        return restore_chosen(r, s);
    for (const struct series *each = list; each; each = each->older)
        restore_add_row(r, each, NULL, each->damage ? "unreadable" : "not chosen");
    return admin_refused(
        r->a, "%s has %s. Name the topic alone and choose one with --series N, or add --series newest", topic,
        s ? "several series" : "no such series");
}

// ---- all topics

static int restore_topics(struct restore *r, const json_t *names, struct series **lists)
{
    struct admin *a = r->a;
    bool found = false;
    int status = ADMIN_OK;
    for (size_t i = 0; i < json_array_size(names) && status != ADMIN_UNREACHABLE; i++) {
        const char *name = names_at(names, i);
        const struct series *list = lists[i];
        int one = ADMIN_OK;
        if (list)
            one = choose_and_restore(r, name, list);
        else if (args_flag(&a->args, "topic"))
            one = admin_refused(a, "%s has no backup of %s; --dry-run without a topic lists what it has",
                                store_location(r->store), name);
        else
            (void)admin_refused(a, "warning: the folder %s has no finished backup", name);
        found |= list != NULL;
        status = one != ADMIN_OK ? one : status;
    }
    status = restore_worse(status, restore_flush(r));
    return found || status != ADMIN_OK ? status
                                       : admin_refused(a, "%s has no backup", store_location(r->store));
}

static int restore_archive(struct restore *r, json_t *names)
{
    struct archive archive;
    int status = archive_open(&archive, r->a, r->store);
    if (args_flag(&r->a->args, "skip-snapshots"))
        archive.snapshots.count = 0;
    if (status == ADMIN_OK && json_array_size(names) == 0) {
        status = archive_list_topics(&archive, names);
        admin_sort(names, NULL);
        if (archive.snapshots.count > 0)
            (void)admin_refused(r->a,
                                "note: this takes all records that the location has, also deleted ones. For "
                                "the cluster as it was, with users and ACLs, add --at newest");
    }
    struct series **lists = mem_calloc(json_array_size(names) + 1, sizeof(struct series *));
    status = status != ADMIN_OK ? status : archive_read(&archive, names, ARCHIVE_ALL, lists);
    if (status == ADMIN_OK)
        r->files = restore_files_list(r->store, backup_is_in_s3(r->a), names);
    status = status != ADMIN_OK ? status : restore_begin(r, lists, json_array_size(names));
    status = status != ADMIN_OK ? status : restore_topics(r, names, lists);
    restore_end(r);
    r->lacks_data |= archive.has_damage;
    for (size_t i = 0; i < json_array_size(names); i++)
        series_free(lists[i]);
    mem_free(lists);
    archive_close(&archive);
    return status;
}

static int refuse_name(struct admin *a, const char *name)
{
    return admin_usage(a, "the topic name '%s' is not valid: %s", name, topic_name_check(slice_str(name)));
}

static int read_options(struct restore *r, json_t *names)
{
    struct admin *a = r->a;
    struct kp_create_topics_request_creatable_topic given = {0};
    const char *series = args_value(&a->args, "series");
    if (series && args_flag(&a->args, "at"))
        return admin_usage(a, "a snapshot has one series of each topic, so leave out --series or --at");
    if (args_flag(&a->args, "skip-snapshots") && args_flag(&a->args, "at"))
        return admin_usage(a, "--at chooses a snapshot, so leave out --skip-snapshots or --at");
    r->takes_newest = series && strcmp(series, "newest") == 0;
    if (!args_number(&a->args, "replication-factor", 1, INT16_MAX, -1, &r->replication_factor) ||
        (!r->takes_newest && !args_number(&a->args, "series", 1, INT32_MAX, -1, &r->number)))
        return admin_usage(a, "%s", a->args.error);
    if (!topics_parse_configs(a, &given))
        return admin_usage(a, "--config is KEY=VALUE");
    for (int32_t i = 0; i < given.configs_count; i++)
        json_object_set_new_nocheck(r->given,
                                    arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(given.configs[i].name)),
                                    admin_text(given.configs[i].value));
    int next = 0;
    for (const char *name; (name = topics_next_named(a, &next));) {
        if (topic_name_check(slice_str(name)))
            return refuse_name(a, name);
        json_array_append_new(names, json_string(name));
    }
    const char *as = args_value(&a->args, "as");
    if ((as || r->number > 0) && json_array_size(names) != 1)
        return admin_usage(a, "--as and --series N need exactly one topic");
    return as && topic_name_check(slice_str(as)) ? refuse_name(a, as) : ADMIN_OK;
}

int backup_restore(struct admin *a)
{
    const struct view view = {.columns = {{"TOPIC", "{topic}"},
                                          {"SERIES", "{series}"},
                                          {"TAKEN", "{taken|-}"},
                                          {"PARTITIONS", "{partitions}"},
                                          {"RECORDS", "{records}"},
                                          {"SIZE", "{bytes/size}"},
                                          {"GROUPS", "{groups|-}"},
                                          {"RESULT", "{result}"},
                                          {args_flag(&a->args, "as") ? "AS" : NULL, "{restored_as|-}"}}};
    struct restore r = {.a = a, .given = json_object(), .rows = json_array()};
    json_t *names = json_array();
    int status = read_options(&r, names);
    status = status != ADMIN_OK ? status : backup_open_location(a, &r.store);
    admin_sort(names, NULL);
    if (status == ADMIN_OK)
        status = args_flag(&a->args, "at") ? restore_snapshot(&r, names) : restore_archive(&r, names);
    if (r.clash && status != ADMIN_UNREACHABLE)
        restore_name_snapshot(&r);
    status = status == ADMIN_OK && (r.lacks_data || r.ignores_options) ? ADMIN_REFUSED : status;
    if (json_array_size(r.rows) > 0)
        (void)admin_print(a, json_incref(r.rows), &view);
    store_close(r.store);
    json_decref(names);
    json_decref(r.rows);
    json_decref(r.given);
    json_decref(r.clash);
    return status;
}
