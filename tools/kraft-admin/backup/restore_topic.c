// SPDX-License-Identifier: Apache-2.0
// Creates topics as read-only copies, fills them from their series, commits the offsets of their groups and
// makes them writable.
//
// Each of those steps waits for a sync, so topics take them together, in waves. A wave is small enough that
// its first topic need not wait long for its last one.
//
// The cluster remembers only which series a topic is from, and whether it is finished. So the same command
// continues a restore, from any machine.
#include "core/base/mem.h"
#include "core/config/tier_config.h"
#include "tools/kraft-admin/backup/restore_job.h"

// Unless one topic has more.
#define WAVE_PARTITIONS 1000
#define WAVE_BYTES ((int64_t)256 << 20)

struct restore_wave {
    struct restore_jobs jobs;
    int64_t partitions, bytes;
};

struct restore_jobs restore_jobs_where(const struct restore_jobs *jobs,
                                       bool (*test)(const struct restore_job *j))
{
    struct restore_jobs chosen = {.count = 0};
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->at[i]->status == ADMIN_OK && (!test || test(jobs->at[i])))
            chosen.at[chosen.count++] = jobs->at[i];
    return chosen;
}

void restore_jobs_fail(const struct restore_jobs *jobs, int status)
{
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->at[i]->status == ADMIN_OK)
            jobs->at[i]->status = status;
}

static bool is_finished(const struct restore_job *j)
{
    return j->phase == BACKUP_RESTORE_FINISHED;
}

static bool is_to_do(const struct restore_job *j)
{
    return j->phase != BACKUP_RESTORE_FINISHED;
}

static bool is_filling(const struct restore_job *j)
{
    return j->phase == BACKUP_RESTORE_FILLING;
}

// ---- the checks

// The controller tells the defaults only for a new topic. One that exists has got those of the backup.
static void claim_room(const struct restore_job *j)
{
    const struct series *s = j->run.series;
    json_t *all = restore_configs_all(j, j->phase == BACKUP_RESTORE_NONE ? j->effective : s->defaults);
    if (!j->r->has_tier)
        json_object_del(all, TIER_ENABLE_KEY);
    if (j->phase == BACKUP_RESTORE_FINISHED)
        restore_room_note_finished(j->r->room, j->run.topic.name, all);
    else
        restore_room_claim(j->r->room, s, j->run.topic.name, all, restore_configs_factor(j));
    json_decref(all);
}

// Without a snapshot, a topic gets the room that those in front of it have left.
static int check_own_room(const struct restore_job *j)
{
    claim_room(j);
    int status = restore_room_check(j->r->room);
    if (status != ADMIN_OK)
        restore_room_withdraw(j->r->room);
    return status;
}

// Where gaps are accepted, only the attempt to read a file decides, since a listing may be late.
static int check_snapshot_files(const struct restore_job *j)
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

static int check_for_snapshot(const struct restore_job *j)
{
    struct restore *r = j->r;
    r->has_retention |= restore_configs_have_retention(j);
    r->has_work = true;
    if (j->phase == BACKUP_RESTORE_NONE && !args_flag(&j->a->args, "dry-run")) // while the listing runs
        read_ahead_begin(j->run.reads, j->run.series);
    claim_room(j);
    int status = check_snapshot_files(j);
    return status != ADMIN_OK ? status : positions_check(j->a, j->run.series, &r->groups);
}

static int check_for_archive(const struct restore_job *j)
{
    struct admin *a = j->a;
    if (restore_files_check(j->r->files, j->run.series, &a->err) != 0)
        return admin_refused(a, "%s: %s", j->run.series->topic, a->err.text);
    int by_retention = restore_configs_check_retention(j, j->effective);
    int status = positions_check(a, j->run.series, &j->r->groups);
    status = status != ADMIN_OK ? status : by_retention;
    return status != ADMIN_OK ? status : check_own_room(j);
}

