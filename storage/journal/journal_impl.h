// SPDX-License-Identifier: Apache-2.0
// Inside of a log directory's journal: what journal_life.c and log_journal.c share.
#ifndef KRAFT_STORAGE_JOURNAL_IMPL_H
#define KRAFT_STORAGE_JOURNAL_IMPL_H

#include "storage/journal/journal_life.h"
#include "storage/journal/journal_ring.h"
#include "storage/log/log_impl.h"

// It lasts as long as the directory is open, because other threads look at it without a lock. Its files come
// and go, and each goes on at later positions than the last.
struct log_journal {
    _Atomic enum journal_state state;
    _Atomic uint64_t salt, ring_bytes; // the ring's
    struct mutex lock;                 // for `ring` and `owed`; held during a write
    struct journal_ring ring;
    uint64_t owed;                        // at least the bytes to invalidate each log that has entries
    _Atomic uint64_t head, tail;          // the ring's, for other threads
    _Atomic uint64_t written;             // the head, once the file has a record; else 0
    _Atomic uint64_t last_invalidation;   // position of the file's last record with an invalidation; 0 none
    _Atomic uint64_t invalidation_synced; // the same, once record and sync checkpoint are durable
    atomic_bool pinned;                   // a log with needed entries has gone, so no space is freed
};

static inline struct log_journal *journal_of(const struct log_dir *d)
{
    return atomic_load(&d->journal);
}

#endif
