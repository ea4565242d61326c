// SPDX-License-Identifier: Apache-2.0
// kraft-admin backup restore: creates each topic as a read-only copy, fills it, commits the offsets of its
// groups and makes it writable.
//
// The cluster remembers only which series a topic is from, and whether it is finished. So the same command
// continues a restore, from any machine.
#include "core/config/key.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/restore_backup_request.h"
#include "core/protocol/gen/restore_backup_response.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/session/waiting.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"

struct restore {
    struct admin *a;
    struct object_store *store;
    struct transfer transfers[TRANSFERS];
    int64_t number, replication_factor; // of the options; not above 0 without
    bool takes_newest;                  // of each topic's series
    json_t *given;                      // the configs of the options
    json_t *rows;                       // of the output
};

// The restore of one topic.
struct job {
    const struct restore *r;
    struct admin *a;
    struct restore_run run;
    json_t *configs; // to create it with
    enum backup_restore_phase phase;
    int64_t forks_sum; // as in RestoreBackup
};

// ---- configs

static bool needs_store(const char *key)
{
    return strncmp(key, "remote.", strlen("remote.")) == 0 || strncmp(key, "local.", strlen("local.")) == 0;
}

static json_t *configs_for(const struct restore *r, const struct series *s)
{
    json_t *configs = json_object();
    for (void *it = json_object_iter(s->configs); it; it = json_object_iter_next(s->configs, it)) {
        const char *key = json_object_iter_key(it);
        if (json_object_get(r->given, key))
            continue;
        if (config_find(CONFIG_KIND_TOPIC, slice_str(key)) && !needs_store(key))
            json_object_set(configs, key, json_object_iter_value(it));
        else
            (void)admin_refused(r->a, "warning: %s: the config %s=%s is left out, since %s", s->topic, key,
                                field_text(s->configs, key),
                                needs_store(key) ? "it is for tiered storage; --config sets it"
                                                 : "Kraft does not know it");
    }
    json_object_update(configs, r->given);
    return configs;
}

// A limit that the command line sets is taken as meant.
static int refuse_limit(const struct job *j, const char *key, int64_t limit, const char *fact)
{
    if (!json_object_get(j->r->given, key))
        return admin_refused(
            j->a,
            "%s: %s, so %s=%lld would delete records at once. Add -c %s=-1 to keep them all, or "
            "name the limit that you want",
            j->run.series->topic, fact, key, (long long)limit, key);
    if (j->phase != BACKUP_RESTORE_NONE || args_flag(&j->a->args, "dry-run"))
        (void)admin_refused(j->a, "warning: %s: %s, so %s=%lld deletes records at once", j->run.series->topic,
                            fact, key, (long long)limit);
    return ADMIN_OK;
}

static int check_retention(const struct job *j, const json_t *configs)
{
    const struct series *s = j->run.series;
    int64_t ms = live_topic_limit(configs, "retention.ms"),
            bytes = live_topic_limit(configs, "retention.bytes");
    int64_t age = 0, largest = 0, now = group_wall_ms();
    if (!live_topic_has_policy(configs, "delete"))
        return ADMIN_OK;
    for (const struct series_partition *p = s->partitions; p < s->partitions + s->partitions_count; p++) {
        int64_t size = series_partition_bytes(p);
        age = p->oldest >= 0 && now - p->oldest > age ? now - p->oldest : age;
        largest = size > largest ? size : largest;
    }
    int by_time = ADMIN_OK, by_size = ADMIN_OK;
    if (ms >= 0 && age > ms)
        by_time =
            refuse_limit(j, "retention.ms", ms,
                         arena_printf(&j->a->arena, "its oldest record is %s old", units_period(age).text));
    if (bytes >= 0 && largest > bytes)
        by_size = refuse_limit(j, "retention.bytes", bytes,
                               arena_printf(&j->a->arena, "a partition has %s", units_bytes(largest).text));
    return by_time != ADMIN_OK ? by_time : by_size;
}

// ---- the controller

enum step { STEP_VALIDATE, STEP_CREATE, STEP_FINISH };