// The defaults may contradict --config, so a topic that gains some is validated again.
static void keep_defaults(const struct restore_jobs *jobs)
{
    struct restore_jobs changed = {.count = 0};
    for (size_t i = 0; i < jobs->count; i++) {
        size_t validated = json_object_size(jobs->at[i]->configs);
        restore_configs_keep_defaults(jobs->at[i]);
        if (json_object_size(jobs->at[i]->configs) > validated)
            changed.at[changed.count++] = jobs->at[i];
    }
    restore_controller_validate(&changed);
}

static void check(struct restore *r, const struct restore_jobs *jobs)
{
    restore_controller_validate(jobs);
    const struct restore_jobs finished = restore_jobs_where(jobs, is_finished),
                              to_do = restore_jobs_where(jobs, is_to_do);
    for (size_t i = 0; i < finished.count; i++) {
        claim_room(finished.at[i]);
        r->has_retention |= restore_configs_have_retention(finished.at[i]); // as in the run that began it
    }
    restore_brokers_check_finished(&finished);
    if (r->pass != RESTORE_ARCHIVE)
        keep_defaults(&to_do);
    for (size_t i = 0; r->pass != RESTORE_SNAPSHOT && i < to_do.count; i++) {
        struct restore_job *j = to_do.at[i];
        if (j->status == ADMIN_OK)
            j->status = r->pass == RESTORE_ARCHIVE ? check_for_archive(j) : check_for_snapshot(j);
        if (j->status == ADMIN_UNREACHABLE)
            restore_jobs_fail(&to_do, j->status);
    }
}

// ---- the steps

static void set_positions(struct admin *a, const struct restore_jobs *jobs, enum positions_task task)
{
    const struct restore_jobs left = restore_jobs_where(jobs, NULL);
    struct positions_topic topics[RESTORE_WAVE_TOPICS];
    for (size_t i = 0; i < left.count; i++)
        topics[i] = (struct positions_topic){left.at[i]->run.series, left.at[i]->run.topic.name, ADMIN_OK};
    positions_restore(a, topics, left.count, task);
    for (size_t i = 0; i < left.count; i++)
        left.at[i]->status = topics[i].status;
}

static void carry_out(struct admin *a, const struct restore_jobs *jobs)
{
    for (size_t i = 0; i < jobs->count; i++)
        jobs->at[i]->resumes = jobs->at[i]->phase != BACKUP_RESTORE_NONE;
    restore_controller_create(jobs);
    const struct restore_jobs filling = restore_jobs_where(jobs, is_filling);
    restore_brokers_fill(&filling);
    set_positions(a, &filling, POSITIONS_SET);
    restore_controller_finish(jobs);
    for (size_t i = 0; i < jobs->count; i++) {
        const struct restore_job *j = jobs->at[i];
        if (j->status != ADMIN_OK && j->phase != BACKUP_RESTORE_NONE && !is_finished(j))
            (void)admin_refused(a, "%s is incomplete and read-only. %s", j->run.topic.name,
                                j->run.damaged && !j->run.is_snapshot
                                    ? "Replace the damaged file with a good copy before you go on, "
                                      "or delete the topic and restore another backup"
                                    : "Run the command again to go on, or delete it");
    }
    restore_brokers_await_writes(jobs);
}

static void set_result(const struct restore_job *j, const char *result)
{
    json_object_set_new(j->row, "result", json_string(result));
}

