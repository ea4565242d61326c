// SPDX-License-Identifier: Apache-2.0
// Asks the controller about many topics of a restore in one RestoreBackup request.
//
// The answer may cover only the first topics of a request, and the next request goes on behind them. That one
// rule serves a full batch of metadata records, a forbidden topic, and a controller of 0.7.0.
#include "core/protocol/gen/restore_backup_request.h"
#include "core/protocol/gen/restore_backup_response.h"
#include "tools/kraft-admin/backup/restore_job.h"
#include "tools/kraft-admin/session/group_client.h"

typedef struct kp_restore_backup_request_topic wanted_topic;
typedef struct kp_restore_backup_response_result topic_result;

enum step { STEP_VALIDATE, STEP_CREATE, STEP_FINISH };

// One pass over the jobs that have no answer yet.
struct round {
    struct restore *r;
    enum step step;
    struct restore_jobs again; // their refusal may pass
    int64_t since_ms;          // of the last progress; as for admin_retry
};

// ---- the request

static wanted_topic topic_of(const struct restore_job *j, enum step step)
{
    const struct series *s = j->run.series;
    wanted_topic t = {
        .name = slice_str(j->run.topic.name),
        .series_id = s->id,
        .partitions = s->partitions_count,
        .replication_factor = (int16_t)(restore_configs_follow_cluster(j) ? -1 : restore_configs_factor(j)),
        .lacks_records = j->run.lacks_records,
        .finishes = step == STEP_FINISH ? j->run.topic.id : UUID_ZERO,
        .configs = arena_zalloc(&j->a->arena, json_object_size(j->configs) * sizeof *t.configs)};
    for (void *it = json_object_iter(j->configs); it; it = json_object_iter_next(j->configs, it)) {
        t.configs[t.configs_count].name = slice_str(json_object_iter_key(it));
        t.configs[t.configs_count++].value = slice_str(field_text(j->configs, json_object_iter_key(it)));
    }
    return t;
}

static int call(const struct round *round, struct restore_job *const *jobs, size_t count,
                struct kp_restore_backup_response *out)
{
    struct restore *r = round->r;
    arena_reset(&r->a->arena);
    wanted_topic *topics = arena_alloc(&r->a->arena, count * sizeof *topics);
    for (size_t i = 0; i < count; i++)
        topics[i] = topic_of(jobs[i], round->step);
    const struct kp_restore_backup_request q = {.name = topics->name,
                                                .series_id = topics->series_id,
                                                .partitions = topics->partitions,
                                                .replication_factor = topics->replication_factor,
                                                .configs = topics->configs,
                                                .configs_count = topics->configs_count,
                                                .finishes = topics->finishes,
                                                .lacks_records = topics->lacks_records,
                                                .more = topics + 1,
                                                .more_count = (int32_t)count - 1,
                                                .validate_only = round->step == STEP_VALIDATE,
                                                .needs_no_fork = r->pass != RESTORE_ARCHIVE,
                                                .holds_cleanup = r->holds_cleanup};
    return admin_call(r->a, KP_API_RESTORE_BACKUP, &q, out);
}

// ---- the answer

static topic_result result_at(const struct kp_restore_backup_response *r, size_t index)
{
    if (index > 0)
        return r->more[index - 1];
    return (topic_result){.error_code = r->error_code,
                          .error_message = r->error_message,
                          .topic_id = r->topic_id,
                          .phase = r->phase,
                          .forks_sum = r->forks_sum,
                          .configs = r->configs,
                          .configs_count = r->configs_count,
                          .lacks_records = r->lacks_records};
}

static int refuse_topic(const struct restore_job *j, const topic_result *r)
{
    const char *name = j->run.topic.name;
    if (r->error_code == KE_TOPIC_ALREADY_EXISTS && !j->r->clash)
        j->r->clash = json_pack("[s, s]", j->run.series->topic, name);
    if (r->error_code == KE_TOPIC_ALREADY_EXISTS)
        return admin_refused(j->a, SLICE_FMT " Restore it under another name with --as, or delete it first",
                             SLICE_ARG(r->error_message));
    int status = backup_refusal(j->a, name, r->error_code, r->error_message);
    if (r->error_code == KE_INVALID_REPLICATION_FACTOR)
        (void)admin_refused(j->a, "--replication-factor N sets another number of replicas");
    return status;
}

static void take_success(struct restore_job *j, enum step step, const topic_result *r)
{
    struct admin *a = j->a;
    j->phase = (enum backup_restore_phase)r->phase;
    j->run.topic.id = r->topic_id;
    j->forks_sum = r->forks_sum;
    j->run.lacks_records |= r->lacks_records;
    for (int32_t i = 0; step == STEP_VALIDATE && i < r->configs_count; i++)
        json_object_set_new(j->effective, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(r->configs[i].name)),
                            admin_text(r->configs[i].value));
    if (step == STEP_CREATE && j->r->holds_cleanup && !j->r->can_hold)
        j->status = admin_refused(a, "%s: its retention cannot be paused, since an older node has joined",
                                  j->run.topic.name);
}

