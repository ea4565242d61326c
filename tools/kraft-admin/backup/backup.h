// SPDX-License-Identifier: Apache-2.0
// What the files of kraft-admin backup share.
//
// Unless noted, a function that returns an int gives ADMIN_OK, or an exit code after printing the error. Most
// reset the arena of the command.
#ifndef KRAFT_TOOLS_ADMIN_BACKUP_H
#define KRAFT_TOOLS_ADMIN_BACKUP_H

#include "tools/kraft-admin/backup/transfer.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/text/progress.h"

// ---- command.c
int backup_open_location(struct admin *a, struct object_store **out);
void backup_random(void *bytes, size_t len);
// As admin_refusal, but a denial names all rights that the command needs.
int backup_refusal(struct admin *a, const char *subject, int error, struct slice message);
// Whether a call that has failed with this ERR_ code is worth repeating.
static inline bool backup_may_pass(int err)
{
    return err != 0 && err != ERR_UNSUPPORTED && err != ERR_LOGIN && err != ERR_INVALID &&
           err != ERR_TOO_LARGE;
}

// ---- live_topic.c: a topic in the cluster

struct live_partition {
    broker_id leader; // -1 none
    leader_epoch epoch;
    log_offset goal; // the end that a backup is to reach; -1 not known
};

// Zero it, and set the name. The id and the count of partitions may be set too.
struct live_topic {
    const char *name;
    struct uuid id;
    int16_t replication_factor;
    struct live_partition *partitions; // NULL until it is found
    int32_t partitions_count;
};

// Finds the topic, or its leaders again. Returns 0 or an error of admin_find_leaders, and prints nothing.
// ERR_STATE: `id` is set, and the topic has another one.
int live_topic_find(struct admin *a, struct live_topic *t);
void live_topic_fini(struct live_topic *t);
// Sets the configs that the topic has of its own in `own`, which may be NULL, and all that apply in `all`.
int live_topic_configs(struct admin *a, const struct live_topic *t, json_t *own, json_t *all);
// Of such configs.
bool live_topic_has_policy(const json_t *configs, const char *policy);
int64_t live_topic_limit(const json_t *configs, const char *key); // -1 if it is missing

// ---- positions.c: the committed offsets of groups

// `by_topic` has an empty object for each topic. Fills them as `groups` of a series. Sets *is_partial if a
// group cannot be backed up.
int positions_read(struct admin *a, json_t *by_topic, bool *is_partial);
void positions_limit(struct series *s); // to the ends of its partitions
// These two leave out the groups of --skip-group. The first refuses a group with members.
int positions_check(struct admin *a, const struct series *s);
int positions_commit(struct admin *a, const struct series *s, const char *topic);

// ---- create.c, and fetch.c for its partitions

// One attempt to add a topic's new records to a series.
struct backup_run {
    struct admin *a;
    struct object_store *store;
    struct live_topic *topic;
    struct series *series;
    uint32_t id;
    bool has_files; // the store may have some of this run
    bool compacted;
    int64_t delete_retention_ms;
    struct transfer *transfers; // TRANSFERS of them
    unsigned filling;           // the one that takes batches
    int64_t records, bytes;     // that were added
    json_t *missed;             // array of {partition, from, to}: offsets that were deleted before the run
};

#define BACKUP_BROKEN (-1) // as an exit code: the partition does not continue the series, and a->err says why
int backup_create(struct admin *a);
int backup_fetch_partition(struct backup_run *run, partition_id index); // its last puts may still be running

// ---- restore.c, and send.c for its partitions

struct restore_run {
    struct admin *a;
    struct object_store *store;
    const struct series *series;
    struct live_topic topic;
    struct transfer *transfers; // TRANSFERS of them
    struct progress progress;
    struct progress_counts counts;
    bool is_damaged; // a file of the backup is
};

int backup_restore(struct admin *a);
// Sends what the leader's log lacks. With `settles`, it also waits until that log is committed.
int restore_send_partition(struct restore_run *run, partition_id index, bool settles);

#endif