static void run_wave(struct restore *r, const struct restore_jobs *jobs)
{
    check(r, jobs);
    // Once for each topic: a dry run ends with the check.
    for (size_t i = 0;
         (r->pass != RESTORE_SNAPSHOT_CHECK || args_flag(&r->a->args, "dry-run")) && i < jobs->count; i++)
        restore_configs_name_ignored(jobs->at[i]);
    const struct restore_jobs finished = restore_jobs_where(jobs, is_finished),
                              to_do = restore_jobs_where(jobs, is_to_do);
    for (size_t i = 0; i < finished.count; i++)
        set_result(finished.at[i], "restored before");
    if (r->pass != RESTORE_SNAPSHOT_CHECK)
        set_positions(r->a, &finished,
                      r->pass == RESTORE_SNAPSHOT ? POSITIONS_SET_MISSING : POSITIONS_NAME_MISSING);
    bool is_dry = r->pass == RESTORE_SNAPSHOT_CHECK || args_flag(&r->a->args, "dry-run");
    if (!is_dry)
        carry_out(r->a, &to_do);
    for (size_t i = 0; i < to_do.count; i++) {
        const struct restore_job *j = to_do.at[i];
        if (is_dry)
            set_result(j, j->phase == BACKUP_RESTORE_NONE ? "would restore" : "would go on");
        else if (j->phase != BACKUP_RESTORE_NONE)
            set_result(j, j->status == ADMIN_OK ? "restored" : "unfinished");
    }
}

// ---- waves

static void end_job(struct restore_job *j)
{
    if (j->status == ADMIN_OK && j->run.lacks_records && j->r->pass == RESTORE_SNAPSHOT) {
        (void)admin_refused(
            j->a,
            "%s lacks the records of damaged files, and transactions that were open in front of them are "
            "aborted. 'kraft-admin backup verify' names the offsets, and finds intact snapshots",
            j->run.topic.name);
        set_result(j, "lacks records");
        j->r->lacks_data = true;
    }
    live_topic_fini(&j->run.topic);
    json_decref(j->configs);
    json_decref(j->effective);
    mem_free(j);
}

int restore_flush(struct restore *r)
{
    struct restore_wave *wave = r->wave;
    int status = ADMIN_OK;
    if (!wave)
        return status;
    run_wave(r, &wave->jobs);
    for (size_t i = 0; i < wave->jobs.count; i++) {
        status = restore_worse(status, wave->jobs.at[i]->status);
        end_job(wave->jobs.at[i]);
    }
    mem_free(wave);
    r->wave = NULL;
    return status;
}

json_t *restore_add_row(struct restore *r, const struct series *s, const char *name, const char *result)
{
    json_t *row = series_row(s);
    positions_drop_skipped(r->a, json_object_get(row, "groups"));
    json_object_update_new(row, json_pack("{s:s?, s:s}", "restored_as", name, "result", result));
    json_array_append_new(r->rows, row);
    return row;
}

static struct restore_job *new_job(struct restore *r, const struct series *s)
{
    struct admin *a = r->a;
    const char *name = args_flag(&a->args, "as") ? args_value(&a->args, "as") : s->topic;
    struct restore_job *j = mem_alloc(sizeof *j);
    *j = (struct restore_job){.r = r,
                              .a = a,
                              .run = {.a = a,
                                      .store = r->store,
                                      .series = s,
                                      .is_snapshot = r->pass != RESTORE_ARCHIVE,
                                      .topic = {.name = name, .partitions_count = s->partitions_count},
                                      .reads = r->reads},
                              .row = restore_add_row(r, s, name, "refused"),
                              .configs = restore_configs_for(r, s),
                              .effective = json_object()};
    return j;
}

int restore_series(struct restore *r, const struct series *s)
{
    int64_t bytes = 0;
    for (partition_id i = 0; r->pass != RESTORE_SNAPSHOT_CHECK && i < s->partitions_count; i++)
        bytes += series_partition_bytes(&s->partitions[i]);
    bool is_full = r->wave && (r->wave->jobs.count == RESTORE_WAVE_TOPICS ||
                               r->wave->partitions + s->partitions_count > WAVE_PARTITIONS ||
                               r->wave->bytes + bytes > WAVE_BYTES);
    int status = is_full ? restore_flush(r) : ADMIN_OK;
    if (status == ADMIN_UNREACHABLE)
        return status;
    if (!r->wave)
        r->wave = mem_zalloc(sizeof *r->wave);
    r->wave->jobs.at[r->wave->jobs.count++] = new_job(r, s);
    r->wave->partitions += s->partitions_count;
    r->wave->bytes += bytes;
    return status;
}
