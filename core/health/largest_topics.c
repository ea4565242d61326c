// SPDX-License-Identifier: Apache-2.0
// Keeps the largest few of many topics, and names them.
#include "core/health/largest_topics.h"

#include "core/base/unit_text.h"

void largest_topics_add(struct largest_topics *top, struct slice name, int64_t bytes)
{
    for (int i = LARGEST_TOPICS - 1; i >= 0 && bytes > top->bytes[i]; i--) {
        if (i + 1 < LARGEST_TOPICS) {
            top->names[i + 1] = top->names[i];
            top->bytes[i + 1] = top->bytes[i];
        }
        top->names[i] = name;
        top->bytes[i] = bytes;
    }
}

const char *largest_topics_text(const struct largest_topics *top, struct arena *arena)
{
    const char *text = "";
    for (int i = 0; i < LARGEST_TOPICS && top->bytes[i] > 0; i++)
        text = arena_printf(arena, "%s%s" SLICE_FMT " %s", text, i > 0 ? ", " : "", SLICE_ARG(top->names[i]),
                            units_bytes(top->bytes[i]).text);
    return text;
}
