// SPDX-License-Identifier: Apache-2.0
// Tells what a list of groups holds, and walks the two responses that have positions.
#include "core/protocol/group_positions.h"

#include "core/protocol/kraft_tags.h"

// ListGroups has the type only from version 5 on.
bool listed_group_is_share(const struct kp_list_groups_response_listed_group *g)
{
    return slice_equal_str(g->group_type.len > 0 ? g->group_type : g->protocol_type, "share");
}

void group_coverage_add(struct group_coverage *c, const struct kp_list_groups_response *list,
                        broker_id lister, struct broker_list leaders, struct arena *arena)
{
    struct slice told = kp_tag_get(&list->unknown_tags, KP_TAG_LISTED_PARTITIONS);
    int32_t count = (size_t)leaders.count > told.len ? leaders.count : (int32_t)told.len;
    if (count > c->count) {
        bool *is_listed = arena_zalloc(arena, (size_t)count * sizeof *is_listed);
        for (int32_t i = 0; i < c->count; i++)
            is_listed[i] = c->is_listed[i];
        c->is_listed = is_listed;
        c->count = count;
    }
    for (size_t i = 0; i < told.len; i++)
        c->is_listed[i] |= told.data[i] == 1;
    for (int32_t i = 0; slice_is_null(told) && i < leaders.count; i++)
        c->is_listed[i] |= leaders.ids[i] == lister;
    c->is_unknown |= slice_is_null(told) && leaders.count == 0;
}

partition_id group_coverage_first_gap(const struct group_coverage *c)
{
    for (partition_id i = 0; !c->is_unknown && i < c->count; i++)
        if (!c->is_listed[i])
            return i;
    return -1;
}

struct position_walk position_walk_of_commits(const group_commits *g)
{
    return (struct position_walk){.group = g->group_id, .error = g->error_code, .commits = g};
}

struct position_walk position_walk_of_starts(const group_starts *g)
{
    return (struct position_walk){.group = g->group_id, .error = g->error_code, .starts = g};
}

static struct group_position commit_at(const struct position_walk *w)
{
    const struct kp_offset_fetch_response_offset_fetch_response_partitions *p =
        &w->commits->topics[w->topic].partitions[w->partition];
    return (struct group_position){.topic = w->commits->topics[w->topic].name,
                                   .partition = p->partition_index,
                                   .error = p->error_code,
                                   .offset = p->committed_offset,
                                   .epoch = p->committed_leader_epoch,
                                   .metadata = p->metadata,
                                   .tags = &p->unknown_tags};
}

static struct group_position start_at(const struct position_walk *w)
{
    const struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_partition *p =
        &w->starts->topics[w->topic].partitions[w->partition];
    return (struct group_position){.topic = w->starts->topics[w->topic].topic_name,
                                   .partition = p->partition_index,
                                   .error = p->error_code,
                                   .offset = p->start_offset,
                                   .epoch = p->leader_epoch,
                                   .metadata = SLICE_NULL,
                                   .tags = &p->unknown_tags};
}

bool position_walk_next(struct position_walk *w)
{
    int32_t topics = w->starts ? w->starts->topics_count : w->commits->topics_count;
    for (; w->topic < topics; w->topic++, w->partition = 0) {
        int32_t partitions = w->starts ? w->starts->topics[w->topic].partitions_count
                                       : w->commits->topics[w->topic].partitions_count;
        if (w->partition < partitions) {
            w->at = w->starts ? start_at(w) : commit_at(w);
            w->partition++;
            return true;
        }
    }
    return false;
}
