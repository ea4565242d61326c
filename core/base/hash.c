// SPDX-License-Identifier: Apache-2.0
// xxHash3, murmur2 and Java's string hash.
#include "core/base/hash.h"

#include <assert.h> // static_assert, which xxhash.h uses

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/unicode.h"

uint64_t hash_bytes(const void *data, size_t len)
{
    return XXH3_64bits(len ? data : "", len);
}

uint64_t hash_bytes_seeded(const void *data, size_t len, uint64_t seed)
{
    return XXH3_64bits_withSeed(len ? data : "", len, seed);
}

uint64_t hash_pair(const void *data, size_t len, uint64_t number)
{
    return hash_bytes_seeded(data, len, hash_u64(number));
}

__attribute__((flatten)) struct hash128 hash128_seeded(const void *data, size_t len, uint64_t seed)
{
    XXH128_hash_t h = XXH3_128bits_withSeed(len ? data : "", len, seed);
    return (struct hash128){h.low64, h.high64};
}

uint64_t hash_u64(uint64_t v)
{
    // Xor-shifts and odd multiplications are bijections each.
    v ^= v >> 32;
    v *= 0xd6e8feb86659fd93u;
    v ^= v >> 32;
    v *= 0xd6e8feb86659fd93u;
    v ^= v >> 32;
    return v;
}

int32_t hash_murmur2(const void *data, size_t len)
{
    const uint32_t m = 0x5bd1e995;
    const uint8_t *p = data;
    uint32_t h = 0x9747b28cu ^ (uint32_t)len;
    size_t rest = len;
    for (; rest >= 4; rest -= 4, p += 4) {
        uint32_t k = bytes_load_le32(p) * m;
        k ^= k >> 24;
        h = (h * m) ^ (k * m);
    }
    if (rest) {
        uint32_t tail = 0;
        for (size_t i = 0; i < rest; i++)
            tail |= (uint32_t)p[i] << (8 * i);
        h = (h ^ tail) * m;
    }
    h = (h ^ h >> 13) * m;
    return (int32_t)(h ^ h >> 15);
}

int32_t hash_murmur2_partition(struct slice key, int32_t partitions)
{
    MUST(partitions > 0);
    return (hash_murmur2(key.data, key.len) & INT32_MAX) % partitions;
}

int32_t hash_java_string(struct slice s)
{
    uint32_t h = 0;
    for (size_t at = 0; at < s.len;) {
        uint32_t units[2];
        int count = unicode_to_utf16(unicode_next(s, &at), units);
        for (int i = 0; i < count; i++)
            h = 31 * h + units[i];
    }
    return (int32_t)h;
}

int32_t hash_coordinator_partition(struct slice utf8, int32_t partitions)
{
    MUST(partitions > 0);
    int32_t h = hash_java_string(utf8);
    h = h == INT32_MIN ? 0 : h < 0 ? -h : h; // Kafka's absolute value
    return h % partitions;
}
