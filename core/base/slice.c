// SPDX-License-Identifier: Apache-2.0
// Comparing, checking and copying slices.
#include "core/base/slice.h"

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/base/unicode.h"

int slice_compare(struct slice a, struct slice b)
{
    size_t n = a.len < b.len ? a.len : b.len;
    int c = n ? memcmp(a.data, b.data, n) : 0;
    if (c)
        return c;
    return a.len < b.len ? -1 : a.len > b.len;
}

bool slice_is_utf8(struct slice s)
{
    size_t i = 0;
    while (i < s.len) {
        if (s.len - i >= 8 && (bytes_load_le64(s.data + i) & 0x8080808080808080) == 0) {
            i += 8;
            continue;
        }
        size_t n = s.data[i] < 0x80 ? 1 : unicode_length(s, i);
        if (!n)
            return false;
        i += n;
    }
    return true;
}

char *slice_dup_str(struct slice s)
{
    if (!s.data)
        return NULL;
    char *text = mem_alloc(s.len + 1);
    if (s.len)
        memcpy(text, s.data, s.len);
    text[s.len] = 0;
    return text;
}
