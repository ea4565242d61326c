// SPDX-License-Identifier: Apache-2.0
// The latest offset of each key in the dirty part of a log, in bounded memory.
//
// Keys are known by a seeded 128-bit hash only. The table grows with the keys up to its limit. Once it is
// complete, offset_map_seal turns it into two bitmaps by offset, so that the mapped records can be judged
// without reading them again.
#ifndef KRAFT_STORAGE_OFFSET_MAP_H
#define KRAFT_STORAGE_OFFSET_MAP_H

#include "core/base/hash.h"
#include "core/base/types.h"

struct offset_slot {
    struct hash128 key;
    uint64_t next : 63;     // the record's offset + 1; 0 in a free slot
    uint64_t tombstone : 1; // the record has a null value
};

struct offset_map {
    struct offset_slot *slots; // open addressing, linear probing
    size_t size, size_max;     // slots now, and at most
    size_t keys, keys_max;     // keys now, and at most
    log_offset from, to;       // offsets that the bitmaps cover; none before the seal
    uint64_t *latest;          // bitmap: the record is the latest of its key
    uint64_t *tombstones;      // bitmap: and it is a tombstone
};

// The table takes at most `bytes`; growing it, and later the bitmaps, take up to a quarter more.
void offset_map_init(struct offset_map *m, uint64_t bytes, double load_factor);
void offset_map_fini(struct offset_map *m);
// Offsets must ascend from call to call. False: the map is full and unchanged.
bool offset_map_put(struct offset_map *m, const struct offset_slot *record);
log_offset offset_map_get(const struct offset_map *m, struct hash128 key); // -1: not in the map
// Builds the bitmaps for [from, to), which holds all offsets of the map, unless they would be too large.
void offset_map_seal(struct offset_map *m, log_offset from, log_offset to);
// The first offset in [from, to) that is the latest of its key, or `to`. The bitmaps must cover the range.
log_offset offset_map_next_latest(const struct offset_map *m, log_offset from, log_offset to,
                                  bool *tombstone);

// Where the search for a key starts; callers prefetch it.
static inline struct offset_slot *offset_map_home(const struct offset_map *m, struct hash128 key)
{
    return &m->slots[((key.high >> 32) * m->size) >> 32];
}

#endif
