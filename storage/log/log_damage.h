// SPDX-License-Identifier: Apache-2.0
// The ranges of a log that are known to be damaged.
//
// A damaged range stays in the log, and so do the records behind it. plog_read stops in front of it and
// returns ERR_CORRUPT for an offset inside it. Loading a log and plog_check (log_check.h) find such ranges.
// They end with a patch (log_patch.h), a truncation or retention. A damaged log is not compacted.
#ifndef KRAFT_STORAGE_LOG_DAMAGE_H
#define KRAFT_STORAGE_LOG_DAMAGE_H

#include "core/base/mutex.h"
#include "storage/log/log.h"

#define PLOG_DAMAGE_MAX 64U // ranges per segment; further ones are merged with a neighbour

struct plog_damage {
    log_offset from;    // first offset that cannot be read
    log_offset to;      // first one that can be read again, or the log end when the damage was found
    log_offset segment; // base offset of the file in which the damage begins
    uint64_t position;  // of the first bad batch in that file
    uint64_t bytes;     // from there on
    bool missing;       // there are no bad bytes: the file was cut short, or the ones behind it are gone
};

// The owner of a log, for slow operations that take its locks themselves.
struct plog_owner {
    struct mutex *io_lock, *lock;     // in locking order; the caller holds neither
    struct partition_log *const *log; // may change, or become NULL, under both locks
};

// A log with stored damage is loaded when it is opened, so this is valid for every log. No lock.
bool plog_is_damaged(const struct partition_log *log);
// Whether the producer state was built without the batches of a damaged range. Under the owner's lock.
bool plog_damage_hides_producers(const struct partition_log *log);
// Finds the first segment with such a range. False: there is none.
struct plog_hiding_segment {
    log_offset base, end;
};
bool plog_first_hiding_segment(const struct partition_log *log, struct plog_hiding_segment *out);
// Copies up to `max` ranges in offset order and returns how many there are. Under the owner's lock.
unsigned plog_damage_list(const struct partition_log *log, struct plog_damage *out, unsigned max);

#endif