static void fill_request(const struct job *j, enum step step, struct kp_restore_backup_request *q)
{
    const struct series *s = j->run.series;
    int64_t factor = j->r->replication_factor > 0 ? j->r->replication_factor : s->replication_factor;
    *q = (struct kp_restore_backup_request){
        .name = slice_str(j->run.topic.name),
        .series_id = s->id,
        .partitions = s->partitions_count,
        .replication_factor = (int16_t)factor,
        .validate_only = step == STEP_VALIDATE,
        .finishes = step == STEP_FINISH ? j->run.topic.id : UUID_ZERO,
        .configs = arena_zalloc(&j->a->arena, json_object_size(j->configs) * sizeof *q->configs)};
    for (void *it = json_object_iter(j->configs); it; it = json_object_iter_next(j->configs, it)) {
        q->configs[q->configs_count].name = slice_str(json_object_iter_key(it));
        q->configs[q->configs_count++].value = slice_str(field_text(j->configs, json_object_iter_key(it)));
    }
}

static int refuse_topic(const struct job *j, const struct kp_restore_backup_response *r)
{
    const char *name = j->run.topic.name;
    if (r->error_code == KE_TOPIC_ALREADY_EXISTS)
        return admin_refused(j->a, SLICE_FMT " Restore it under another name with --as, or delete it first",
                             SLICE_ARG(r->error_message));
    int status = backup_refusal(j->a, name, r->error_code, r->error_message);
    if (r->error_code == KE_INVALID_REPLICATION_FACTOR)
        (void)admin_refused(j->a, "--replication-factor N sets another number of replicas");
    return status;
}

// Sets the phase and the topic's id. `effective` may be NULL, and gets the configs of a new topic.
static int ask_controller(struct job *j, enum step step, json_t *effective)
{
    struct admin *a = j->a;
    struct kp_restore_backup_request q;
    struct kp_restore_backup_response r;
    int64_t since_ms = 0;
    int err;
    do {
        arena_reset(&a->arena);
        fill_request(j, step, &q);
        err = admin_call(a, KP_API_RESTORE_BACKUP, &q, &r);
    } while ((err != 0 ? backup_may_pass(err) && !a->no_quorum
                       : r.error_code != KE_UNKNOWN_TOPIC_ID && kafka_error_is_retriable(r.error_code)) &&
             admin_retry(a, &since_ms));
    if (err == ERR_UNSUPPORTED)
        return admin_refused(a, "a restore needs a cluster whose nodes all run Kraft 0.5 or later");
    if (err != 0)
        return admin_failed(a, err);
    if (r.error_code != KE_NONE)
        return refuse_topic(j, &r);
    j->phase = (enum backup_restore_phase)r.phase;
    j->run.topic.id = r.topic_id;
    j->forks_sum = r.forks_sum;
    for (int32_t i = 0; effective && i < r.configs_count; i++)
        json_object_set_new(effective, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(r.configs[i].name)),
                            admin_text(r.configs[i].value));
    return ADMIN_OK;
}

// ---- the brokers

static enum waiting_outcome is_known(struct admin *a, void *data, int *status)
{
    struct job *j = data;
    int err = live_topic_find(a, &j->run.topic);
    *status = err == 0 ? ADMIN_OK : admin_failed(a, err);
    return err == 0 ? WAITING_DONE : WAITING_AGAIN;
}

// An offset that a leader does not tell is -1.
static int read_offsets(const struct job *j, int64_t timestamp, struct partition_offset **out, int32_t *count)
{
    struct kp_metadata_response m;
    int err = admin_find_leaders(j->a, j->run.topic.name, &m);
    *count = err == 0 ? m.topics[0].partitions_count : 0;
    err = err != 0 ? err : offsets_try(j->a, &m.topics[0], timestamp, true, out);
    return err == 0 ? ADMIN_OK : admin_failed(j->a, err);
}

static const struct series_partition *partition_of(const struct job *j, const struct partition_offset *row)
{
    const struct series *s = j->run.series;
    return row->partition >= 0 && row->partition < s->partitions_count ? &s->partitions[row->partition]
                                                                       : NULL;
}

// A promotion ends the transactions and adds a marker of its own, unless the log has never had a record.
static enum waiting_outcome is_writable(struct admin *a, void *data, int *status)
{
    const struct job *j = data;
    struct partition_offset *ends = NULL;
    int32_t count;
    *status = read_offsets(j, OFFSET_LATEST, &ends, &count);
    for (int32_t i = 0; *status == ADMIN_OK && i < count; i++) {
        const struct series_partition *p = partition_of(j, &ends[i]);
        if (p && (ends[i].error != KE_NONE || (p->end > 0 && ends[i].offset <= p->end)))
            *status = admin_refused(a, "%s-%d does not serve the end of the backup yet", j->run.topic.name,
                                    ends[i].partition);
    }
    return *status == ADMIN_OK ? WAITING_DONE : WAITING_AGAIN;
}

