// SPDX-License-Identifier: Apache-2.0
// Matches committed offsets with the ends of their partitions. The ends are read second, so lag is not
// understated.
#include "core/monitor/survey.h"

void report_add_offset(struct report *leader, struct offset_lag *o)
{
    o->next = leader->offsets;
    leader->offsets = o;
    leader->offsets_count++;
}

static void add_group(struct round *r, const group_stats *stats, broker_id coordinator)
{
    struct group_lag *g = &r->groups[r->groups_count++];
    *g = (struct group_lag){stats, coordinator,
                            arena_alloc(&r->arena, (size_t)stats->offsets_count * sizeof *g->offsets), 0,
                            stats->partial};
    for (int32_t i = 0; i < stats->offsets_count; i++) {
        const struct kp_describe_broker_stats_response_position *at = &stats->offsets[i];
        const struct image_topic *t = image_topic(r->image, at->topic_id);
        const struct image_partition *p =
            t && at->partition_index >= 0 ? topic_partition(t, at->partition_index) : NULL;
        if (!p || at->offset < 0)
            continue;
        struct offset_lag *o = &g->offsets[g->offsets_count++];
        struct report *leader = round_report(r, p->leader);
        *o = (struct offset_lag){t, at->partition_index, at->offset, UNKNOWN, UNKNOWN, UNKNOWN, NULL, 0};
        if (leader)
            report_add_offset(leader, o);
    }
}

void round_list_offsets(struct round *r)
{
    size_t count = 0;
    for (int32_t i = 0; i < r->reports_count; i++)
        count += (size_t)r->reports[i].stats.groups_count;
    r->groups = arena_alloc(&r->arena, count * sizeof *r->groups);
    for (const struct report *from = r->reports; from < r->reports + r->reports_count; from++)
        for (int32_t i = 0; i < from->stats.groups_count; i++)
            add_group(r, &from->stats.groups[i], from->broker->id);
}

stats_request round_backlog_request(struct round *r, const struct report *leader)
{
    stats_request request = {
        .positions = arena_alloc(&r->arena, (size_t)leader->offsets_count * sizeof *request.positions)};
    for (const struct offset_lag *o = leader->offsets; o; o = o->next)
        request.positions[request.positions_count++] = (struct kp_describe_broker_stats_request_position){
            .topic_id = topic_id(o->topic), .partition_index = o->index, .offset = o->committed};
    return request;
}

void round_take_backlogs(const struct report *leader, const stats_response *response)
{
    struct offset_lag *o = leader->offsets;
    for (int32_t i = 0; o && i < response->backlogs_count; i++, o = o->next) {
        if (response->backlogs[i].end_offset < 0)
            continue;
        o->end = response->backlogs[i].end_offset;
        o->lag = o->end - o->committed > o->finished ? o->end - o->committed - o->finished : 0;
        o->lag_ms = o->lag == 0 && o->finished > 0 ? 0 : response->backlogs[i].age_ms;
    }
}
