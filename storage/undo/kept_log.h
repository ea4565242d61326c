// SPDX-License-Identifier: Apache-2.0
// Kept logs: partition directories that wait for an undo (docs/internals/history.md).
//
// A kept log is the directory TOPIC-N.ID-delete, which Apache Kafka and earlier releases remove at their
// start. Its ID names the event that it is kept for. A note in it says where the log ends, so that it opens
// without a pass over its records. Nothing is synced when a log is kept; kept_logs_sync does that later. If
// the process dies before, the log is recovered from its recovery point and compared with the note.
//
// All functions are slow, and may be called on any thread. Taking and discarding a kept log both begin with a
// rename, so only one of them succeeds.
#ifndef KRAFT_STORAGE_KEPT_LOG_H
#define KRAFT_STORAGE_KEPT_LOG_H

#include "core/base/log_loss.h"
#include "storage/layout.h"
#include "storage/log/log.h"

#define KEPT_TOPIC_BYTES 250 // for the name of a topic, with its NUL

struct kept_log_name {
    log_offset event;     // id of the event
    struct uuid topic_id; // of the topic that the records are from
    const char *topic;    // its name
    partition_id partition;
};

// What a log had when it was kept.
struct kept_log_offsets {
    log_offset start, end;
    log_offset watermark; // the high watermark
    log_offset recovery;  // everything below is on the disk
    struct log_loss loss;
};

// A kept log that ends at its stored former end is not known to lack anything: that number stands for a
// possible loss. No other log stores one.
static inline struct log_loss kept_log_classify_loss(struct log_loss stored, log_offset end)
{
    struct log_loss possible = log_loss_possible(end);
    return log_loss_encode(stored) == log_loss_encode(possible) ? possible : stored;
}

// Whether the log directory provably has all that this registration of its broker wrote.
bool kept_log_dir_has_writes_of(const struct log_dir *d, broker_epoch epoch);

// Like plog_delete_unsynced, but the directory becomes a kept log. `process` is a number above 0 that no
// other process of this broker uses.
int kept_log_retire(struct partition_log *log, const struct kept_log_name *name, log_offset watermark,
                    struct log_loss loss, uint64_t process, struct errmsg *msg);
// Makes the directory of a kept log if it is missing, and replaces its note. The caller may fill it with
// segments, which are recovered from offsets->recovery on when the log is taken.
int kept_log_describe(struct log_dir *d, const struct kept_log_name *name,
                      const struct kept_log_offsets *offsets, struct errmsg *msg);
// Moves the files of a flushed future log (log_future.h) into the kept log, and syncs them. Of the files that
// were there, only kept segments remain. The future log can only be discarded afterwards.
int kept_log_fill(struct partition_log *future, const struct kept_log_name *name, uint64_t process,
                  struct errmsg *msg);
// Removes such a log again, and leaves the kept segments (kept_segments.h).
int kept_log_strip(struct log_dir *d, const struct kept_log_name *name);
// Gives a kept log to a later event.
int kept_log_pass_on(struct log_dir *d, const struct kept_log_name *from, const struct kept_log_name *to);
void kept_log_path(const struct log_dir *d, const struct kept_log_name *name, char out[LAYOUT_PATH_BYTES]);
bool kept_log_exists(struct log_dir *d, const struct kept_log_name *name);

// Makes a kept log the log of args->topic, and opens it. What it has lost is put into *loss, and is
// among the directory's losses (log_dir_losses.h). The checkpoints should be written soon.
// ERR_NOTFOUND: there is no such kept log. After any other error it is still kept.
int kept_log_take(struct log_dir *d, const struct kept_log_name *name, const struct plog_open_args *args,
                  uint64_t process, struct partition_log **out, struct log_loss *loss, struct errmsg *msg);

bool kept_log_has_name(const char *directory);

#endif