static int wait_until(struct job *j, waiting_check *check)
{
    struct admin *a = j->a;
    return waiting_poll(a, a->timeout_ms, check, j) == ADMIN_OK ? ADMIN_OK
                                                                : admin_refused(a, "%s", a->said.text);
}

// A topic that was restored from this series counts as done unless the series has grown since, or the topic
// has lost records.
static int check_finished(const struct job *j)
{
    const struct series *s = j->run.series;
    struct partition_offset *starts = NULL;
    int32_t count;
    uint64_t ends_sum = 0;
    for (int32_t i = 0; i < s->partitions_count; i++)
        ends_sum += (uint64_t)s->partitions[i].end;
    int status = read_offsets(j, OFFSET_EARLIEST, &starts, &count);
    bool whole = count >= s->partitions_count && ends_sum == (uint64_t)j->forks_sum;
    for (int32_t i = 0; status == ADMIN_OK && whole && i < count; i++) {
        const struct series_partition *p = partition_of(j, &starts[i]);
        whole = !p || (starts[i].error == KE_NONE && starts[i].offset <= p->start);
    }
    if (status != ADMIN_OK || whole)
        return status;
    return admin_refused(
        j->a,
        "%s was restored from this series before, but does not serve all that the backup has "
        "now. Restore it under another name with --as, or delete it first",
        j->run.topic.name);
}

// The brokers' defaults may differ from the controller's, and a restore that goes on may get other configs.
static int prepare_topic(struct job *j, bool resumes)
{
    json_t *given = j->r->given, *all = json_object();
    int status = wait_until(j, is_known);
    for (void *it = json_object_iter(given); it && resumes && status == ADMIN_OK;
         it = json_object_iter_next(given, it))
        status = configs_set(j->a, CONFIG_RESOURCE_TOPIC, j->run.topic.name, json_object_iter_key(it),
                             json_string_value(json_object_iter_value(it)));
    status = status != ADMIN_OK ? status : live_topic_configs(j->a, &j->run.topic, NULL, all);
    json_object_update(all, given);
    status = status != ADMIN_OK ? status : check_retention(j, all);
    json_decref(all);
    return status;
}

// The second pass waits for the followers, which have had the whole first one to catch up.
static int fill(struct restore_run *run)
{
    const struct series *s = run->series;
    int status = ADMIN_OK;
    run->progress = progress_begin();
    run->counts.partitions_total = s->partitions_count;
    for (partition_id i = 0; i < s->partitions_count; i++)
        run->counts.bytes_total += series_partition_bytes(&s->partitions[i]);
    for (partition_id i = 0; status == ADMIN_OK && i < s->partitions_count; i++) {
        status = restore_send_partition(run, i, false);
        run->counts.bytes += series_partition_bytes(&s->partitions[i]);
        run->counts.partitions++;
    }
    for (partition_id i = 0; status == ADMIN_OK && i < s->partitions_count; i++)
        status = restore_send_partition(run, i, true);
    progress_clear(&run->progress);
    return status;
}

// ---- one topic

static int check(struct job *j)
{
    struct admin *a = j->a;
    json_t *effective = json_object();
    int status = ask_controller(j, STEP_VALIDATE, effective);
    if (status == ADMIN_OK && j->phase == BACKUP_RESTORE_FINISHED) {
        status = check_finished(j);
    } else if (status == ADMIN_OK && series_check_files(j->run.store, j->run.series, &a->err) != 0) {
        status = admin_refused(a, "%s: %s", j->run.series->topic, a->err.text);
    } else if (status == ADMIN_OK) {
        int by_retention = check_retention(j, effective);
        status = positions_check(a, j->run.series);
        status = status != ADMIN_OK ? status : by_retention;
    }
    json_decref(effective);
    return status;
}

static int carry_out(struct job *j)
{
    bool resumes = j->phase != BACKUP_RESTORE_NONE;
    int status = ask_controller(j, STEP_CREATE, NULL);
    if (status == ADMIN_OK && j->phase == BACKUP_RESTORE_FILLING &&
        (status = prepare_topic(j, resumes)) == ADMIN_OK && (status = fill(&j->run)) == ADMIN_OK)
        status = positions_commit(j->a, j->run.series, j->run.topic.name);
    while (status == ADMIN_OK && (j->phase == BACKUP_RESTORE_FILLING || j->phase == BACKUP_RESTORE_PROMOTING))
        status = ask_controller(j, STEP_FINISH, NULL);
    if (status != ADMIN_OK && j->phase != BACKUP_RESTORE_NONE)
        (void)admin_refused(j->a, "%s is incomplete and read-only. %s", j->run.topic.name,
                            j->run.is_damaged ? "Replace the damaged file with a good copy before you go on, "
                                                "or delete the topic and restore another backup"
                                              : "Run the command again to go on, or delete it");
    return status != ADMIN_OK ? status : wait_until(j, is_writable);
}

