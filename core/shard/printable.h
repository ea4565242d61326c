// SPDX-License-Identifier: Apache-2.0
// Ids that clients chose, in a form that monitoring can show.
#ifndef KRAFT_SHARD_PRINTABLE_H
#define KRAFT_SHARD_PRINTABLE_H

#include "core/base/arena.h"
#include "core/base/hash.h"

#define PRINTABLE_BYTES_MAX 256 // ids can have 32 KiB, and a metric label is repeated for every partition

// Bounded UTF-8 without NUL. A name that had to be changed ends in a hash, so different ids stay different.
static inline struct slice printable(struct arena *arena, struct slice id)
{
    if (id.len == 0 || (id.len <= PRINTABLE_BYTES_MAX && slice_is_utf8(id) && !memchr(id.data, 0, id.len)))
        return arena_dup_slice(arena, id);
    struct slice start = slice_of(id.data, id.len < PRINTABLE_BYTES_MAX ? id.len : PRINTABLE_BYTES_MAX);
    while (!slice_is_utf8(start))
        start.len--;
    return slice_str(arena_printf(arena, SLICE_FMT "...%016llx", SLICE_ARG(start),
                                  (unsigned long long)hash_bytes(id.data, id.len)));
}

#endif
