// SPDX-License-Identifier: Apache-2.0
// The tables of groups, their members and their offsets.
#include "core/monitor/table.h"

static bool passes(struct slice filter, struct slice name)
{
    return slice_is_null(filter) || slice_equal(filter, name);
}

static void each_group(struct table *t, void (*add)(struct table *t, const struct group_lag *g))
{
    const struct round *r = t->view->round;
    for (int32_t i = 0; i < r->groups_count; i++)
        if (passes(t->group, r->groups[i].stats->name))
            add(t, &r->groups[i]);
}

static void add_group(struct table *t, const struct group_lag *g)
{
    int64_t topics = 0, lag = UNKNOWN, lag_ms = UNKNOWN;
    for (const struct offset_lag *o = g->offsets; o < g->offsets + g->offsets_count; o++) {
        if (!passes(t->topic, topic_name(o->topic)))
            continue;
        topics += o == g->offsets || o->topic != o[-1].topic;
        lag = add_known(lag, o->lag);
        lag_ms = o->lag_ms > lag_ms ? o->lag_ms : lag_ms;
    }
    struct cell row[] = {cell_slice(g->stats->name),
                         cell_slice(g->stats->state),
                         cell_slice(g->stats->protocol),
                         cell_number(g->stats->size),
                         cell_number(g->stats->partial ? UNKNOWN : topics),
                         cell_number(g->coordinator),
                         cell_number(lag),
                         cell_number(lag_ms)};
    if (topics > 0 || slice_is_null(t->topic))
        TABLE_ADD(t, lag_ms / 60000, row); // whole minutes, so that rows do not change places all the time
}

static void fill_groups(struct table *t)
{
    each_group(t, add_group);
}

const struct table_type table_groups = {
    fill_groups, {"group", "state", "protocol", "members", "topics", "coordinator", "lag", "lag_ms"}};

static void add_members(struct table *t, const struct group_lag *g)
{
    for (int32_t i = 0; i < g->stats->members_count; i++) {
        const struct kp_describe_broker_stats_response_member *m = &g->stats->members[i];
        struct cell row[] = {cell_slice(g->stats->name), cell_slice(m->client_id), cell_slice(m->client_host),
                             cell_slice(m->name)};
        TABLE_ADD(t, 0, row);
    }
}

static void fill_members(struct table *t)
{
    each_group(t, add_members);
}

const struct table_type table_members = {fill_members, {"group", "client_id", "host", "member_id"}};

static void add_offsets(struct table *t, const struct group_lag *g)
{
    for (const struct offset_lag *o = g->offsets; o < g->offsets + g->offsets_count; o++) {
        struct cell row[] = {cell_slice(g->stats->name), cell_slice(topic_name(o->topic)),
                             cell_number(o->index),      cell_number(o->committed),
                             cell_number(o->end),        cell_number(o->lag),
                             cell_number(o->lag_ms)};
        if (passes(t->topic, topic_name(o->topic)))
            TABLE_ADD(t, 0, row);
    }
}

static void fill_offsets(struct table *t)
{
    each_group(t, add_offsets);
}

const struct table_type table_offsets = {
    fill_offsets, {"group", "topic", "partition", "committed", "end_offset", "lag", "lag_ms"}};
