// SPDX-License-Identifier: Apache-2.0
// The event of a deleted topic.
#include "core/controller/history/event_kind.h"

static struct slice describe(struct controller *c, const struct event *e)
{
    return slice_str(arena_printf(c->arena, "%.*s was deleted", SLICE_ARG(e->subject)));
}

const struct event_kind topic_deleted_kind = {.describe = describe};
