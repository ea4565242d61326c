// SPDX-License-Identifier: Apache-2.0
// Takes pieces off the front of a text, for the parsers of SASL messages and JAAS entries.
#ifndef KRAFT_SECURITY_SCAN_H
#define KRAFT_SECURITY_SCAN_H

#include "core/base/slice.h"

static inline struct slice scan_bytes(struct slice *text, size_t count)
{
    struct slice taken = slice_of(text->data, count);
    if (count > 0)
        *text = slice_of(text->data + count, text->len - count);
    return taken;
}

// Takes `prefix` if the text begins with it.
static inline bool scan_prefix(struct slice *text, const char *prefix)
{
    size_t count = strlen(prefix);
    if (text->len < count || memcmp(text->data, prefix, count) != 0)
        return false;
    (void)scan_bytes(text, count);
    return true;
}

// Takes everything before `end`, or the whole text if it has no such byte.
static inline struct slice scan_until(struct slice *text, char end)
{
    const uint8_t *found = text->len > 0 ? memchr(text->data, end, text->len) : NULL;
    return scan_bytes(text, found ? (size_t)(found - text->data) : text->len);
}

static inline struct slice scan_while(struct slice *text, bool (*accepts)(uint8_t c))
{
    size_t count = 0;
    while (count < text->len && accepts(text->data[count]))
        count++;
    return scan_bytes(text, count);
}

static inline bool scan_is_letter(uint8_t c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

static inline bool scan_is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

#endif
