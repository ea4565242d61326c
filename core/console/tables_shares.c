// SPDX-License-Identifier: Apache-2.0
// The table of share partitions: their lag, the records in flight, and who holds the oldest.
#include "core/base/progress.h"
#include "core/console/table.h"
#include "core/protocol/gen/errors.h"

typedef struct kp_describe_broker_stats_response_member member_stats;

static const member_stats *holder_of(const group_stats *g, const share_window_stats *w)
{
    static const member_stats nobody;
    for (int32_t i = 0; g && w->oldest_member.len > 0 && i < g->members_count; i++)
        if (slice_equal(g->members[i].name, w->oldest_member))
            return &g->members[i];
    return &nobody;
}

// Nothing is in flight in a partition whose leader has no window for it.
static const share_window_stats *window_of(const struct share_lag *s)
{
    static const share_window_stats idle = {.oldest_offset = UNKNOWN};
    static const share_window_stats unknown = {.acquired = UNKNOWN,
                                               .redelivered = UNKNOWN,
                                               .dead_letters_pending = UNKNOWN,
                                               .oldest_offset = UNKNOWN};
    if (s->window)
        return s->window;
    return s->leader && s->leader->answered && !s->leader->stats.share_windows_partial ? &idle : &unknown;
}

static void add_share(struct table *t, const struct share_lag *s)
{
    const struct offset_lag *o = s->offset;
    const share_window_stats *w = window_of(s);
    const member_stats *m = holder_of(s->group, w);
    bool blocked = has_blocked_dead_letters(w);
    struct cell row[] = {cell_slice(s->state->group),
                         cell_slice(topic_name(o->topic)),
                         cell_number(o->index),
                         cell_number(o->committed),
                         cell_number(o->end),
                         cell_number(o->lag),
                         cell_number(o->lag_ms),
                         cell_number(w->acquired),
                         cell_number(w->redelivered),
                         cell_number(w->dead_letters_pending),
                         cell_text(blocked ? kafka_error_name(w->dead_letter_error_code) : NULL),
                         cell_number(w->oldest_offset),
                         cell_slice(m->client_id),
                         cell_slice(m->client_host),
                         cell_slice(w->oldest_member.len > 0 ? w->oldest_member : SLICE_NULL),
                         cell_fraction(progress_per_second(o->read_per_hour)),
                         cell_fraction(progress_per_second(o->written_per_hour))};
    TABLE_ADD(t, blocked, row);
}

static void fill_shares(struct table *t)
{
    const struct round *r = t->view->round;
    t->lacks_rows = !r->shares_complete;
    for (const struct share_lag *s = r->shares; s < r->shares + r->shares_count; s++)
        if ((slice_is_null(t->group) || slice_equal(t->group, s->state->group)) &&
            (slice_is_null(t->topic) || slice_equal(t->topic, topic_name(s->offset->topic))))
            add_share(t, s);
}

const struct table_type table_shares = {fill_shares,
                                        {"group", "topic", "partition", "start_offset", "end_offset", "lag",
                                         "lag_ms", "in_flight", "redelivered", "dead_letters_pending",
                                         "dead_letter_error", "oldest_offset", "client_id", "host",
                                         "member_id", "read_rate", "write_rate"},
                                        SOURCE_METADATA};
