// SPDX-License-Identifier: Apache-2.0
// The life of a journal's file: its size, its creation, and its removal while the logs are in use.
//
// The journal only saves time, so it never takes room that records need. A file that no longer suits its
// volume is drained and removed, and one of another size takes its place. Logs bypass the journal meanwhile.
//
//   ABSENT --log_journal_create--> ANNOUNCING --the sync checkpoint names it--> OPEN
//   OPEN --log_journal_drain, or the file is lost--> DRAINING
//   DRAINING --log_journal_review finds no log that needs it--> DRAINED --log_journal_remove--> ABSENT
#ifndef KRAFT_STORAGE_JOURNAL_LIFE_H
#define KRAFT_STORAGE_JOURNAL_LIFE_H

#include "storage/dir/log_dir.h"

#define JOURNAL_BYTES_MIN (64U << 10)
#define JOURNAL_BYTES_MAX (1U << 30)

enum journal_state {
    JOURNAL_ABSENT,
    JOURNAL_ANNOUNCING, // takes no entries yet, since a start would not notice that the file is missing
    JOURNAL_OPEN,
    JOURNAL_DRAINING, // takes only invalidations, and logs may still rely on it
    JOURNAL_DRAINED,  // its last record says that it holds nothing
};
enum journal_state log_journal_state(const struct log_dir *d); // any thread
static inline bool log_journal_exists(const struct log_dir *d)
{
    return log_journal_state(d) != JOURNAL_ABSENT;
}

// The size for a new journal, at most `bytes_max`; 0 if the volume has no room for one.
uint64_t log_journal_suitable_bytes(struct log_dir *d, uint64_t bytes_max);
// The same for a directory that has neither a replica nor a journal, and else 0. It gets its journal with its
// first replica. A move that was planned into that room would wait at the limit for ever.
uint64_t log_journal_due_bytes(struct log_dir *d, uint64_t bytes_max);
// Whether an open journal is neither in the way nor much smaller than a new one would be.
bool log_journal_suits(struct log_dir *d, uint64_t bytes_max);
// Whether appends have lately seen so little room that log_journal_suits should be asked. Uses no disk.
bool log_journal_may_be_in_the_way(const struct log_dir *d);

// These two may run beside the group sync, on one other thread at a time. Both are slow, and do nothing in
// another state than theirs. ERR_NOSPACE and ERR_BUSY change nothing; other errors take the directory
// offline.
int log_journal_create(struct log_dir *d, uint64_t bytes, uint64_t salt,
                       struct errmsg *msg); // `salt` is random
int log_journal_remove(struct log_dir *d, struct errmsg *msg);

// These two are for the group sync, and for an open journal.
void log_journal_drain(struct log_dir *d);
// Whether the file is still in place and whole. If not, it drains the journal. Call it at intervals. Slow.
bool log_journal_check_file(struct log_dir *d);

// Whether the file was lost since the directory was opened, or the replay has found damage. Any thread.
bool log_journal_was_damaged(const struct log_dir *d);

// ---- inside storage ---------------------------------------------------------------------------------------
// Removes the journal, also one of 0.4.0, once the segments have everything and no log is in use.
int log_journal__remove(struct log_dir *d, struct errmsg *msg);
void log_journal__close(struct log_dir *d);

#endif
