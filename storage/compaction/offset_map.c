// SPDX-License-Identifier: Apache-2.0
// The hash table and the bitmaps of the offset map.
#include "storage/compaction/offset_map.h"
#include "core/base/mem.h"
#include "core/base/page.h"

#define SLOTS_MIN 2         // one key, so that each pass makes progress, and a free slot that ends searches
#define SLOTS_AT_FIRST 4096 // a small log does not pay for a large table
#define GROWTH 4
#define HUGE_PAGE_BYTES ((size_t)2 << 20)

// Large tables use huge pages: they are accessed at random, and must go back to the kernel after a pass.
// Returns 0 for a table on the heap.
static size_t mapped_bytes(size_t slots)
{
    size_t bytes = slots * sizeof(struct offset_slot);
    if (bytes < HUGE_PAGE_BYTES / 4 || mem_is_hooked())
        return 0;
    return (bytes + HUGE_PAGE_BYTES - 1) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
}

// Sizes are size_max / GROWTH^n, so that the last step copies a quarter of the limit.
static void table_alloc(struct offset_map *m, size_t above)
{
    m->size = m->size_max;
    while (m->size / GROWTH > above)
        m->size /= GROWTH;
    size_t bytes = mapped_bytes(m->size);
    m->slots = bytes ? page_alloc(bytes, HUGE_PAGE_BYTES, true) : mem_calloc(m->size, sizeof *m->slots);
}

static void table_free(struct offset_slot *slots, size_t size)
{
    if (mapped_bytes(size))
        page_free(slots, mapped_bytes(size));
    else
        mem_free(slots);
}

void offset_map_init(struct offset_map *m, uint64_t bytes, double load_factor)
{
    uint64_t slots = bytes / sizeof(struct offset_slot);
    *m = (struct offset_map){.size_max = slots > UINT32_MAX ? UINT32_MAX : (size_t)slots};
    if (m->size_max < SLOTS_MIN)
        m->size_max = SLOTS_MIN;
    double keys = (double)m->size_max * load_factor;
    m->keys_max = m->size_max - 1;
    if (keys < (double)m->keys_max)
        m->keys_max = keys < 1 ? 1 : (size_t)keys;
    table_alloc(m, SLOTS_AT_FIRST);
}

void offset_map_fini(struct offset_map *m)
{
    table_free(m->slots, m->size);
    mem_free(m->latest);
    mem_free(m->tombstones);
}

// The key's slot, or the free one where it belongs.
static inline struct offset_slot *find(const struct offset_map *m, struct hash128 key)
{
    struct offset_slot *slot = offset_map_home(m, key);
    while (slot->next && (slot->key.low != key.low || slot->key.high != key.high))
        if (++slot == m->slots + m->size)
            slot = m->slots;
    return slot;
}

static void grow(struct offset_map *m)
{
    struct offset_slot *old = m->slots;
    size_t size = m->size;
    table_alloc(m, size);
    for (size_t i = 0; i < size; i++)
        if (old[i].next)
            *find(m, old[i].key) = old[i];
    table_free(old, size);
}

bool offset_map_put(struct offset_map *m, const struct offset_slot *record)
{
    if (m->keys == m->keys_max)
        return false;
    if (m->keys * 3 > m->size * 2 && m->size < m->size_max)
        grow(m);
    struct offset_slot *slot = find(m, record->key);
    m->keys += slot->next == 0;
    *slot = *record;
    return true;
}

log_offset offset_map_get(const struct offset_map *m, struct hash128 key)
{
    return (log_offset)find(m, key)->next - 1;
}

void offset_map_seal(struct offset_map *m, log_offset from, log_offset to)
{
    uint64_t words = (uint64_t)(to - from) / 64 + 1;
    if (2 * words * sizeof *m->latest > m->size_max * sizeof *m->slots / GROWTH)
        return;
    m->from = from;
    m->to = to;
    m->latest = mem_calloc(words, sizeof *m->latest);
    m->tombstones = mem_calloc(words, sizeof *m->tombstones);
    for (const struct offset_slot *slot = m->slots; slot < m->slots + m->size; slot++) {
        if (!slot->next)
            continue;
        uint64_t bit = (uint64_t)slot->next - 1 - (uint64_t)from;
        m->latest[bit / 64] |= (uint64_t)1 << bit % 64;
        if (slot->tombstone)
            m->tombstones[bit / 64] |= (uint64_t)1 << bit % 64;
    }
}

log_offset offset_map_next_latest(const struct offset_map *m, log_offset from, log_offset to, bool *tombstone)
{
    uint64_t end = (uint64_t)(to - m->from);
    for (uint64_t bit = (uint64_t)(from - m->from); bit < end; bit = (bit | 63) + 1) {
        uint64_t rest = m->latest[bit / 64] >> bit % 64;
        if (rest == 0)
            continue;
        bit += (uint64_t)__builtin_ctzll(rest);
        *tombstone = m->tombstones[bit / 64] >> bit % 64 & 1;
        return bit < end ? m->from + (log_offset)bit : to;
    }
    return to;
}
