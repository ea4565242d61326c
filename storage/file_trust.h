// SPDX-License-Identifier: Apache-2.0
// Which bytes of an open file have stayed in memory since this process wrote or verified them.
//
// Only those may be sent without reading them. The kernel tells whether a page is cached, but not whether it
// was evicted and read again. So a span loses its trust when a part of it is found missing, which every
// reader of the file checks before it uses the disk. Other programs can refill the cache unnoticed, so trust
// also ends after FILE_TRUST_MS. Any thread; `now` is the wall clock.
#ifndef KRAFT_STORAGE_FILE_TRUST_H
#define KRAFT_STORAGE_FILE_TRUST_H

#include "core/base/mutex.h"
#include "core/base/types.h"

#define FILE_TRUST_MS 60000
#define FILE_TRUST_SPANS 6 // two for the writer, the rest for readers that catch up

struct trusted_span {
    uint32_t from, to; // bytes; `to` is 0 if the span is unused
    time_ms since;     // when its first bytes were added
};

// Part of a struct vfs_file; zero it.
struct file_trust {
    struct mutex lock;
    struct trusted_span spans[FILE_TRUST_SPANS];
};

struct vfs_file;

// The bytes [from, to) have just been written or verified.
void file_trust_add(struct vfs_file *f, uint64_t from, uint64_t to, time_ms now);
// Ends the trust in every span that overlaps them.
void file_trust_drop(struct vfs_file *f, uint64_t from, uint64_t to);
// Whether spans cover them. That alone does not allow sending them.
bool file_trust_covers(struct vfs_file *f, uint64_t from, uint64_t to, time_ms now);
// Whether they are covered and still in memory. Never blocks.
bool file_trust_holds(struct vfs_file *f, uint64_t from, uint64_t to, time_ms now);
// Call it before a read that may use the disk. Drops the evicted spans that the read could bring back.
void file_trust_before_read(struct vfs_file *f, uint64_t from, uint64_t to);

#endif
