// SPDX-License-Identifier: Apache-2.0
// What is set aside in a log directory: cutoff files (cutoff.h) and stray partition directories.
//
// The names on disk are the only record. Every call lists directories, so it belongs on a pool. Any thread.
#ifndef KRAFT_STORAGE_LOG_ASIDE_H
#define KRAFT_STORAGE_LOG_ASIDE_H

#include "storage/aside/cutoff.h"
#include "storage/dir/log_dir.h"

// A stray whose id begins with these digits is left to the operator: it was copied in, or the metadata is in
// doubt.
#define STRAY_KEPT_PREFIX "00000000"

struct aside_item {
    char *name;               // relative to the log directory: "TOPIC-N/FILE" or "TOPIC-N.ID-stray"
    enum aside_reason reason; // why
    log_offset offset;        // where a cutoff file begins; -1 for a directory
    time_ms time;             // when it was set aside if the name tells, else when it was last written
    uint64_t bytes;           // of the file, or of the files in the directory
    struct uuid tail_of;      // of a tail that is listed apart from its stray, and of that stray: the topic
    bool spared;              // set by the caller: log_aside_evict leaves it
    bool removed;             // by one of the calls below
};
struct aside_list {
    struct aside_item *items; // by name
    size_t count, cap;        // used, room
};

// Fills `out`, which needs aside_list_fini also after an error.
int log_aside_list(struct log_dir *d, struct aside_list *out, struct errmsg *msg);
// Lists the tails in strays as items of their own, "TOPIC-N.ID-stray/FILE", if their topic still exists.
// Removing such a stray leaves its tails, and a stray that has nothing else is not listed.
typedef bool aside_topic_exists(const void *data, struct uuid topic);
void log_aside_split_tails(struct log_dir *d, struct aside_list *list, aside_topic_exists *exists,
                           const void *data);
void aside_list_fini(struct aside_list *list);
// The item of exactly this name; NULL if there is none. Only listed items can be removed.
struct aside_item *aside_list_find(const struct aside_list *list, struct slice name);
int log_aside_remove(struct log_dir *d, struct aside_item *item, struct errmsg *msg);

// Whether the log's directory has the tail of a failback, or cannot be listed.
struct partition_log;
bool log_aside_has_tail(struct partition_log *log);
// 0 if it has the tail of this fork, ERR_NOTFOUND if not, or the error of the listing.
int log_aside_find_tail(struct partition_log *log, log_offset fork);
bool log_aside_is_kept(const struct aside_item *stray);
// The leader epoch of a stray's last batch, and the offset after it. ERR_NOTFOUND: it has no records.
// ERR_CORRUPT and ERR_AGAIN: its last segment does not end with a good batch.
int log_aside_find_end(struct log_dir *d, const struct aside_item *stray, leader_epoch *epoch,
                       log_offset *end);

// Visits the intact batches of a cutoff file, until a visit fails. Slow.
typedef int aside_batch_visitor(void *data, struct slice batch);
int log_aside_each_batch(struct log_dir *d, const struct aside_item *cutoff, aside_batch_visitor *visit,
                         void *data);

// Where the batches of one leader epoch end in an item.
struct aside_epoch {
    leader_epoch epoch;
    log_offset end;
};
#define ASIDE_EPOCHS_MAX 64 // a log leaves its leader's within its last few epochs
struct aside_extent {
    log_offset end;                              // behind the item's last intact batch; 0 none, -1 not known
    struct aside_epoch epochs[ASIDE_EPOCHS_MAX]; // the last ones, in order; of a stray only the very last
    int32_t epochs_count;
};
struct aside_extent log_aside_extent(struct log_dir *d, const struct aside_item *item); // slow

// Removes evictable files of `list` until it has freed `bytes`: by reason, and the oldest first. Reasons
// after `last` are left alone. Returns the bytes freed.
uint64_t log_aside_evict(struct log_dir *d, struct aside_list *list, uint64_t bytes, enum aside_reason last);
// How many bytes must be freed before `bytes` can be written; `bytes` if the file system does not tell.
uint64_t log_aside_shortage(struct log_dir *d, uint64_t bytes);
// Evicts what a new cutoff file of this size and reason needs, and adds that to *freed. False: evicting would
// not make enough room, and nothing was removed.
bool log_aside_make_room(struct log_dir *d, uint64_t bytes, enum aside_reason reason, uint64_t *freed);

#endif
