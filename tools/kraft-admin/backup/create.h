// SPDX-License-Identifier: Apache-2.0
// What the files of kraft-admin backup create share.
#ifndef KRAFT_TOOLS_ADMIN_BACKUP_CREATE_H
#define KRAFT_TOOLS_ADMIN_BACKUP_CREATE_H

#include "core/protocol/gen/fetch_response.h"
#include "tools/kraft-admin/backup/backup.h"

struct mirror_response;

#define FETCH_BY_ID 13 // the first version of Fetch that does not name topics

// ---- moment.c: the offsets of partitions and groups, read between two commits

// It starts zeroed.
struct moment {
    time_ms taken;
    int64_t began_ms;          // by kclient_now_ms
    int held_ms;               // for how long commits have waited
    struct live_topic *topics; // by name
    size_t topics_count;
    json_t *positions;         // by topic; owns the names
    json_t *left_out, *failed; // see backup_note
};

int moment_take(struct admin *a, const json_t *names, struct moment *m); // NULL names: of all topics
void moment_rest(const struct moment *m); // lets commits catch up, before the next one
void moment_fini(struct moment *m);

// ---- create.c

struct backup {
    struct admin *a;
    struct object_store *store;
    struct archive archive;
    struct run_note note;
    int64_t number;    // of its snapshot
    bool expires;      // the location has lost a snapshot, so the user wants it to stay small
    bool lacked_moves; // at some moment of this run, and the user was warned
    struct moment moment;
    struct topic_backup *topics; // by name
    size_t topics_count;
    struct transfer transfers[TRANSFERS];
    unsigned filling;                // the transfer that takes batches
    json_t *defaults;                // of the last topic; the next one shares them if they are equal
    json_t *unsaved;                 // the keys of the present topic's files that no manifest lists yet
    struct location_key last_upload; // the key of a file; empty if it has put none
    json_t *access, *features;
    struct topic_survey survey;
    size_t prefetched_bytes;
    json_t *left_out, *failed; // see backup_note
    json_t *lost;              // the names of the topics that have failed
    int status;                // the exit code so far
    struct progress progress;
    struct progress_counts counts;
    int64_t offsets, offsets_total; // that were copied, and are to be
};

// ---- create_topic.c, and fetch.c for its partitions

enum topic_state {
    TOPIC_NEW,       // the run has not read it yet
    TOPIC_OVERTAKEN, // the log has changed so that it can no longer be copied as it was at the moment
    TOPIC_COPIED,    // up to the moment at which it was last read
    TOPIC_FAILED,
};

struct topic_backup {
    struct backup *b;
    char *name;
    enum topic_state state;
    bool was_overtaken;      // at any moment of this run
    struct live_topic *live; // in the present moment; NULL if that lacks it
    struct series *series;   // NULL if it has none yet
    int64_t last_snapshot;   // the number of the newest one that has the topic; else 0
    int hidden_number;       // no series in an archived manifest has a higher one; 0 if the run has met none
    uint32_t id;             // in the keys of new files
    bool compacted;
    int64_t delete_retention_ms;
    int64_t records, bytes;    // that were added
    int64_t saved_bytes;       // of those, in a partial manifest
    time_ms saved_at;          // in the key of that manifest
    json_t *partials;          // the keys of its partial manifests
    json_t *missed;            // array of {partition, from, to}: offsets that were deleted before the run
    struct prefetch *prefetch; // may be NULL
    struct location_key oldest_file; // of those that it takes from earlier runs
    time_ms oldest_stored;           // when that was uploaded; 0 if there is none
};

static inline bool backup_includes(const struct topic_backup *t)
{
    return t->live && t->state != TOPIC_FAILED;
}

#define BACKUP_BROKEN (-1) // as an exit code: the partition does not continue the series, and a->err says why
int backup_copy_topic(struct topic_backup *t); // up to the moment; on success it is copied or overtaken
// Starts to put the filling transfer as the partition's next file, and waits for a free one. 0 or an ERR_
// code.
int backup_put_file(struct topic_backup *t, partition_id index, struct series_file file);
int backup_fetch_partition(struct topic_backup *run,
                           partition_id index); // its last puts may still be running
// It points into `in`. `asked_ms` is by kclient_now_ms.
struct mirror_response backup_response_of(const struct kp_fetch_response_partition_data *in,
                                          int64_t asked_ms);

// ---- prefetch.c: the new records of topics that the run has copied before, in memory

bool prefetch_moment(struct backup *b); // false: records of the moment were deleted before it had them
void prefetch_ahead(struct backup *b); // adds what has come since, so that less is left after the next moment
// What the leader would have answered at the moment to a fetch at `offset`. False: ask the leader.
bool prefetch_answer(const struct topic_backup *t, partition_id index, log_offset offset,
                     struct mirror_response *out);
// Whether the partition goes on at the moment's log start after such a fetch was out of range.
bool prefetch_knows_start(const struct topic_backup *t, partition_id index, log_offset offset);
void prefetch_forget(struct topic_backup *t, partition_id index);
void prefetch_drop(struct topic_backup *t);

// ---- coverage.c

// Adds to b->failed what the snapshot has lost against earlier ones, and what a mirror may have torn.
void coverage_check(const struct backup *b, const json_t *selection);

// ---- archived.c

void archived_check_upload(const struct backup *b); // adds to b->failed

// ---- report.c

void backup_report(const struct backup *b, bool is_whole);

// ---- lapsed_lock.c

void lapsed_lock_note_files(struct topic_backup *t, const json_t *times); // of their uploads, by key
void lapsed_lock_warn(const struct backup *b, const struct snapshot_name *name);

#endif
