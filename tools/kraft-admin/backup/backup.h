// SPDX-License-Identifier: Apache-2.0
// What the files of kraft-admin backup share.
//
// Unless noted, a function that returns an int gives ADMIN_OK, or an exit code after printing the error. Most
// reset the arena of the command.
#ifndef KRAFT_TOOLS_ADMIN_BACKUP_H
#define KRAFT_TOOLS_ADMIN_BACKUP_H

#include "tools/kraft-admin/backup/fan_out.h"
#include "tools/kraft-admin/backup/snapshot.h"
#include "tools/kraft-admin/backup/transfer.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/text/progress.h"

#define MAY_BE_TORN "a restore may have only a part of a transaction" // stored in snapshots
#define NOT_BACKED_UP "was not backed up"                             // likewise, after the name of a topic
#define ACCESS_LEFT_OUT "users, ACLs and quotas are left out"         // likewise
#define STILL_RESTORING "%s lacks records, since its own restore was unfinished" // likewise
#define GROUP_HIDDEN "group %s is left out, since this user may not describe it" // likewise
#define LOCK_ADVICE "Lengthen the lock, or begin a new location, whose first run copies everything"

// ---- command.c
bool backup_is_in_s3(struct admin *a); // the command line must have a location
int backup_open_location(struct admin *a, struct object_store **out);
// Lists the snapshots, or only the one that --at chooses for `topics` (none or NULL: the cluster). Finding
// none is an error. Free the names in any case.
int backup_find_snapshots(struct admin *a, struct object_store *store, const json_t *topics,
                          struct snapshot_list *out);
// Opens the one that --at chooses. *out starts zeroed, and must be closed in any case.
int backup_open_snapshot(struct admin *a, struct object_store *store, const json_t *topics,
                         struct snapshot *out);
void backup_random(void *bytes, size_t len);

// ---- messages.c
int backup_status(struct admin *a, int err);            // prints a->err unless `err` is 0
json_t *backup_add_keys(json_t *array, json_t *object); // appends them, and returns the array
// Adds a sentence to a set of them, which is the keys of an object.
void backup_note(json_t *notes, const char *format, ...) __attribute__((format(printf, 2, 3)));
void backup_report_loss(struct admin *a, const struct series *s, partition_id index,
                        const struct series_file *file, const char *why);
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
    log_offset start, end; // at the moment of a snapshot; -1 not known
};

// Zero it, and set the name. The id and the count of partitions may be set too.
struct live_topic {
    const char *name;
    struct uuid id;
    int16_t replication_factor;        // when it was first found
    bool follows_cluster;              // nobody has named that; known after live_topic_configs
    bool may_be_moving;                // then, so that factor may count new replicas too
    struct live_partition *partitions; // NULL until it is found
    int32_t partitions_count;
};

// Finds the topic, or its leaders again. Returns 0 or an error of admin_find_leaders, and prints nothing.
// ERR_STATE: `id` is set, and the topic has another one.
int live_topic_find(struct admin *a, struct live_topic *t);
int live_topic_take(struct live_topic *t, const struct kp_metadata_response_metadata_response_topic *found,
                    struct errmsg *why); // the same from a response
void live_topic_fini(struct live_topic *t);
// Sets the configs that the topic has of its own in `own`, which may be NULL, and all that apply in `all`.
int live_topic_configs(struct admin *a, struct live_topic *t, json_t *own, json_t *all);
// Of such configs.
bool live_topic_has_policy(const json_t *configs, const char *policy);
bool live_topic_has_flag(const json_t *configs, const char *key);
int64_t live_topic_limit(const json_t *configs, const char *key); // -1 if it is missing

// ---- positions.c: the positions of groups

// What the brokers have answered, in the command's arena.
struct position_answers {
    void **listings; // of ListGroups, by broker
    struct position_wave *waves;
};

// Returns 0 or an ERR_ code, and prints nothing.
int positions_fetch(const struct fan_out *f, struct position_answers *out);
// `by_topic` has an empty object for each topic. Fills them as `groups` of a series, and sets a sentence as a
// key of `left_out` or `failed` for each group that they lack.
void positions_take(const struct fan_out *f, const struct position_answers *in, json_t *by_topic,
                    json_t *left_out, json_t *failed);
void positions_limit(struct series *s); // to the ends of its partitions

// A topic whose groups get their positions. `status` begins as ADMIN_OK, and gets the exit code.
struct positions_topic {
    const struct series *series;
    const char *name;
    int status;
};

enum positions_task {
    POSITIONS_SET,
    POSITIONS_SET_MISSING,  // for topics that were restored before: of the groups that have none there
    POSITIONS_NAME_MISSING, // only warns of those
};

// These two leave out the groups of --skip-group. The first refuses a group with members. It lists the
// cluster's groups into *listed unless an earlier call has; that is the caller's.
int positions_check(struct admin *a, const struct series *s, json_t **listed);
void positions_restore(struct admin *a, struct positions_topic *topics, size_t count,
                       enum positions_task task);
void positions_drop_skipped(const struct admin *a, json_t *names);

// ---- archive.c: all manifests of a location

struct archive {
    struct admin *a;
    struct object_store *store;
    struct snapshot_list snapshots;
    struct file_list_reader *lists;
    json_t *folders;   // their topics, as keys
    bool has_damage;   // a snapshot could not be read, and a warning has said so
    bool has_archived; // ARCHIVE_NEWEST has done without a manifest that the bucket has archived
};

enum archive_depth {
    ARCHIVE_NEWEST, // enough for the first series of a list to be the topic's last manifest
    ARCHIVE_ALL,    // every series, with all records that have not expired
};

int archive_open(struct archive *ar, struct admin *a, struct object_store *store); // close it in any case
void archive_close(struct archive *ar);
int archive_list_topics(struct archive *ar, json_t *names); // appends them
// Sets lists[i], which is NULL, to the series of names[i], the newest first. Free them after an error too.
int archive_read(struct archive *ar, const json_t *names, enum archive_depth depth, struct series **lists);

// ---- access.c, access_restore.c: users, ACLs, quotas and the configs of groups

// What a run has learned about all topics, also hidden ones. Each object has their names as keys.
struct topic_survey {
    json_t *existing; // empty if the user may not read the metadata
    json_t *copies;   // which a mirror fills
};

// Fills the object `access` if `topics` is NULL. Sets a sentence as a key of `left_out` for all that the
// user's rights hide, and of `failed` for what cannot be read for another reason, and for each half-restored
// topic.
void access_read(struct admin *a, const json_t *topics, json_t *access, json_t *left_out, json_t *failed,
                 const struct topic_survey *survey);
int access_restore(struct admin *a, const json_t *access);

// ---- feature_levels.c

int feature_levels_read(struct admin *a, json_t *levels); // sets each that is in force, by its name
int feature_levels_restore(struct admin *a, const struct snapshot *s); // a dry run only names the changes

// ---- the commands
int backup_create(struct admin *a);
int backup_restore(struct admin *a);
int backup_list(struct admin *a);
int backup_verify(struct admin *a);
int backup_expire(struct admin *a);

#endif
