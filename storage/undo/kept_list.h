// SPDX-License-Identifier: Apache-2.0
// The list of a log directory's kept logs (kept_log.h). It stays in memory, and only the logs that have
// changed are measured again. A directory has one list, which one thread at a time uses. The calls block.
#ifndef KRAFT_STORAGE_UNDO_KEPT_LIST_H
#define KRAFT_STORAGE_UNDO_KEPT_LIST_H

#include "core/base/strbuf.h"
#include "core/base/undo/removed_ranges.h"
#include "storage/undo/kept_log.h"

struct kept_log {
    char *name; // of its directory; NULL once it is discarded
    log_offset event;
    partition_id partition;
    uint32_t topic_tag; // see kept_log_is_of
    uint64_t bytes;     // that it takes on the disk; 0 if it has no record
    time_ms first_use;  // -1 until kept_log_first_use has read it
    bool has_log;       // and not only kept segments
    bool is_synced;     // since its last change
    bool has_changed;   // this and the next two are for the list's owner to reset
    uint64_t seen_bytes, peak_bytes;
};

// What the directory of a kept log holds, for a reader that has not opened its log directory.
struct kept_contents {
    struct kept_log log;          // its event, partition, topic_tag and has_log
    bool has_segments;            // or the mark of expired ones
    struct removed_range removed; // from the first to the last of them; zeros without any
};
// ERR_NOTFOUND: `folder` is not a kept log.
int kept_log_inspect(struct vfs *fs, const char *folder, struct kept_contents *out);

// Start with zeros.
struct kept_logs {
    struct kept_log *items; // by event, oldest first
    size_t count, room;
    struct strbuf discarded; // the names of directories that are yet to be removed, each with its NUL
};

// Compares the list with the directory, at the start and because an operator may have removed logs. The next
// kept_logs_refresh takes the differences.
int kept_logs_scan(struct log_dir *d, const struct kept_logs *list);
bool kept_logs_have_changed(struct log_dir *d); // since the last refresh; any thread, and does not block
// Also removes what was discarded. After an error the list may lack logs, until a later call succeeds.
int kept_logs_refresh(struct log_dir *d, struct kept_logs *list);
void kept_logs_fini(struct kept_logs *list);

struct kept_span {
    struct kept_log *first, *end;
};
struct kept_span kept_logs_of(const struct kept_logs *list, log_offset event);
// An event's id can return after the metadata was recovered, so the topic is compared too.
bool kept_log_is_of(const struct kept_log *log, log_offset event, struct uuid topic_id);
// When the log of a deleted topic got its first record, by that record's time and by its files', whichever
// is earlier. 0 if that is not known, as when the record has expired.
time_ms kept_log_first_use(struct log_dir *d, struct kept_log *log);

// Syncs the logs that `process` has kept, after which any process opens them without a recovery. One whose
// sync fails is discarded, here and when it is taken.
int kept_logs_sync(struct log_dir *d, struct kept_logs *list, uint64_t process);
uint64_t kept_log_unshared_bytes(struct log_dir *d, const struct kept_log *log); // what its removal frees
// Makes it an ordinary deleted directory, which the next refresh removes. False: it is still kept.
bool kept_log_discard(struct log_dir *d, struct kept_log *log);

#endif
