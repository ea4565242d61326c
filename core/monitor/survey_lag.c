// SPDX-License-Identifier: Apache-2.0
// Lists the groups' committed offsets, and the leader that knows the end behind each, and sums them up.
#include "core/monitor/monitor_priv.h"

void report_add_offset(struct report *leader, struct offset_lag *o)
{
    o->next = leader->offsets;
    leader->offsets = o;
    leader->offsets_count++;
}

typedef struct kp_describe_broker_stats_response_position position_stats;

static void add_offset(struct round *r, struct group_lag *g, const struct image_topic *t,
                       const position_stats *at)
{
    const struct image_partition *p = topic_partition(t, at->partition_index);
    if (!p)
        return;
    struct offset_lag *o = &g->offsets[g->offsets_count++];
    struct report *leader = round_report(r, p->leader);
    *o = (struct offset_lag){.topic = t,
                             .index = at->partition_index,
                             .committed = at->offset,
                             .end = UNKNOWN,
                             .lag = UNKNOWN,
                             .lag_ms = UNKNOWN,
                             .waited_ms = UNKNOWN,
                             .read_per_hour = at->read_per_hour,
                             .written_per_hour = UNKNOWN,
                             .commit_age_ms = at->commit_age_ms,
                             .commit_interval_ms = at->commit_interval_ms,
                             .abandoned = at->abandoned};
    if (leader)
        report_add_offset(leader, o);
}

// A topic that a group has commits in or is assigned.
struct read_topic {
    const struct image_topic *topic;
    const position_stats *commits;
    int32_t commits_count;
};

static struct read_topic *note_topic(struct round *r, struct hmap *topics, struct uuid id)
{
    struct read_topic *read = hmap_get_uuid(topics, id);
    const struct image_topic *t = read ? NULL : image_topic(r->image, id);
    if (t) {
        read = arena_dup(&r->arena, &(struct read_topic){.topic = t}, sizeof *read);
        (void)hmap_put_uuid(topics, id, read);
    }
    return read;
}

static void find_topics(struct round *r, const group_stats *stats, struct hmap *topics)
{
    for (int32_t i = 0; i < stats->offsets_count; i++) { // those of a topic are adjacent
        struct read_topic *read = note_topic(r, topics, stats->offsets[i].topic_id);
        if (read && read->commits_count++ == 0)
            read->commits = &stats->offsets[i];
    }
    for (int32_t i = 0; !stats->partial && !is_share_group(stats) && i < stats->members_count; i++)
        for (int32_t k = 0; k < stats->members[i].assignment_count; k++)
            (void)note_topic(r, topics, stats->members[i].assignment[k].topic_id);
}

// Adds the commits, and if `whole` is set, the other partitions too.
static void add_topic(struct round *r, struct group_lag *g, const struct read_topic *read, bool whole)
{
    partition_id count = topic_partition_count(read->topic);
    bool *committed = whole ? arena_zalloc(&r->arena, (size_t)count + 1) : NULL;
    for (int32_t i = 0; i < read->commits_count; i++) {
        partition_id index = read->commits[i].partition_index;
        if (read->commits[i].offset < 0 || index < 0 || index >= count || (committed && committed[index]))
            continue;
        add_offset(r, g, read->topic, &read->commits[i]);
        if (committed)
            committed[index] = true;
    }
    position_stats none = {
        .offset = UNKNOWN, .read_per_hour = UNKNOWN, .abandoned = read->commits && read->commits->abandoned};
    for (; committed && none.partition_index < count; none.partition_index++)
        if (!committed[none.partition_index])
            add_offset(r, g, read->topic, &none);
}

// `spare` is how many more partitions without a commit the round may list.
static void add_group(struct round *r, const group_stats *stats, broker_id coordinator, int64_t *spare)
{
    struct hmap topics;
    hmap_init(&topics, HMAP_UUID);
    find_topics(r, stats, &topics);
    int64_t missing = 0;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&topics, &at));) {
        const struct read_topic *read = slot->value;
        int32_t count = topic_partition_count(read->topic);
        missing += count > read->commits_count ? count - read->commits_count : 0;
    }
    bool whole = missing <= *spare;
    missing = whole ? missing : 0;
    *spare -= missing;
    struct group_lag *g = &r->groups[r->groups_count++];
    *g = (struct group_lag){
        .stats = stats, .coordinator = coordinator, .partial = stats->partial, .has_gaps = !whole};
    g->offsets = arena_alloc(&r->arena, (size_t)(stats->offsets_count + missing) * sizeof *g->offsets);
    at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&topics, &at));)
        add_topic(r, g, slot->value, whole);
    hmap_fini(&topics);
}

void round_list_offsets(struct round *r)
{
    size_t count = 0;
    for (int32_t i = 0; i < r->reports_count; i++)
        count += (size_t)r->reports[i].stats.groups_count;
    r->groups = arena_alloc(&r->arena, count * sizeof *r->groups);
    for (const struct report *from = r->reports; from < r->reports + r->reports_count; from++) {
        int64_t spare = r->monitor->config->http.group_offsets_max;
        for (int32_t i = 0; i < from->stats.groups_count; i++)
            add_group(r, &from->stats.groups[i], from->broker->id, &spare);
    }
}

static enum lag_position position_of(const struct offset_lag *o)
{
    if (o->abandoned)
        return LAG_ABANDONED;
    if (o->committed < 0)
        return is_uncommitted(o) ? LAG_UNCOMMITTED : LAG_UNUSED;
    if (o->lag < 0)
        return LAG_UNANSWERED;
    return o->lag > 0 && o->no_records ? LAG_AT_MARKERS : LAG_MEASURED;
}

struct partition_lag offset_lag_facts(const struct offset_lag *o)
{
    return (struct partition_lag){.topic = topic_name(o->topic),
                                  .position = position_of(o),
                                  .lag = o->lag,
                                  .lag_ms = o->lag_ms,
                                  .waited_ms = o->waited_ms,
                                  .read_per_hour = o->read_per_hour,
                                  .written_per_hour = o->written_per_hour,
                                  .commit_age_ms = o->commit_age_ms,
                                  .commit_interval_ms = o->commit_interval_ms};
}

struct group_lag group_lag_next_topic(const struct group_lag *g, int32_t *next)
{
    struct group_lag part = *g;
    part.offsets = *next < g->offsets_count ? &g->offsets[*next] : NULL;
    part.offsets_count = 0;
    for (; part.offsets && *next < g->offsets_count && g->offsets[*next].topic == part.offsets->topic;
         ++*next)
        part.offsets_count++;
    return part;
}

struct lag_sum group_lag_sum(const struct group_lag *g)
{
    struct lag_sum sum = {0};
    for (int32_t i = 0; i < g->offsets_count; i++) {
        struct partition_lag facts = offset_lag_facts(&g->offsets[i]);
        consumer_lag_add(&sum, &facts);
    }
    return sum;
}

struct consumer_lag group_lag_judge(const struct group_lag *g)
{
    const struct lag_sum sum = group_lag_sum(g);
    struct consumer_lag lag = consumer_lag_judge(&sum);
    lag.partial |= g->has_gaps;
    return lag;
}
