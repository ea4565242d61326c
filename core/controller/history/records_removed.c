// SPDX-License-Identifier: Apache-2.0
// The event of records that a trim or a lowered retention has removed.
#include "core/controller/history/event_kind.h"

static struct slice describe(struct controller *c, const struct event *e)
{
    return slice_str(arena_printf(c->arena, "%.*s lost records", SLICE_ARG(e->subject)));
}

const struct event_kind records_removed_kind = {.describe = describe};
