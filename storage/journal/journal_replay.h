// SPDX-License-Identifier: Apache-2.0
// Gives the logs of a directory what a crash has left only in its journal (log_journal.h).
//
// One rule: a batch is appended if it continues its log, at the log's end and in its last leader epoch. Any
// other that the log lacks is set aside. So a replay can be repeated, cannot undo retention or compaction,
// and needs not know what has happened to the directory since the crash.
#ifndef KRAFT_STORAGE_JOURNAL_REPLAY_H
#define KRAFT_STORAGE_JOURNAL_REPLAY_H

#include "storage/dir/log_dir.h"

struct journal_replayed {
    unsigned logs;        // logs that were continued
    uint64_t bytes;       // appended to those logs
    unsigned aside_logs;  // logs whose batches were set aside
    uint64_t aside_bytes; // of those batches
    struct errmsg damage; // what is wrong with the journal; empty: nothing
};

// Replays the journal, syncs the logs together and removes the journal. Call it once all logs are open,
// before their first use. After an error the journal stays, and the directory must not be used. Slow.
int journal_replay(struct log_dir *d, struct journal_replayed *out, struct errmsg *msg);

// The end of the intact batches that recovery has cut off the log, or that the journal had; 0 if the log
// reaches that far. From the replay until log_dir_settle_losses, also if a crash comes in between.
log_offset journal_replay_missed_end(const struct partition_log *log);
// Whether the journal had batches that the log lacks and could not take, and their offsets.
bool journal_replay_missed(const struct partition_log *log, log_offset *from, log_offset *end);
// Whether an undamaged journal had batches that did not continue a log. Any thread.
bool journal_replay_was_incomplete(const struct log_dir *d);
void journal_replay_forget_incomplete(struct log_dir *d); // once their cutoff files are gone

// ---- for storage/log --------------------------------------------------------------------------------------
bool journal_replay__is_due(struct log_dir *d); // the directory has a journal
// Scans the journal, and puts back the directories of new logs.
int journal_replay__open(struct log_dir *d, struct errmsg *msg);
// Until the replay: whether the scan has found all that the last process wrote to a journal, if anything.
bool journal_replay__is_whole(const struct log_dir *d);
// Whether the replay will continue a log that ends at `from`, at least up to `end` and into `epoch`.
bool journal_replay__restores(const struct partition_log *log, log_offset from, log_offset end,
                              leader_epoch epoch);
void journal_replay__close(struct log_dir *d);

#endif