// The first refusal of a round decides whether there is another round, and makes the pause in front of it.
static bool is_asked_again(struct round *round, int error)
{
    return error != KE_UNKNOWN_TOPIC_ID && kafka_error_is_retriable(error) &&
           (round->again.count > 0 || admin_retry(round->r->a, &round->since_ms));
}

// The backup's local retention may exceed the retention of --config or of this cluster, and a controller may
// lack tiered storage. That must not keep the records away, so they then come back as without a store.
static void take_result(struct round *round, struct restore_job *j, const topic_result *r)
{
    if (r->error_code == KE_NONE) {
        round->since_ms = 0;
        take_success(j, round->step, r);
    } else if (is_asked_again(round, r->error_code)) {
        round->again.at[round->again.count++] = j;
    } else if (r->error_code == KE_INVALID_CONFIG && round->step == STEP_VALIDATE &&
               restore_configs_inherit_tier(j)) {
        (void)err_set(&j->tier_refusal, ERR_INVALID, SLICE_FMT, SLICE_ARG(r->error_message));
        restore_configs_leave_out_tier(j);
        round->again.at[round->again.count++] = j;
    } else {
        j->status = refuse_topic(j, r);
    }
}

// ---- rounds

// Returns 0 or the ERR_ code of a call. A request names at most twice the topics that the last one got
// answered, so that what is sent in vain grows no faster than the topics.
static int run_round(struct round *round, const struct restore_jobs *jobs)
{
    struct admin *a = round->r->a;
    for (size_t done = 0, most = jobs->count; done < jobs->count;) {
        struct kp_restore_backup_response response;
        size_t count = jobs->count - done < most ? jobs->count - done : most;
        int err = call(round, jobs->at + done, count, &response);
        if (backup_may_pass(err) && !a->no_quorum && admin_retry(a, &round->since_ms))
            continue;
        if (err != 0)
            return err;
        size_t answered = 1 + (size_t)(response.more_count > 0 ? response.more_count : 0);
        answered = answered < count ? answered : count;
        if (response.error_code == KE_NONE || answered > 1)
            round->r->can_hold = response.can_hold;
        for (size_t i = 0; i < answered; i++) {
            const topic_result result = result_at(&response, i);
            take_result(round, jobs->at[done++], &result);
        }
        most = 2 * answered;
    }
    return 0;
}

static void ask(const struct restore_jobs *jobs, enum step step)
{
    struct round round = {.step = step, .again = restore_jobs_where(jobs, NULL)};
    while (round.again.count > 0) {
        const struct restore_jobs open = round.again;
        round.r = open.at[0]->r;
        round.again.count = 0;
        int err = run_round(&round, &open);
        if (err == 0)
            continue;
        struct admin *a = round.r->a;
        restore_jobs_fail(jobs, err == ERR_UNSUPPORTED
                                    ? admin_refused(a, "a restore needs a cluster whose nodes all run Kraft")
                                    : admin_failed(a, err));
        return;
    }
}

static bool has_no_tier_refusal(const struct restore_job *j)
{
    return !j->tier_refusal.text[0];
}

void restore_controller_validate(const struct restore_jobs *jobs)
{
    const struct restore_jobs unwarned = restore_jobs_where(jobs, has_no_tier_refusal);
    ask(jobs, STEP_VALIDATE);
    for (size_t i = 0; i < unwarned.count; i++) {
        const struct restore_job *j = unwarned.at[i];
        if (j->status == ADMIN_OK && j->tier_refusal.text[0] &&
            j->r->pass != RESTORE_SNAPSHOT) // its check has warned
            (void)admin_refused(
                j->a,
                "warning: %s: the backup's configs for tiered storage are left out, since the "
                "cluster refuses them: %s",
                j->run.series->topic, j->tier_refusal.text);
    }
}

void restore_controller_create(const struct restore_jobs *jobs)
{
    ask(jobs, STEP_CREATE);
}

static bool is_unfinished(const struct restore_job *j)
{
    return backup_restore_is_unfinished((struct backup_restore){.phase = j->phase});
}

void restore_controller_finish(const struct restore_jobs *jobs)
{
    for (struct restore_jobs left = restore_jobs_where(jobs, is_unfinished); left.count > 0;
         left = restore_jobs_where(&left, is_unfinished))
        ask(&left, STEP_FINISH);
}

int restore_controller_recognize(struct admin *a, const char *name, const struct series *s, bool *is_from)
{
    const struct kp_restore_backup_request q = {.name = slice_str(name),
                                                .series_id = s->id,
                                                .partitions = s->partitions_count,
                                                .replication_factor = -1,
                                                .validate_only = true};
    struct kp_restore_backup_response r;
    int err = admin_call(a, KP_API_RESTORE_BACKUP, &q, &r);
    *is_from = err == 0 && r.phase != BACKUP_RESTORE_NONE;
    return err;
}
