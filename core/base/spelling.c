// SPDX-License-Identifier: Apache-2.0
// Compares names by their edit distance.
#include "core/base/spelling.h"

#define NAME_BYTES_MAX 96 // longer names are near nothing
#define EDITS_MAX 4

// Edits that make `a` of `b` (insert, delete, replace, swap of neighbours).
static size_t distance(struct slice a, struct slice b)
{
    size_t rows[3][NAME_BYTES_MAX + 1];
    for (size_t j = 0; j <= b.len; j++) {
        rows[0][j] = j;
    }
    for (size_t i = 1; i <= a.len; i++) {
        size_t *row = rows[i % 3], *above = rows[(i - 1) % 3], *two_above = rows[(i + 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= b.len; j++) {
            size_t best = above[j - 1] + (a.data[i - 1] != b.data[j - 1]);
            best = above[j] + 1 < best ? above[j] + 1 : best;
            best = row[j - 1] + 1 < best ? row[j - 1] + 1 : best;
            if (i > 1 && j > 1 && a.data[i - 1] == b.data[j - 2] && a.data[i - 2] == b.data[j - 1] &&
                two_above[j - 2] + 1 < best) {
                best = two_above[j - 2] + 1;
            }
            row[j] = best;
        }
    }
    return rows[a.len % 3][b.len];
}

bool spelling_offer(struct spelling *s, const char *known)
{
    struct slice name = slice_str(known);
    size_t allowed = s->typed.len / 4 < EDITS_MAX ? s->typed.len / 4 : EDITS_MAX;
    size_t to_beat = s->best ? s->edits : allowed + 1;
    size_t gap = name.len > s->typed.len ? name.len - s->typed.len : s->typed.len - name.len;
    if (gap >= to_beat || s->typed.len > NAME_BYTES_MAX || name.len > NAME_BYTES_MAX)
        return false;
    size_t edits = distance(s->typed, name);
    if (edits >= to_beat)
        return false;
    s->best = known;
    s->edits = edits;
    return true;
}
