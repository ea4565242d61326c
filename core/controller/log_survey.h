// SPDX-License-Identifier: Apache-2.0
// What the replicas of leaderless partitions have said about their logs.
//
// A survey belongs to one leader epoch of a partition. Surveys are not replicated: a controller that becomes
// active starts new ones and asks again. Part of the session table.
#ifndef KRAFT_CONTROLLER_LOG_SURVEY_H
#define KRAFT_CONTROLLER_LOG_SURVEY_H

#include "core/base/hmap.h"
#include "core/base/log_loss.h"
#include "core/base/types.h"
#include "core/base/uuid.h"

#define LOG_SURVEY_EPOCHS_MAX 4   // per answer; two logs that diverged earlier are compared by last epoch
#define LOG_SURVEY_BATCH_MAX 1000 // logs, and losses, per request
#define LOG_SURVEY_RETRY_MS 5000  // until a log that could not be read is asked for again
#define LOG_SURVEY_SWEEP_MS 5000  // between searches for finished surveys

struct image;

struct log_answer {
    broker_id broker;          // whose log
    broker_epoch registration; // of the process that answered
    mono_us received;          // when
    bool unreadable;           // the fields below are unknown
    log_offset end;            // log end offset
    log_offset high_watermark; // as far as the replica knows
    struct log_loss loss;      // the last one, as far as the replica or the metadata knows it
    bool is_loss_exact;        // no crash can have hidden records beyond its former end
    int64_t damaged;           // offsets in damaged ranges
    int32_t epochs_count;      // 0: the log has no records
    struct {
        leader_epoch epoch;
        log_offset start;
    } epochs[LOG_SURVEY_EPOCHS_MAX]; // that have records, newest first
};

struct log_survey {
    struct uuid topic_id;       // with `index`, the key
    partition_id index;         // of the partition
    leader_epoch epoch;         // in which the partition has no leader
    mono_us started;            // the wait for absent replicas counts from here
    struct log_answer *answers; // the latest of each replica that has answered
    int32_t answers_count;      // of them
};

struct log_surveys {
    struct hmap by_partition; // struct log_survey
    mono_us due;              // when the first wait ends; 0: nothing waits
    mono_us swept;            // time of the last sweep
};

void log_surveys_init(struct log_surveys *all);
void log_surveys_clear(struct log_surveys *all);
void log_surveys_fini(struct log_surveys *all);
// Drops the surveys of partitions that have a leader or are gone. True: elections are due again.
bool log_surveys_tick(struct log_surveys *all, const struct image *img, mono_us now);
void log_surveys_wake_at(struct log_surveys *all, mono_us when);

// NULL if there is none for this leader epoch.
struct log_survey *log_survey_find(const struct log_surveys *all, struct uuid topic_id, partition_id index,
                                   leader_epoch epoch);
// Finds the survey, or starts it in place of one of another epoch.
struct log_survey *log_survey_start(struct log_surveys *all, struct uuid topic_id, partition_id index,
                                    leader_epoch epoch, mono_us now);
// The broker's latest answer, which may be from an earlier process; NULL none.
const struct log_answer *log_survey_answer(const struct log_survey *s, broker_id broker);
void log_survey_put(struct log_survey *s, const struct log_answer *answer);
void log_survey_forget(struct log_survey *s, broker_id broker);

static inline leader_epoch log_answer_last_epoch(const struct log_answer *a)
{
    return a->epochs_count > 0 ? a->epochs[0].epoch : -1;
}

#endif
