// SPDX-License-Identifier: Apache-2.0
// /api/v1/timeline: the changes that the viewer may describe. It needs no controller, only this node's image.
#include "core/console/tables_timeline.h"

#include "core/console/table.h"
#include "core/console/viewer.h"
#include "core/controller/timeline/timeline.h"
#include "core/protocol/gen/describe_history_response.h"

static void fill_timeline(struct table *t)
{
    const struct kp_describe_history_response *all = t->data;
    for (int32_t i = 0; i < all->changes_count; i++) {
        const struct kp_describe_history_response_change *c = &all->changes[i];
        struct cell row[] = {cell_number(c->time_ms),  cell_slice(c->kind),      cell_slice(c->subject),
                             cell_slice(c->what),      cell_slice(c->principal), cell_slice(c->host),
                             cell_slice(c->client_id), cell_slice(c->key),       cell_slice(c->former),
                             cell_slice(c->value),     cell_number(c->entry)};
        TABLE_ADD(t, i, row);
    }
}

static const struct table_type table_timeline = {
    fill_timeline,
    {"time_ms", "kind", "subject", "what", "by", "host", "client_id", "key", "former", "value", "entry"},
    SOURCE_METADATA};

void timeline_serve(struct monitor *m, struct http_call *call)
{
    struct request_context viewer;
    if (!m->server) {
        reply_error(call, 503, "broker_unavailable", "The node is still loading its logs.");
        return;
    }
    if (!viewer_identify(m, call, &viewer))
        return;
    struct arena arena;
    arena_init(&arena);
    struct kp_describe_history_response all;
    timeline_describe(m->image, &viewer, 0, node_wall(m->opts.node), &arena, &all);
    table_serve_data(&table_timeline, view_of(m), call, &all);
    arena_fini(&arena);
}
