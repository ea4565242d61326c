// SPDX-License-Identifier: Apache-2.0
// What the files of kraft-admin backup restore share.
#ifndef KRAFT_TOOLS_ADMIN_BACKUP_RESTORE_H
#define KRAFT_TOOLS_ADMIN_BACKUP_RESTORE_H

#include "core/protocol/gen/restore_batches_request.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/backup/read_ahead.h"
#include "tools/kraft-admin/backup/restore_files.h"
#include "tools/kraft-admin/backup/restore_room.h"

enum restore_pass {
    RESTORE_ARCHIVE,        // without --at: all records of a series, and each topic by itself
    RESTORE_SNAPSHOT_CHECK, // whether the cluster takes every topic
    RESTORE_SNAPSHOT,
};

// What becomes of a snapshot whose files are not all there.
enum restore_gaps {
    RESTORE_GAPS_REFUSED,  // another snapshot may be whole, and this one's topics would be in its way
    RESTORE_GAPS_FOUND,    // the same, and a topic was refused for that
    RESTORE_GAPS_ACCEPTED, // --at has its exact time
};

struct restore {
    struct admin *a;
    struct object_store *store;
    struct restore_files *files;
    struct read_ahead *reads;
    struct restore_room *room;
    bool has_tier; // the cluster has an object store for tiered topics
    enum restore_gaps gaps;
    int64_t number, replication_factor; // of the options; not above 0 without
    bool takes_newest;                  // of each topic's series
    json_t *given;                      // the configs of the options
    json_t *rows;                       // of the output
    enum restore_pass pass;
    bool has_work;             // the check has accepted a topic that is not finished
    bool has_retention;        // a topic that the check has accepted would delete old records
    bool can_hold;             // the controller has last said that it can pause the cleanup of single topics
    bool holds_cleanup;        // it must do so for the topics of this restore
    json_t *groups;            // for positions_check
    struct restore_wave *wave; // the topics that wait for restore_flush; NULL if none
    bool lacks_data;           // the restore gives less than the cluster had, and has said so
    bool ignores_options;      // for a topic that an earlier command has created, and has said so
    json_t *clash; // [in the backup, in the cluster]: the first topic whose name is taken, or NULL
};

// ---- restore.c
// Connects, and looks at the cluster. `order` is as for read_ahead_open.
int restore_begin(struct restore *r, struct series *const *order, size_t count);
void restore_end(struct restore *r); // in any case, before the series are freed

// ---- restore_tier.c: the cluster's tiered storage
int restore_tier_find(struct admin *a, bool *found);
bool restore_tier_is_uploading(
    struct admin *a); // some broker has segments to upload, and nothing fails there

// ---- restore_snapshot.c
int restore_snapshot(struct restore *r, json_t *names); // without names, all of it
void restore_name_snapshot(
    struct restore *r); // the one that the topic of `clash` comes from, if there is one

// ---- restore_controller.c
// Whether the cluster's topic `name` comes from that series. Changes and prints nothing. 0 or an ERR_ code.
int restore_controller_recognize(struct admin *a, const char *name, const struct series *s, bool *is_from);

// ---- restore_topic.c, and send.c for its partitions

struct restore_run {
    struct admin *a;
    struct object_store *store;
    const struct series *series;
    bool is_snapshot;
    struct live_topic topic;
    struct read_ahead *reads;
    struct progress progress;
    struct progress_counts counts;
    const struct series_file *damaged; // the last such file; with a snapshot, the next attempt skips it
    const struct series_file *gap;     // the first of the files up to `damaged` that are skipped together
    bool lacks_records;                // the controller knows of a skipped file
};

// Adds a topic to the next wave, and restores the one before if that is full. Call restore_flush after the
// last. Both return an exit code for the topics that they have restored.
int restore_series(struct restore *r, const struct series *s);
int restore_flush(struct restore *r);
// Of two exit codes. A cluster that cannot be reached ends the restore.
static inline int restore_worse(int status, int later)
{
    return later == ADMIN_OK || status == ADMIN_UNREACHABLE ? status : later;
}
// The row belongs to the output.
json_t *restore_add_row(struct restore *r, const struct series *s, const char *name, const char *result);

// Each includes those before it.
enum restore_goal {
    RESTORE_SENT,    // the leader's log has all batches
    RESTORE_STARTED, // it is committed, and starts where the backup does
    RESTORE_SETTLED, // that start is durable, and the followers have it
};
#define RESTORE_REQUEST_BYTES (1 << 20) // unless one batch is larger
// It has no batches yet.
struct kp_restore_batches_request restore_request_of(const struct restore_run *run, partition_id index,
                                                     enum restore_goal goal, log_offset log_end);
// The aborts of a snapshot's open transactions follow its end.
bool restore_may_have_aborts(const struct restore_run *run, partition_id index);
#define RESTORE_DAMAGED (-1) // as an exit code: `damaged` is a new file of a snapshot, and a->err says why
int restore_send_partition(struct restore_run *run, partition_id index, enum restore_goal goal);
bool restore_has_ended_at(struct restore_run *run, partition_id index); // as far as its leader knows

// ---- old_producers.c: lets a log do without the marker that makes it forget its producers

void old_producers_rename(uint8_t *batches, size_t len);
// Appends an abort marker, without an offset, for each transaction that is open in the leader's log. Returns
// 0 or an ERR_ code.
int old_producers_abort(const struct restore_run *run, struct kclient_conn *leader, partition_id index,
                        struct strbuf *markers);
void old_producers_add_filler(const struct restore_run *run,
                              struct strbuf *markers); // one that ends no transaction

#endif
