// SPDX-License-Identifier: Apache-2.0
// CRC-32C by ISA-L for long runs, by the processor's instruction for short ones, by a table where it has
// none.
#include "core/record/crc32c.h"

#include <isa-l/crc.h>
#include <string.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__ARM_FEATURE_CRC32)
#include <arm_acle.h>
#endif

#define ISAL_BYTES_MIN 256 // below this the call and its set-up cost more than they save

#define POLYNOMIAL 0x82f63b78U

// Table of the reflected polynomial 0x82f63b78, one nibble a step: 64 bytes that need no start-up code.
static const uint32_t nibble[16] = {
    0x00000000, 0x105ec76f, 0x20bd8ede, 0x30e349b1, 0x417b1dbc, 0x5125dad3, 0x61c69362, 0x7198540d,
    0x82f63b78, 0x92a8fc17, 0xa24bb5a6, 0xb21572c9, 0xc38d26c4, 0xd3d3e1ab, 0xe330a81a, 0xf36e6f75,
};

uint32_t crc32c_extend_portable(uint32_t crc, const void *data, size_t len)
{
    const uint8_t *p = data;
    crc = ~crc;
    for (size_t i = 0; i < len; i++) {
        crc ^= p[i];
        crc = (crc >> 4) ^ nibble[crc & 15];
        crc = (crc >> 4) ^ nibble[crc & 15];
    }
    return ~crc;
}

#if defined(__x86_64__)
__attribute__((target("sse4.2"))) static uint32_t extend_sse42(uint32_t crc, const uint8_t *p, size_t len)
{
    uint64_t c = ~crc;
    for (; len >= 8; p += 8, len -= 8) {
        uint64_t v;
        memcpy(&v, p, sizeof v);
        c = _mm_crc32_u64(c, v);
    }
    uint32_t c32 = (uint32_t)c;
    for (; len > 0; p++, len--) {
        c32 = _mm_crc32_u8(c32, *p);
    }
    return ~c32;
}
#elif defined(__ARM_FEATURE_CRC32)
static uint32_t extend_armv8(uint32_t crc, const uint8_t *p, size_t len)
{
    crc = ~crc;
    for (; len >= 8; p += 8, len -= 8) {
        uint64_t v;
        memcpy(&v, p, sizeof v);
        crc = __crc32cd(crc, v);
    }
    for (; len > 0; p++, len--) {
        crc = __crc32cb(crc, *p);
    }
    return ~crc;
}
#endif

uint32_t crc32c_extend(uint32_t crc, const void *data, size_t len)
{
    if (len >= ISAL_BYTES_MIN) {
        // ISA-L takes an int length and works on the register without the final inversion.
        const uint8_t *p = data;
        while (len > 0) {
            size_t step = len < (1U << 30) ? len : (1U << 30);
            crc = ~crc32_iscsi((unsigned char *)(uintptr_t)p, (int)step, ~crc);
            p += step;
            len -= step;
        }
        return crc;
    }
#if defined(__x86_64__)
    if (__builtin_cpu_supports("sse4.2")) {
        return extend_sse42(crc, data, len);
    }
#elif defined(__ARM_FEATURE_CRC32)
    return extend_armv8(crc, data, len);
#endif
    return crc32c_extend_portable(crc, data, len);
}

uint32_t crc32c(const void *data, size_t len)
{
    return crc32c_extend(0, data, len);
}

int64_t crc32c_find_flipped_bit(uint32_t computed, uint32_t stored, size_t len)
{
    uint32_t of_bit = 1;
    for (int64_t bit = 8 * (int64_t)len - 1; bit >= 0; bit--) {
        of_bit = (of_bit >> 1) ^ (of_bit & 1 ? POLYNOMIAL : 0);
        if (of_bit == (computed ^ stored))
            return bit;
    }
    return -1;
}
