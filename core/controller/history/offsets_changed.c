// SPDX-License-Identifier: Apache-2.0
// The event of a group's offsets that were reset or deleted.
#include "core/controller/history/event_kind.h"

static struct slice describe(struct controller *c, const struct event *e)
{
    return slice_str(arena_printf(c->arena, "%.*s has other offsets", SLICE_ARG(e->subject)));
}

const struct event_kind offsets_changed_kind = {.describe = describe};
