// SPDX-License-Identifier: Apache-2.0
// Reads and compares blocks of IP addresses.
#include "core/base/address_block.h"

#include <ctype.h>

#include "core/base/address.h"

// A dual-stack listener may report an IPv4 client as ::ffff:a.b.c.d.
struct address_block address_block_of(const void *bytes, size_t size, size_t bits)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    bool is_mapped = size == 16 && bits >= 8 * sizeof mapped && memcmp(bytes, mapped, sizeof mapped) == 0;
    size_t skipped = is_mapped ? sizeof mapped : 0;
    struct address_block b = {.size = size - skipped, .bits = bits - 8 * skipped};
    memcpy(b.bytes, (const uint8_t *)bytes + skipped, b.size);
    return b;
}

static bool parse_bits(struct slice digits, size_t *bits)
{
    if (digits.len < 1 || digits.len > 3)
        return false;
    *bits = 0;
    for (size_t i = 0; i < digits.len; i++) {
        if (!isdigit(digits.data[i]))
            return false;
        *bits = *bits * 10 + (size_t)(digits.data[i] - '0');
    }
    return true;
}

bool address_block_parse(struct slice text, struct address_block *out)
{
    const uint8_t *slash = text.len > 0 ? memchr(text.data, '/', text.len) : NULL;
    size_t end = slash ? (size_t)(slash - text.data) : text.len;
    uint8_t bytes[16];
    size_t size = address_parse(slice_of(text.data, end), bytes), bits = 8 * size;
    if (slash && !parse_bits(slice_of(slash + 1, text.len - end - 1), &bits))
        return false;
    if (size == 0 || bits > 8 * size)
        return false;
    *out = address_block_of(bytes, size, bits);
    return true;
}

bool address_block_contains(const struct address_block *outer, const struct address_block *inner)
{
    if (outer->size != inner->size || outer->bits > inner->bits)
        return false;
    size_t whole = outer->bits / 8, rest = outer->bits % 8;
    return memcmp(outer->bytes, inner->bytes, whole) == 0 &&
           (rest == 0 || (outer->bytes[whole] ^ inner->bytes[whole]) >> (8 - rest) == 0);
}