static void add_row(struct restore *r, const struct series *s, const char *name, const char *result)
{
    json_t *row = series_row(s);
    json_object_update_new(row, json_pack("{s:s?, s:s}", "restored_as", name, "result", result));
    json_array_append_new(r->rows, row);
}

static int restore_series(struct restore *r, const struct series *s)
{
    struct admin *a = r->a;
    const char *name = args_flag(&a->args, "as") ? args_value(&a->args, "as") : s->topic, *result = "refused";
    struct job j = {.r = r,
                    .a = a,
                    .run = {.a = a,
                            .store = r->store,
                            .series = s,
                            .topic = {.name = name, .partitions_count = s->partitions_count},
                            .transfers = r->transfers},
                    .configs = configs_for(r, s)};
    int status = check(&j);
    if (status == ADMIN_OK && j.phase == BACKUP_RESTORE_FINISHED) {
        result = "restored before";
    } else if (status == ADMIN_OK && args_flag(&a->args, "dry-run")) {
        result = j.phase == BACKUP_RESTORE_NONE ? "would restore" : "would go on";
    } else if (status == ADMIN_OK) {
        status = carry_out(&j);
        if (j.phase != BACKUP_RESTORE_NONE)
            result = status == ADMIN_OK ? "restored" : "unfinished";
    }
    add_row(r, s, name, result);
    live_topic_fini(&j.run.topic);
    json_decref(j.configs);
    return status;
}

// The newest series may be that of a topic which a producer has created anew, so none is the default.
static int choose_and_restore(struct restore *r, const char *topic, const struct series *list)
{
    const struct series *s = list;
    while (s && r->number > 0 && s->number != r->number)
        s = s->older;
    if (s && (r->number > 0 || r->takes_newest || !s->older))
        return s->damage
                   ? admin_refused(r->a, "%s: series %d cannot be read: %s", s->topic, s->number, s->damage)
                   : restore_series(r, s);
    for (const struct series *each = list; each; each = each->older)
        add_row(r, each, NULL, each->damage ? "unreadable" : "not chosen");
    return admin_refused(
        r->a, "%s has %s. Name the topic alone and choose one with --series N, or add --series newest", topic,
        s ? "several series" : "no such series");
}

// ---- all topics

static int restore_topics(struct restore *r, const json_t *names)
{
    struct admin *a = r->a;
    bool found = false;
    int status = ADMIN_OK;
    for (size_t i = 0; i < json_array_size(names) && status != ADMIN_UNREACHABLE; i++) {
        const char *name = names_at(names, i);
        struct series *list = NULL;
        int one = ADMIN_OK;
        if (series_read_all(r->store, name, &list, &a->err) != 0)
            one = admin_refused(a, "%s: %s", name, a->err.text);
        else if (list)
            one = choose_and_restore(r, name, list);
        else if (args_flag(&a->args, "topic"))
            one = admin_refused(a, "%s has no backup of %s; --dry-run without a topic lists what it has",
                                store_location(r->store), name);
        else
            (void)admin_refused(a, "warning: the folder %s has no finished backup", name);
        found |= list != NULL;
        status = one != ADMIN_OK ? one : status;
        series_free(list);
    }
    return found || status != ADMIN_OK ? status
                                       : admin_refused(a, "%s has no backup", store_location(r->store));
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
    if (status == ADMIN_OK && json_array_size(names) == 0 && series_list_topics(r.store, names, &a->err) != 0)
        status = admin_refused(a, "%s", a->err.text);
    admin_sort(names, NULL);
    if (status == ADMIN_OK && (status = admin_connect(a)) == ADMIN_OK)
        status = restore_topics(&r, names);
    if (json_array_size(r.rows) > 0)
        (void)admin_print(a, json_incref(r.rows), &view);
    for (unsigned i = 0; i < TRANSFERS; i++)
        transfer_fini(&r.transfers[i]);
    store_close(r.store);
    json_decref(names);
    json_decref(r.rows);
    json_decref(r.given);
    return status;
}
