// SPDX-License-Identifier: Apache-2.0
// The sync checkpoint: how far each log is synced, so that recovery takes no damage there for a torn write.
//
// The checkpoint of the recovery points is a minute old. So every flush also writes its recovery point into
// the log's slot of one file, before the flush is acknowledged. That write is not synced: the page cache
// keeps it through a crash of the process, and log_synced_sync takes it to the disk soon.
//
// A slot may also have the durability flag: the log has led or followed with flush.messages=1 and has synced
// all that it acknowledged, so a power failure takes no acknowledged record. The flag outlasts starts and
// stops, until the config changes or a start finds that the log lacks something.
//
// One more slot says how far the journal has come, so that a replay notices if its end is missing.
//
// A slot may say too little, but never too much. Before an append or a follower's truncation makes it untrue,
// it is lowered and synced.
#ifndef KRAFT_STORAGE_LOG_SYNCED_H
#define KRAFT_STORAGE_LOG_SYNCED_H

#include "core/base/mutex.h"
#include "storage/dir/log_dir.h"

#define LOG_SYNCED_EVERY_MS 200 // between two syncs of the file

// Any thread. A failed sync takes the directory offline.
bool log_synced_is_due(const struct log_dir *d);
int log_synced_sync(struct log_dir *d, struct errmsg *msg); // slow

// Sets the registration that the durability flags stand for. Any thread.
void log_synced_set_epoch(struct log_dir *d, broker_epoch epoch);
bool log_synced_lacks_epoch(const struct log_dir *d); // flags are set, and their epoch is not synced yet
// The log lacks nothing that an earlier crash took: a leader has answered its fetch, or its partition is new.
// Owner's lock.
void log_synced_follows(struct partition_log *log);
// Drops the flags of unknown logs without files, once the metadata has named all logs. Slow.
void log_synced_drop_unknown(struct log_dir *d);
// The registration that the durability flags of the last process stood for; -1 none.
broker_epoch log_synced_flag_epoch(const struct log_dir *d);
// A controller that has seen a broker stop takes a disk without the clean mark for a snapshot from before the
// stop. But the power may have failed during the stop, which costs no synced record. So a stop first leaves a
// note, which no earlier snapshot has. Slow.
void log_synced_note_stop(struct log_dir *d);
bool log_synced_had_begun_stop(const struct log_dir *d); // the registration of log_synced_flag_epoch
// Whether the last process set the log's durability flag, and recovery found nothing against it.
bool log_synced_has_valid_flag(const struct partition_log *log);
// Calls `each` for those logs, under the directory's mutex. One without files is named as in log_digest.h.
void log_synced_each_kept(struct log_dir *d, void (*each)(void *data, struct uuid topic, partition_id index),
                          void *data);

// ---- inside storage/log -----------------------------------------------------------------------------------
// What the sync checkpoint knows of the directory's journal, in the positions of journal_record.h.
struct journal_checkpoint {
    uint64_t salt;              // 0: nothing is known
    uint64_t head;              // the records up to this position are on the disk
    uint64_t last_invalidation; // no record behind this position has a completed invalidation
};

int log_synced__open(struct log_dir *d, struct errmsg *msg); // when the clean mark has been read
bool log_synced__has_flags(const struct log_dir *d);
void log_synced__drop_unclaimed(struct log_dir *d); // all logs are open
void log_synced__distrust_flags(struct log_dir *d); // the disk is not what the last process wrote
// Durably withdraws the durability flags that this start has found broken. All logs are open. Slow.
int log_synced__settle_flags(struct log_dir *d, struct errmsg *msg);
void log_synced__stop(struct log_dir *d); // removes the file, unless it has durability flags
void log_synced__close(struct log_dir *d);
struct journal_checkpoint log_synced__journal(const struct log_dir *d); // as found at the start
int log_synced__forget_journal(struct log_dir *d, struct errmsg *msg);  // before it is removed; slow

// The rest is called under the log's lock.

// Before a log is recovered: raises its recovery point to the noted one.
void log_synced__claim(struct partition_log *log);
void log_synced__opened(struct partition_log *log); // any log
// Where the log was synced to before this start; 0 not known.
log_offset log_synced__found(const struct partition_log *log);

void log_synced__note(struct partition_log *log);    // its recovery point or its config has changed
void log_synced__suspend(struct partition_log *log); // before a truncation
void log_synced__remove(struct partition_log *log);  // before the log's files go
// Whether the disk may have a slot that the next append, or the announced truncation, would make untrue.
bool log_synced__is_ahead(const struct partition_log *log);
// Lowers and syncs such a slot. `lock` is as in log_prepare.h, or NULL.
int log_synced__lower(struct partition_log *log, struct mutex *lock, struct errmsg *msg);

#endif
