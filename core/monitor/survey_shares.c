// SPDX-License-Identifier: Apache-2.0
// Joins three sources about share groups: the groups of the group coordinators, the stored positions of the
// share coordinators, and the windows of the partitions' leaders.
#include <stdlib.h>

#include "core/metadata/topic_name.h"
#include "core/monitor/survey.h"

static int compare_states(const share_state_stats *a, const share_state_stats *b)
{
    int order = slice_compare(a->group, b->group);
    order = order ? order : memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
    return order ? order
                 : (a->partition_index > b->partition_index) - (a->partition_index < b->partition_index);
}

static int compare_shares(const void *a, const void *b)
{
    return compare_states(((const struct share_lag *)a)->state, ((const struct share_lag *)b)->state);
}

// The index of the first share partition that does not sort before `key`.
static int32_t lower_bound(const struct round *r, const share_state_stats *key)
{
    int32_t low = 0;
    for (int32_t high = r->shares_count; low < high;) {
        int32_t middle = low + (high - low) / 2;
        if (compare_states(r->shares[middle].state, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void collect_states(struct round *r)
{
    size_t count = 0;
    for (int32_t i = 0; i < r->reports_count; i++)
        count += (size_t)r->reports[i].stats.share_states_count;
    r->shares = arena_alloc(&r->arena, count * sizeof *r->shares);
    for (const struct report *from = r->reports; from < r->reports + r->reports_count; from++)
        for (int32_t i = 0; i < from->stats.share_states_count; i++) {
            const share_state_stats *state = &from->stats.share_states[i];
            if (state->partition_index >= 0 &&
                image_partition(r->image, state->topic_id, state->partition_index))
                r->shares[r->shares_count++] =
                    (struct share_lag){.state = state, .coordinator = from->broker->id};
        }
    if (r->shares_count > 1)
        qsort(r->shares, (size_t)r->shares_count, sizeof *r->shares, compare_shares);
}

static void add_offsets(struct round *r)
{
    struct offset_lag *o = arena_alloc(&r->arena, (size_t)r->shares_count * sizeof *o);
    for (struct share_lag *s = r->shares; s < r->shares + r->shares_count; s++, o++) {
        const struct image_topic *t = image_topic(r->image, s->state->topic_id);
        struct report *leader = round_report(r, topic_partition(t, s->state->partition_index)->leader);
        *o = (struct offset_lag){.topic = t,
                                 .index = s->state->partition_index,
                                 .committed = s->state->start_offset,
                                 .finished = s->state->finished,
                                 .end = UNKNOWN,
                                 .lag = UNKNOWN,
                                 .lag_ms = UNKNOWN,
                                 .read_per_hour = UNKNOWN,
                                 .written_per_hour = UNKNOWN};
        if (leader && leader->answered && !leader->stats.share_windows_partial)
            o->read_per_hour = 0; // unless it has a window
        s->offset = o;
        s->leader = leader;
        if (leader && o->committed >= 0)
            report_add_offset(leader, o);
    }
}

static void add_windows(struct round *r, const struct report *leader)
{
    for (int32_t i = 0; i < leader->stats.share_windows_count; i++) {
        const share_window_stats *w = &leader->stats.share_windows[i];
        share_state_stats key = {
            .group = w->group, .topic_id = w->topic_id, .partition_index = w->partition_index};
        int32_t at = lower_bound(r, &key);
        if (at < r->shares_count && compare_states(r->shares[at].state, &key) == 0 &&
            r->shares[at].leader == leader) {
            r->shares[at].window = w;
            r->shares[at].offset->read_per_hour = w->read_per_hour;
        }
    }
}

static bool coordinators_have_reported(const struct round *r)
{
    const struct image_topic *t = image_topic_named(r->image, SLICE_LIT(TOPIC_SHARE_GROUP_STATE));
    for (partition_id i = 0; t && i < topic_partition_count(t); i++) {
        const struct report *from =
            topic_partition(t, i) ? round_report(r, topic_partition(t, i)->leader) : NULL;
        if (!from || !from->answered || from->stats.share_states_loading ||
            from->stats.share_states_left_out > 0)
            return false;
    }
    return true;
}

// A group gets its offsets only if none can be missing, so that sums over them are right.
static void link_group(struct round *r, struct group_lag *g)
{
    int32_t first = lower_bound(r, &(share_state_stats){.group = g->stats->name}), end = first;
    while (end < r->shares_count && slice_equal(r->shares[end].state->group, g->stats->name))
        r->shares[end++].group = g->stats;
    g->partial = !r->shares_complete;
    if (first < end && !g->partial) {
        g->offsets = r->shares[first].offset;
        g->offsets_count = end - first;
    }
}

void round_list_shares(struct round *r)
{
    collect_states(r);
    add_offsets(r);
    for (int32_t i = 0; i < r->reports_count; i++)
        add_windows(r, &r->reports[i]);
    r->shares_complete = r->detailed && coordinators_have_reported(r);
    for (int32_t i = 0; i < r->groups_count; i++)
        if (is_share_group(r->groups[i].stats))
            link_group(r, &r->groups[i]);
}
