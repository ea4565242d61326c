// SPDX-License-Identifier: Apache-2.0
// The steps of a restore that go to the leaders of many topics: filling their logs, and waiting for them.
#include "tools/kraft-admin/backup/restore_job.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/waiting.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/backup/send_together.h"

// ---- looks. Each sets `awaited` for the jobs that are not there yet, and returns 0 or an ERR_ code.

typedef int look_at_jobs(struct admin *a, const struct restore_jobs *jobs);

static int look_for_leaders(struct admin *a, const struct restore_jobs *jobs)
{
    json_t *names = json_array();
    for (size_t i = 0; i < jobs->count; i++)
        json_array_append_new(names, json_string(jobs->at[i]->run.topic.name));
    const named_topic **found;
    int err = admin_find_topics(a, ADMIN_NEEDED, names, &found);
    json_decref(names);
    for (size_t i = 0; err == 0 && i < jobs->count; i++) {
        struct restore_job *j = jobs->at[i];
        int error = found[i] ? found[i]->error_code : KE_UNKNOWN_TOPIC_OR_PARTITION;
        if (error == KE_NONE)
            (void)live_topic_take(&j->run.topic, found[i], &j->awaited);
        else
            (void)err_set(&j->awaited, ERR_AGAIN, "%s",
                          admin_reason(a, admin_failure_of_refusal(a, slice_str(j->run.topic.name), error,
                                                                   SLICE_NULL)));
    }
    return err != 0 ? err : kclient_refresh(a->client, &a->err);
}

// *out has a row for each partition of each series. One whose leader does not answer has an error.
static int read_offsets(struct admin *a, const struct restore_jobs *jobs, int64_t timestamp,
                        const struct kclient_offset **out)
{
    size_t count = 0;
    for (size_t i = 0; i < jobs->count; i++)
        count += (size_t)jobs->at[i]->run.series->partitions_count;
    struct kclient_offset *rows = arena_zalloc(&a->arena, (count + 1) * sizeof *rows), *row = rows;
    for (size_t i = 0; i < jobs->count; i++)
        for (partition_id k = 0; k < jobs->at[i]->run.series->partitions_count; k++)
            (row++)->item = (struct kclient_item){
                .name = slice_str(jobs->at[i]->run.topic.name), .partition = k, .node = KCLIENT_LOOK_UP};
    *out = rows;
    int err = kclient_list_offsets(a->client,
                                   (struct kclient_offset_query){.timestamp = timestamp, .committed = true},
                                   rows, count, admin_retries(a, ADMIN_NEEDED, KCLIENT_BRIEF), &a->err);
    return err == ERR_AGAIN ? 0 : err;
}

// A promotion ends the transactions and adds a marker of its own, unless the log has never had a record.
static int look_for_markers(struct admin *a, const struct restore_jobs *jobs)
{
    const struct kclient_offset *end;
    (void)read_offsets(a, jobs, OFFSET_LATEST, &end);
    for (size_t i = 0; i < jobs->count; i++) {
        struct restore_job *j = jobs->at[i];
        for (partition_id k = 0; k < j->run.series->partitions_count; k++, end++) {
            log_offset wanted = j->run.series->partitions[k].end;
            if (!j->awaited.text[0] && (end->item.error != KE_NONE || (wanted > 0 && end->offset <= wanted)))
                (void)err_set(&j->awaited, ERR_AGAIN, "%s-%d does not serve the end of the backup yet",
                              j->run.topic.name, k);
        }
    }
    return 0;
}

static int look_for_ends(struct admin *a, const struct restore_jobs *jobs)
{
    int err = look_for_leaders(a, jobs);
    for (size_t i = 0; err == 0 && i < jobs->count; i++) {
        struct restore_job *j = jobs->at[i];
        for (partition_id k = 0; !j->awaited.text[0] && k < j->run.topic.partitions_count; k++)
            if (!restore_has_ended_at(&j->run, k))
                (void)err_set(&j->awaited, ERR_AGAIN, "%s-%d takes no writes yet", j->run.topic.name, k);
    }
    return err;
}

