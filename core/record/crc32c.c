// SPDX-License-Identifier: Apache-2.0
// CRC-32C by ISA-L.
#include "core/record/crc32c.h"

#include <isa-l/crc.h>

#define POLYNOMIAL 0x82f63b78U
#define STEP_BYTES_MAX (1U << 30) // ISA-L takes the length as an int

// ISA-L works on the register, without the inversions at the start and the end.
uint32_t crc32c_extend(uint32_t crc, const void *data, size_t len)
{
    for (size_t at = 0, step = 0; at < len; at += step) {
        step = len - at < STEP_BYTES_MAX ? len - at : STEP_BYTES_MAX;
        crc = ~crc32_iscsi((unsigned char *)(uintptr_t)data + at, (int)step, ~crc);
    }
    return crc;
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
