// SPDX-License-Identifier: Apache-2.0
// The restore of one topic, and the steps that many of them take together.
//
// A step prints why it has failed for a job, and gives the job that exit code. Later steps leave the job out.
// All steps may reset the arena of the command.
#ifndef KRAFT_TOOLS_ADMIN_BACKUP_RESTORE_JOB_H
#define KRAFT_TOOLS_ADMIN_BACKUP_RESTORE_JOB_H

#include "core/metadata/backup_restores.h"
#include "tools/kraft-admin/backup/restore.h"

#define RESTORE_WAVE_TOPICS 500

struct restore_job {
    struct restore *r;
    struct admin *a;
    struct restore_run run;
    int status;
    json_t *row;       // borrowed from the output
    json_t *configs;   // to create it with
    json_t *effective; // all that the controller would apply to it; empty if it exists
    enum backup_restore_phase phase;
    bool resumes;               // an earlier command has created the topic
    int64_t forks_sum;          // as in RestoreBackup
    struct errmsg tier_refusal; // why the backup's configs for tiered storage are left out; mostly empty
    struct errmsg awaited;      // what the last look of a wait has missed; empty if nothing
};

struct restore_jobs {
    struct restore_job *at[RESTORE_WAVE_TOPICS];
    size_t count;
};

// ---- restore_topic.c

// Those that have not failed and pass the test, which may be NULL.
struct restore_jobs restore_jobs_where(const struct restore_jobs *jobs,
                                       bool (*test)(const struct restore_job *j));
void restore_jobs_fail(const struct restore_jobs *jobs, int status); // those that have not failed yet

// ---- restore_configs.c. Objects that are returned are the caller's.

json_t *restore_configs_for(const struct restore *r, const struct series *s);
json_t *restore_configs_all(const struct restore_job *j, json_t *defaults); // its own, and then those
bool restore_configs_inherit_tier(const struct restore_job *j);             // from the backup
void restore_configs_leave_out_tier(struct restore_job *j);
// Sets on the topic what it had by default, where this cluster's default differs.
void restore_configs_keep_defaults(const struct restore_job *j);
bool restore_configs_follow_cluster(const struct restore_job *j); // nobody names the replication factor
int16_t restore_configs_factor(const struct restore_job *j);
bool restore_configs_have_retention(const struct restore_job *j);
// An exit code if all these configs would delete restored records at once.
int restore_configs_check_retention(const struct restore_job *j, const json_t *configs);
// Of a topic that an earlier command has created: names the options that it differs from and will not get.
void restore_configs_name_ignored(struct restore_job *j);

// ---- restore_controller.c. Each sets the phases and the topics' ids.

void restore_controller_validate(const struct restore_jobs *jobs); // also sets `effective`
void restore_controller_create(const struct restore_jobs *jobs); // or takes them up, and notes lacks_records
void restore_controller_finish(const struct restore_jobs *jobs);

// ---- restore_brokers.c

void restore_brokers_check_finished(const struct restore_jobs *jobs); // topics that were restored before
void restore_brokers_fill(const struct restore_jobs *jobs);           // until their logs are committed
void restore_brokers_await_writes(const struct restore_jobs *jobs);   // once the controller has finished them

#endif