// ---- waiting

struct wait {
    struct restore_jobs left;
    look_at_jobs *look;
};

static bool is_awaited(const struct restore_job *j)
{
    return j->awaited.text[0] != '\0';
}

static enum waiting_outcome look_once(struct admin *a, void *data, struct admin_result *result)
{
    struct wait *w = data;
    for (size_t i = 0; i < w->left.count; i++)
        w->left.at[i]->awaited.text[0] = '\0';
    int err = w->look(a, &w->left);
    if (err != 0) {
        *result = admin_failure_of_call(a, err);
        return WAITING_AGAIN;
    }
    w->left = restore_jobs_where(&w->left, is_awaited);
    if (w->left.count == 0)
        return WAITING_DONE;
    *result = admin_failure(a, "%s", w->left.at[0]->awaited.text);
    return WAITING_AGAIN;
}

// A broker creates the logs of many topics one by one, so --timeout counts from the last progress.
static void wait_for(const struct restore_jobs *jobs, look_at_jobs *look)
{
    struct wait w = {restore_jobs_where(jobs, NULL), look};
    while (w.left.count > 0) {
        struct admin *a = w.left.at[0]->a;
        size_t before = w.left.count;
        struct admin_result waited = waiting_poll(a, a->timeout_ms, look_once, &w);
        if (w.left.count < before)
            continue;
        for (size_t i = 0; waited.err == 0 && i < w.left.count; i++)
            (void)admin_refused(a, "%s", w.left.at[i]->awaited.text);
        restore_jobs_fail(&w.left, waited.err != 0 ? admin_report(a, waited) : ADMIN_REFUSED);
        return;
    }
}

void restore_brokers_await_writes(const struct restore_jobs *jobs)
{
    if (jobs->count > 0)
        wait_for(jobs, jobs->at[0]->run.is_snapshot ? look_for_ends : look_for_markers);
}

// ---- topics that were restored before

// Such a topic counts as done unless its series has grown since, or the topic has lost records.
static bool is_whole(const struct restore_job *j, const struct kclient_offset *starts)
{
    const struct series *s = j->run.series;
    uint64_t ends_sum = 0;
    for (partition_id i = 0; i < s->partitions_count; i++) {
        if (starts[i].item.error != KE_NONE || starts[i].offset > s->partitions[i].start)
            return false;
        ends_sum += (uint64_t)s->partitions[i].end;
    }
    return j->run.is_snapshot || ends_sum == (uint64_t)j->forks_sum;
}

void restore_brokers_check_finished(const struct restore_jobs *jobs)
{
    if (jobs->count == 0)
        return;
    struct admin *a = jobs->at[0]->a;
    const struct kclient_offset *starts;
    int err = read_offsets(a, jobs, OFFSET_EARLIEST, &starts);
    if (err != 0)
        restore_jobs_fail(jobs, admin_failed(a, err));
    for (size_t i = 0; err == 0 && i < jobs->count; starts += jobs->at[i++]->run.series->partitions_count)
        if (!is_whole(jobs->at[i], starts))
            jobs->at[i]->status = admin_refused(
                a,
                "%s was restored from this series before, but does not serve all that the backup has "
                "now. Restore it under another name with --as, or delete it first",
                jobs->at[i]->run.topic.name);
}

// ---- filling

