// SPDX-License-Identifier: Apache-2.0
// Creates a topic as a read-only copy, fills it from a series, commits the offsets of its
// groups and makes it writable.
//
// The cluster remembers only which series a topic is from, and whether it is finished. So the same command
// continues a restore, from any machine.
#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/controller/default_factor.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/min_isr.h"
#include "core/protocol/gen/restore_backup_request.h"
#include "core/protocol/gen/restore_backup_response.h"
#include "tools/kraft-admin/backup/restore.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/waiting.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"

// The restore of one topic.
struct job {
    struct restore *r;
    struct admin *a;
    struct restore_run run;
    json_t *configs; // to create it with
    enum backup_restore_phase phase;
    int64_t forks_sum;          // as in RestoreBackup
    struct errmsg tier_refusal; // why the backup's configs for tiered storage are left out; mostly empty
};

// ---- configs

static bool needs_store(const char *key)
{
    return strncmp(key, "remote.", strlen("remote.")) == 0 || strncmp(key, "local.", strlen("local.")) == 0;
}

static bool is_inherited_for_tier(const struct job *j, const char *key)
{
    return needs_store(key) && !json_object_get(j->r->given, key);
}

static bool inherits_tier(const struct job *j)
{
    for (void *it = json_object_iter(j->configs); it; it = json_object_iter_next(j->configs, it))
        if (is_inherited_for_tier(j, json_object_iter_key(it)))
            return true;
    return false;
}

static void leave_out_tier(struct job *j)
{
    json_t *others = json_object();
    for (void *it = json_object_iter(j->configs); it; it = json_object_iter_next(j->configs, it))
        if (!is_inherited_for_tier(j, json_object_iter_key(it)))
            json_object_set(others, json_object_iter_key(it), json_object_iter_value(it));
    json_decref(j->configs);
    j->configs = others;
}

static json_t *configs_for(const struct restore *r, const struct series *s)
{
    json_t *configs = json_object();
    for (void *it = json_object_iter(s->configs); it; it = json_object_iter_next(s->configs, it)) {
        const char *key = json_object_iter_key(it);
        if (json_object_get(r->given, key))
            continue;
        if (config_find(CONFIG_KIND_TOPIC, slice_str(key)) && (r->has_tier || !needs_store(key)))
            json_object_set(configs, key, json_object_iter_value(it));
        else if (r->pass != RESTORE_SNAPSHOT) // its check has warned
            (void)admin_refused(r->a, "warning: %s: the config %s=%s is left out, since %s", s->topic, key,
                                field_text(s->configs, key),
                                needs_store(key) && !r->has_tier ? "this cluster has no tiered storage"
                                                                 : "Kraft does not know it");
    }
    json_object_update(configs, r->given);
    return configs;
}

static bool follows_cluster(const struct job *j)
{
    return j->r->replication_factor <= 0 && j->run.series->follows_cluster;
}

static int16_t factor_of(const struct job *j)
{
    int32_t brokers = restore_room_brokers(j->r->room);
    if (follows_cluster(j))
        return (int16_t)(brokers > 0 && brokers < FULL_FACTOR ? brokers : FULL_FACTOR);
    return (int16_t)(j->r->replication_factor > 0 ? j->r->replication_factor
                                                  : j->run.series->replication_factor);
}

// A minimum that went by the former factor must not be frozen. A lone node's 1 would let one of three
// replicas acknowledge alone, and a 2 would stop two replicas whenever one is down.
static bool keeps_min_isr(const struct job *j, int64_t former)
{
    int32_t was = min_isr_asked(MIN_ISR_BY_FACTOR, j->run.series->replication_factor);
    int32_t now = min_isr_asked(MIN_ISR_BY_FACTOR, factor_of(j));
    bool is_outdated = former == was && (was != now || (follows_cluster(j) && was == 1));
    return former <= factor_of(j) && !is_outdated;
}

