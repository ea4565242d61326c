// SPDX-License-Identifier: Apache-2.0
// Keeps samples of a log's end, which lie further apart the older they are.
#include "core/base/arrivals.h"

#include <string.h>

#include "core/base/mem.h"

void arrivals_fini(struct arrivals *a)
{
    mem_free(a->items);
    *a = (struct arrivals){0};
}

// Without sample i, its offsets seem to have come with the next one. This is by how much that can understate
// their wait, as a factor.
static double error_without(const struct arrivals *a, int32_t i, int64_t now_ms)
{
    return (double)(now_ms - a->items[i - 1].seen_ms + 1000) /
           (double)(now_ms - a->items[i + 1].seen_ms + 1000);
}

static void drop_one(struct arrivals *a, int64_t now_ms)
{
    int32_t least = 1;
    for (int32_t i = 2; i < a->count - 1; i++)
        if (error_without(a, i, now_ms) < error_without(a, least, now_ms))
            least = i;
    a->count--;
    memmove(a->items + least, a->items + least + 1, (size_t)(a->count - least) * sizeof *a->items);
}

void arrivals_note(struct arrivals *a, int64_t end, int64_t now_ms)
{
    if (a->count > 0 && end < a->items[a->count - 1].end)
        arrivals_fini(a);
    if (end <= 0 || (a->count > 0 && end == a->items[a->count - 1].end))
        return;
    if (a->count == ARRIVALS_MAX)
        drop_one(a, now_ms);
    else
        a->items = mem_realloc(a->items, (size_t)(a->count + 1) * sizeof *a->items);
    a->items[a->count++] = (struct arrival){end, now_ms};
}

int64_t arrivals_waited_ms(const struct arrivals *a, int64_t offset, int64_t now_ms)
{
    for (int32_t i = 0; i < a->count; i++)
        if (offset < a->items[i].end)
            return now_ms - a->items[i].seen_ms;
    return 0;
}
