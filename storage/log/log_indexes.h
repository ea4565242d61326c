// SPDX-License-Identifier: Apache-2.0
// The indexes of closed segments: read without the owner's lock, and cached up to a number of bytes.
//
// A data loop passes a struct plog_lack to its reads. They fill it in and return ERR_AGAIN rather than read
// an index. A pool then calls plog_load_index, and the loop reads again.
#ifndef KRAFT_STORAGE_LOG_INDEXES_H
#define KRAFT_STORAGE_LOG_INDEXES_H

#include "storage/log/log_damage.h"

// Of one log. What its readers have used since the previous load stays beyond that.
#define PLOG_INDEX_CACHE_BYTES (16U << 20)

enum plog_lack_kind {
    PLOG_LACKS_NOTHING,
    PLOG_LACKS_OFFSETS,      // the offset index
    PLOG_LACKS_GOOD_OFFSETS, // the same, because the one from the file leads to no batch
    PLOG_LACKS_ABORTED,      // the transaction index
};
struct plog_lack {
    enum plog_lack_kind kind;
    log_offset offset; // in the segment
};

// Reads the index, or rebuilds it under the I/O lock. Returns false on an error, which the next read
// that lacks the index reports. Slow.
bool plog_load_index(const struct plog_owner *owner, struct plog_lack lack);
// Loads the offset index for this offset ahead of a read without a plog_lack, which reports any error. Slow.
void plog_preload_index(const struct plog_owner *owner, log_offset offset);
// plog_aborted_in that reads no file.
int plog_cached_aborted_in(struct partition_log *log, log_offset from, log_offset to, struct plog_lack *lack,
                           struct plog_aborted **out, unsigned *count, struct errmsg *msg);
// Frees the indexes that were not used since the previous call.
void plog_drop_idle_indexes(struct partition_log *log);

// A search for the first record in [from, bound) with at least this timestamp, also in compressed batches.
struct plog_time_search {
    bool largest;      // instead, the first record of the log below `bound` with the largest timestamp
    time_ms timestamp; // unless `largest`
    log_offset from, bound;
};
// Releases `lock`, the owner's, for every use of the disk. The caller holds the I/O lock too. Slow.
int plog_search_time(struct partition_log *log, const struct plog_time_search *search, struct mutex *lock,
                     struct plog_timestamp *out, struct errmsg *msg);
// The largest timestamp of a loaded log; -1 if it has none, or if an index would have to be read for it.
time_ms plog_cached_max_timestamp(struct partition_log *log);

#endif