// Those that apply to the topic: its own, and then `defaults`. The result is the caller's.
static json_t *all_configs(const struct job *j, json_t *defaults)
{
    json_t *all = json_copy(j->configs);
    json_object_update_missing(all, defaults);
    return all;
}

// Sets on the topic what it had by default, where this cluster's default differs.
static void keep_defaults(const struct job *j, const json_t *effective)
{
    json_t *defaults = j->run.series->defaults, *former = all_configs(j, defaults);
    bool is_tiered =
        j->r->has_tier && !j->tier_refusal.text[0] && live_topic_has_flag(former, TIER_ENABLE_KEY);
    json_decref(former);
    for (void *it = json_object_iter(defaults); it; it = json_object_iter_next(defaults, it)) {
        const char *name = json_object_iter_key(it);
        const struct config_key *key = config_find(CONFIG_KIND_TOPIC, slice_str(name));
        json_t *value = json_object_iter_value(it);
        if (!key || (needs_store(name) && !is_tiered) || json_object_get(j->configs, name) ||
            json_equal(value, json_object_get(effective, name)))
            continue;
        bool blocks =
            strcmp(name, "min.insync.replicas") == 0 && !keeps_min_isr(j, live_topic_limit(defaults, name));
        struct errmsg why;
        if (!blocks && config_check(key, slice_str(json_string_value(value)), &why) == 0)
            json_object_set(j->configs, name, value);
    }
}

