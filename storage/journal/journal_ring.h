// SPDX-License-Identifier: Apache-2.0
// The writing end of a journal's file: finds room for entries, and writes them a record at a time.
//
// The ring has no lock. Space is reused only behind a tail that is on the disk, so a torn write destroys no
// record that recovery expects.
#ifndef KRAFT_STORAGE_JOURNAL_RING_H
#define KRAFT_STORAGE_JOURNAL_RING_H

#include "storage/journal/journal_record.h"
#include "storage/vfs.h"

struct journal_ring {
    uint64_t inode; // of the file; 0 not known
    struct vfs_file *file;
    struct journal_header header;
    uint8_t *buffer;      // the blocks of the open record
    uint64_t head;        // end of the last record that was written
    uint64_t tail;        // the tail in that record
    uint64_t open, added; // the open record's position and end
    uint64_t touched;     // bytes at the beginning of the ring that have been written at least once
};

// Reserves the whole file, and writes only its header. The first record gets a position behind `after`. No
// file is left after an error. Slow.
int journal_ring_create(struct journal_ring *r, struct vfs *fs, const char *dir, struct journal_header header,
                        uint64_t after);
void journal_ring_close(struct journal_ring *r); // may be repeated

// The place of an entry in the open record. ERR_AGAIN: write the record first. ERR_NOSPACE: less than `spare`
// bytes would be left for later records. The entry counts only after journal_ring_add.
int journal_ring_reserve(struct journal_ring *r, size_t bytes, uint64_t spare, uint8_t **out);
static inline void journal_ring_add(struct journal_ring *r, size_t bytes)
{
    r->added += bytes;
}
static inline bool journal_ring_has_entries(const struct journal_ring *r)
{
    return r->added > r->open + JOURNAL_RECORD_HEADER_BYTES;
}
// Writes and syncs the open record, even if it is empty. Slow.
int journal_ring_write(struct journal_ring *r, uint64_t tail);

#endif
