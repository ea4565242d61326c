// SPDX-License-Identifier: Apache-2.0
// Gives the logs of a directory what a crash has left only in its journal (log_journal.h).
//
// A replay only appends, to a log that recovery has left at the very offset and leader epoch where an entry
// goes on. So it can be repeated, and it cannot undo retention or compaction. Batches that a log lacks and
// cannot take are set aside: the log is a copy, other software has run on it, or damage has left a gap.
#ifndef KRAFT_STORAGE_JOURNAL_REPLAY_H
#define KRAFT_STORAGE_JOURNAL_REPLAY_H

#include "storage/log/log_dir.h"

struct journal_replayed {
    unsigned logs;        // that were continued
    uint64_t bytes;       // appended to them
    unsigned aside_logs;  // whose batches were set aside
    uint64_t aside_bytes; // of those
    bool outdated;        // other software has used the directory since, so nothing was appended
    struct errmsg damage; // what is wrong with the journal; empty: nothing
};

// Call it once all logs are open, before anything else uses them. It syncs them and removes the journal.
// After an error the journal stays, and the directory must not be used. Slow.
int journal_replay(struct log_dir *d, struct journal_replayed *out, struct errmsg *msg);

// Whether the log has all intact batches again that recovery had cut off. Right after the replay.
bool journal_replay_has_mended(const struct partition_log *log);
// Whether other software has run since the crash, without records that the journal had. Any thread.
bool journal_replay_was_passed_over(const struct log_dir *d);
// Where those of the log end; 0 if it reaches that far.
log_offset journal_replay_missed_end(const struct partition_log *log);

// ---- inside storage/log -----------------------------------------------------------------------------------
// Reads the journal into memory, and puts back the directories of new logs. `armed`: its tripwire is there.
int journal_replay__open(struct log_dir *d, bool armed, struct errmsg *msg);
void journal_replay__close(struct log_dir *d);

#endif