static bool has_retention(const struct job *j)
{
    json_t *all = all_configs(j, j->run.series->defaults);
    bool has = live_topic_has_policy(all, "delete") &&
               (live_topic_limit(all, "retention.ms") >= 0 || live_topic_limit(all, "retention.bytes") >= 0);
    json_decref(all);
    return has;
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
    if (j->run.is_snapshot || !live_topic_has_policy(configs, "delete"))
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

#define TIER_REFUSED (-1) // in place of a status: the backup's configs for tiered storage may be at fault

static void fill_request(const struct job *j, enum step step, struct kp_restore_backup_request *q)
{
    const struct series *s = j->run.series;
    *q = (struct kp_restore_backup_request){
        .name = slice_str(j->run.topic.name),
        .series_id = s->id,
        .partitions = s->partitions_count,
        .replication_factor = (int16_t)(follows_cluster(j) ? -1 : factor_of(j)),
        .needs_no_fork = j->run.is_snapshot,
        .lacks_records = j->run.lacks_records,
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
        return admin_refused(a, "a restore needs a cluster whose nodes all run Kraft");
    if (err != 0)
        return admin_failed(a, err);
    if (r.error_code == KE_INVALID_CONFIG && step == STEP_VALIDATE && inherits_tier(j)) {
        (void)err_set(&j->tier_refusal, ERR_INVALID, SLICE_FMT, SLICE_ARG(r.error_message));
        return TIER_REFUSED;
    }
    if (r.error_code != KE_NONE)
        return refuse_topic(j, &r);
    j->phase = (enum backup_restore_phase)r.phase;
    j->run.topic.id = r.topic_id;
    j->forks_sum = r.forks_sum;
    j->run.lacks_records |= r.lacks_records;
    for (int32_t i = 0; effective && i < r.configs_count; i++)
        json_object_set_new(effective, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(r.configs[i].name)),
                            admin_text(r.configs[i].value));
    return ADMIN_OK;
}

// The backup's local retention may exceed the retention of --config or of this cluster, and a controller may
// lack tiered storage. That must not keep the records away, so they then come back as without a store.
static int validate(struct job *j, json_t *effective)
{
    int status = ask_controller(j, STEP_VALIDATE, effective);
    if (status != TIER_REFUSED)
        return status;
    leave_out_tier(j);
    status = ask_controller(j, STEP_VALIDATE, effective);
    if (status == ADMIN_OK && j->r->pass != RESTORE_SNAPSHOT) // its check has warned
        (void)admin_refused(j->a,
                            "warning: %s: the backup's configs for tiered storage are left out, since the "
                            "cluster refuses them: %s",
                            j->run.series->topic, j->tier_refusal.text);
    return status;
}

// ---- the brokers

static enum waiting_outcome is_known(struct admin *a, void *data, struct admin_result *result)
{
    struct job *j = data;
    int err = live_topic_find(a, &j->run.topic);
    *result = err == 0 ? ADMIN_SUCCESS : admin_failure_of_call(a, err);
    return err == 0 ? WAITING_DONE : WAITING_AGAIN;
}

// An offset that a leader does not tell is -1.
static struct admin_result read_offsets(const struct job *j, int64_t timestamp, struct partition_offset **out,
                                        int32_t *count)
{
    struct kp_metadata_response m;
    int err = admin_find_leaders(j->a, j->run.topic.name, &m);
    *count = err == 0 ? m.topics[0].partitions_count : 0;
    err = err != 0 ? err : offsets_try(j->a, &m.topics[0], timestamp, true, out);
    return err == 0 ? ADMIN_SUCCESS : admin_failure_of_call(j->a, err);
}

static const struct series_partition *partition_of(const struct job *j, const struct partition_offset *row)
{
    const struct series *s = j->run.series;
    return row->partition >= 0 && row->partition < s->partitions_count ? &s->partitions[row->partition]
                                                                       : NULL;
}

// A promotion ends the transactions and adds a marker of its own, unless the log has never had a record.
static enum waiting_outcome is_writable(struct admin *a, void *data, struct admin_result *result)
{
    const struct job *j = data;
    struct partition_offset *ends = NULL;
    int32_t count;
    *result = read_offsets(j, OFFSET_LATEST, &ends, &count);
    for (int32_t i = 0; !result->failed && i < count; i++) {
        const struct series_partition *p = partition_of(j, &ends[i]);
        if (p && (ends[i].error != KE_NONE || (p->end > 0 && ends[i].offset <= p->end)))
            *result = admin_failure(a, "%s-%d does not serve the end of the backup yet", j->run.topic.name,
                                    ends[i].partition);
    }
    return !result->failed ? WAITING_DONE : WAITING_AGAIN;
}

static enum waiting_outcome has_ended(struct admin *a, void *data, struct admin_result *result)
{
    struct job *j = data;
    (void)is_known(a, j, result);
    for (partition_id i = 0; !result->failed && i < j->run.topic.partitions_count; i++)
        if (!restore_has_ended_at(&j->run, i))
            *result = admin_failure(a, "%s-%d takes no writes yet", j->run.topic.name, i);
    return !result->failed ? WAITING_DONE : WAITING_AGAIN;
}

static int wait_until(struct job *j, waiting_check *check)
{
    struct admin *a = j->a;
    struct admin_result waited = waiting_poll(a, a->timeout_ms, check, j);
    return waited.failed ? admin_refused(a, "%s", admin_reason(a, waited)) : ADMIN_OK;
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
    int status = admin_report(j->a, read_offsets(j, OFFSET_EARLIEST, &starts, &count));
    bool whole = count >= s->partitions_count && (j->run.is_snapshot || ends_sum == (uint64_t)j->forks_sum);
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
        status = admin_report(j->a, configs_set(j->a, ADMIN_NEEDED, CONFIG_RESOURCE_TOPIC, j->run.topic.name,
                                                json_object_iter_key(it),
                                                json_string_value(json_object_iter_value(it))));
    status = status != ADMIN_OK ? status : live_topic_configs(j->a, &j->run.topic, NULL, all);
    json_object_update(all, given);
    status = status != ADMIN_OK ? status : check_retention(j, all);
    json_decref(all);
    return status;
}

// The controller notes a loss before the file is skipped, so that a restore which goes on fails as well.
static int send_partition(struct job *j, partition_id index, bool settles)
{
    struct restore_run *run = &j->run;
    int status;
    while ((status = restore_send_partition(run, index, settles)) == RESTORE_DAMAGED) {
        backup_report_loss(j->a, run->series, index, run->damaged, j->a->err.text);
        run->lacks_records = true;
        if ((status = ask_controller(j, STEP_CREATE, NULL)) != ADMIN_OK)
            break;
    }
    return status;
}

// The second pass waits for the followers, which have had the whole first one to catch up.
static int fill(struct job *j)
{
    struct restore_run *run = &j->run;
    const struct series *s = run->series;
    int status = ADMIN_OK;
    run->progress = progress_begin();
    run->counts.partitions_total = s->partitions_count;
    for (partition_id i = 0; i < s->partitions_count; i++)
        run->counts.bytes_total += series_partition_bytes(&s->partitions[i]);
    for (partition_id i = 0; status == ADMIN_OK && i < s->partitions_count; i++) {
        status = send_partition(j, i, false);
        run->counts.bytes += series_partition_bytes(&s->partitions[i]);
        run->counts.partitions++;
    }
    for (partition_id i = 0; status == ADMIN_OK && i < s->partitions_count; i++)
        status = send_partition(j, i, true);
    progress_clear(&run->progress);
    return status;
}

// ---- one topic

// The controller tells the defaults only for a new topic. One that exists has got those of the backup.
static void claim_room(const struct job *j, json_t *effective)
{
    const struct series *s = j->run.series;
    json_t *all = all_configs(j, j->phase == BACKUP_RESTORE_NONE ? effective : s->defaults);
    if (!j->r->has_tier)
        json_object_del(all, TIER_ENABLE_KEY);
    if (j->phase == BACKUP_RESTORE_FINISHED)
        restore_room_note_finished(j->r->room, j->run.topic.name, all);
    else
        restore_room_claim(j->r->room, s, j->run.topic.name, all, factor_of(j));
    json_decref(all);
}

// Without a snapshot, a topic gets the room that those in front of it have left.
static int check_own_room(const struct job *j, json_t *effective)
{
    claim_room(j, effective);
    int status = restore_room_check(j->r->room);
    if (status != ADMIN_OK)
        restore_room_withdraw(j->r->room);
    return status;
}

// Where gaps are accepted, only the attempt to read a file decides, since a listing may be late.
static int check_snapshot_files(const struct job *j)
{
    struct restore *r = j->r;
    int err = restore_files_check(r->files, j->run.series, &j->a->err);
    if (err == 0)
        return ADMIN_OK;
    int status = admin_refused(j->a, "%s: %s", j->run.series->topic, j->a->err.text);
    if (err == ERR_NOTFOUND && r->gaps == RESTORE_GAPS_ACCEPTED) {
        r->lacks_data |= args_flag(&j->a->args, "dry-run");
        return ADMIN_OK;
    }
    if (err == ERR_NOTFOUND)
        r->gaps = RESTORE_GAPS_FOUND;
    return status;
}

static int check_for_snapshot(struct job *j, json_t *effective)
{
    struct admin *a = j->a;
    size_t validated = json_object_size(j->configs);
    keep_defaults(j, effective);
    // The defaults may contradict --config.
    int status = json_object_size(j->configs) > validated ? validate(j, effective) : ADMIN_OK;
    if (status != ADMIN_OK || j->r->pass != RESTORE_SNAPSHOT_CHECK)
        return status;
    j->r->has_retention |= has_retention(j);
    if (j->phase == BACKUP_RESTORE_NONE && !args_flag(&a->args, "dry-run")) // while the listing runs
        read_ahead_begin(j->run.reads, j->run.series);
    claim_room(j, effective);
    status = check_snapshot_files(j);
    return status != ADMIN_OK ? status : positions_check(a, j->run.series);
}

static int check(struct job *j)
{
    struct admin *a = j->a;
    json_t *effective = json_object();
    int status = validate(j, effective);
    if (status == ADMIN_OK && j->phase == BACKUP_RESTORE_FINISHED) {
        claim_room(j, effective);
        status = check_finished(j);
    } else if (status == ADMIN_OK && j->run.is_snapshot) {
        status = check_for_snapshot(j, effective);
    } else if (status == ADMIN_OK && restore_files_check(j->r->files, j->run.series, &a->err) != 0) {
        status = admin_refused(a, "%s: %s", j->run.series->topic, a->err.text);
    } else if (status == ADMIN_OK) {
        int by_retention = check_retention(j, effective);
        status = positions_check(a, j->run.series);
        status = status != ADMIN_OK ? status : by_retention;
        status = status != ADMIN_OK ? status : check_own_room(j, effective);
    }
    json_decref(effective);
    return status;
}

static int carry_out(struct job *j)
{
    bool resumes = j->phase != BACKUP_RESTORE_NONE;
    int status = ask_controller(j, STEP_CREATE, NULL);
    if (status == ADMIN_OK && j->phase == BACKUP_RESTORE_FILLING &&
        (status = prepare_topic(j, resumes)) == ADMIN_OK && (status = fill(j)) == ADMIN_OK)
        status = positions_commit(j->a, j->run.series, j->run.topic.name);
    while (status == ADMIN_OK && (j->phase == BACKUP_RESTORE_FILLING || j->phase == BACKUP_RESTORE_PROMOTING))
        status = ask_controller(j, STEP_FINISH, NULL);
    if (status != ADMIN_OK && j->phase != BACKUP_RESTORE_NONE)
        (void)admin_refused(j->a, "%s is incomplete and read-only. %s", j->run.topic.name,
                            j->run.damaged && !j->run.is_snapshot
                                ? "Replace the damaged file with a good copy before you go on, "
                                  "or delete the topic and restore another backup"
                                : "Run the command again to go on, or delete it");
    if (status != ADMIN_OK)
        return status;
    return wait_until(j, j->run.is_snapshot ? has_ended : is_writable);
}

void restore_add_row(struct restore *r, const struct series *s, const char *name, const char *result)
{
    json_t *row = series_row(s);
    positions_drop_skipped(r->a, json_object_get(row, "groups"));
    json_object_update_new(row, json_pack("{s:s?, s:s}", "restored_as", name, "result", result));
    json_array_append_new(r->rows, row);
}

int restore_series(struct restore *r, const struct series *s)
{
    struct admin *a = r->a;
    const char *name = args_flag(&a->args, "as") ? args_value(&a->args, "as") : s->topic, *result = "refused";
    struct job j = {.r = r,
                    .a = a,
                    .run = {.a = a,
                            .store = r->store,
                            .series = s,
                            .is_snapshot = r->pass != RESTORE_ARCHIVE,
                            .topic = {.name = name, .partitions_count = s->partitions_count},
                            .reads = r->reads},
                    .configs = configs_for(r, s)};
    int status = check(&j);
    if (status == ADMIN_OK && j.phase == BACKUP_RESTORE_FINISHED) {
        result = "restored before";
        if (r->pass != RESTORE_SNAPSHOT_CHECK)
            status = positions_catch_up(a, s, name, r->pass == RESTORE_SNAPSHOT);
    } else if (status == ADMIN_OK && (r->pass == RESTORE_SNAPSHOT_CHECK || args_flag(&a->args, "dry-run"))) {
        result = j.phase == BACKUP_RESTORE_NONE ? "would restore" : "would go on";
    } else if (status == ADMIN_OK) {
        status = carry_out(&j);
        if (j.phase != BACKUP_RESTORE_NONE)
            result = status == ADMIN_OK ? "restored" : "unfinished";
    }
    if (status == ADMIN_OK && j.run.lacks_records && r->pass == RESTORE_SNAPSHOT) {
        (void)admin_refused(
            a,
            "%s lacks the records of damaged files, and transactions that were open in front of them are "
            "aborted. 'kraft-admin backup verify' names the offsets, and finds intact snapshots",
            name);
        result = "lacks records";
        r->lacks_data = true;
    }
    restore_add_row(r, s, name, result);
    live_topic_fini(&j.run.topic);
    json_decref(j.configs);
    return status;
}