// The brokers' defaults may differ from the controller's, and a restore that goes on may get other configs.
static int prepare_topic(struct restore_job *j)
{
    json_t *given = j->r->given;
    bool has_new_configs = j->resumes && json_object_size(given) > 0;
    if (j->run.is_snapshot && !has_new_configs)
        return ADMIN_OK;
    json_t *own = json_object(), *all = json_object();
    arena_reset(&j->a->arena);
    int status = live_topic_configs(j->a, &j->run.topic, own, all);
    for (void *it = json_object_iter(given); it && has_new_configs && status == ADMIN_OK;
         it = json_object_iter_next(given, it))
        if (!json_equal(json_object_iter_value(it), json_object_get(own, json_object_iter_key(it))))
            status = admin_report(j->a, configs_set(j->a, ADMIN_NEEDED, CONFIG_RESOURCE_TOPIC,
                                                    j->run.topic.name, json_object_iter_key(it),
                                                    json_string_value(json_object_iter_value(it))));
    json_object_update(all, given);
    status = status != ADMIN_OK ? status : restore_configs_check_retention(j, all);
    json_decref(own);
    json_decref(all);
    return status;
}

// The controller notes a loss before the file is skipped, so that a restore which goes on fails as well.
static int send_partition(struct restore_job *j, partition_id index, enum restore_goal goal)
{
    struct restore_run *run = &j->run;
    int status;
    while ((status = restore_send_partition(run, index, goal)) == RESTORE_DAMAGED) {
        backup_report_loss(j->a, run->series, index, run->damaged, j->a->err.text);
        run->lacks_records = true;
        restore_controller_create(&(struct restore_jobs){{j}, 1});
        if (j->status != ADMIN_OK)
            return j->status;
    }
    return status;
}

// If the cluster is gone, the other topics must not each wait for it.
static void fail_job(const struct restore_jobs *jobs, struct restore_job *j, int status)
{
    j->status = status;
    int err = restore_jobs_where(jobs, NULL).count > 0 ? kclient_refresh(j->a->client, &j->a->err) : 0;
    if (err != 0)
        restore_jobs_fail(jobs, admin_failed(j->a, err));
}

static void run_queue(const struct restore_jobs *jobs, struct send_queue *q)
{
    send_together_run(q);
    for (const struct queued_partition *p = q->at; p < q->at + q->count; p++) {
        if (p->state == QUEUED_REACHED || p->job->status != ADMIN_OK)
            continue;
        int status = send_partition(p->job, p->index, q->goal);
        progress_clear(&p->job->run.progress);
        if (status != ADMIN_OK)
            fail_job(jobs, p->job, status);
    }
    q->count = 0;
}

static void begin_job(const struct restore_jobs *jobs, struct restore_job *j)
{
    struct restore_run *run = &j->run;
    run->progress = progress_begin();
    run->counts.partitions_total = run->series->partitions_count;
    for (partition_id i = 0; i < run->series->partitions_count; i++)
        run->counts.bytes_total += series_partition_bytes(&run->series->partitions[i]);
    int status = prepare_topic(j);
    if (status != ADMIN_OK)
        fail_job(jobs, j, status);
}

static void queue_job(const struct restore_jobs *jobs, struct restore_job *j, struct send_queue *q)
{
    struct restore_run *run = &j->run;
    if (q->goal == RESTORE_SENT && j->status == ADMIN_OK)
        begin_job(jobs, j);
    for (partition_id i = 0; j->status == ADMIN_OK && i < run->series->partitions_count; i++) {
        const struct series_partition *stored = &run->series->partitions[i];
        if ((q->goal == RESTORE_STARTED ? stored->start : stored->end) > 0 && !send_together_add(q, j, i))
            run_queue(jobs, q);
        if (q->goal == RESTORE_SENT) {
            run->counts.bytes += series_partition_bytes(stored);
            run->counts.partitions++;
        }
    }
}

// All topics reach one goal before any goes for the next, so they wait for the followers and the disks
// together.
void restore_brokers_fill(const struct restore_jobs *jobs)
{
    wait_for(jobs, look_for_leaders);
    for (enum restore_goal goal = RESTORE_SENT; jobs->count > 0 && goal <= RESTORE_SETTLED; goal++) {
        struct send_queue q = {.a = jobs->at[0]->a, .goal = goal};
        for (size_t i = 0; i < jobs->count; i++)
            queue_job(jobs, jobs->at[i], &q);
        run_queue(jobs, &q);
    }
}
