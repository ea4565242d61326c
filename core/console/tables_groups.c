// SPDX-License-Identifier: Apache-2.0
// The tables of groups, their topics, their members, their offsets and their rebalances.
#include "core/base/hash.h"
#include "core/base/progress.h"
#include "core/console/table.h"

#define ASSIGNMENT_TEXT_BYTES 300 // a longer list ends in dots

typedef struct kp_describe_broker_stats_response_member member_stats;
typedef struct kp_describe_broker_stats_response_assigned assigned_topic;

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

static int64_t age_of(const struct table *t, time_ms time)
{
    if (time <= 0)
        return UNKNOWN;
    return t->view->round->time > time ? t->view->round->time - time : 0;
}

// The offsets that were deleted before the group had read them.
static int64_t count_expired(const struct table *t, const struct offset_lag *o)
{
    const replica_stats *r = view_partition(t->view, o->topic, o->index);
    if (!r || o->committed < 0)
        return UNKNOWN;
    return r->log_start > o->committed ? r->log_start - o->committed : 0;
}

// The offsets that pass the table's filter, and the number of their topics.
static struct group_lag filter_offsets(const struct table *t, const struct group_lag *g, int64_t *topics)
{
    struct group_lag passed = *g;
    passed.offsets_count = slice_is_null(t->topic) ? g->offsets_count : 0;
    for (int32_t next = 0; next < g->offsets_count;) {
        const struct group_lag part = group_lag_next_topic(g, &next);
        *topics += passes(t->topic, topic_name(part.offsets->topic));
        if (slice_equal(t->topic, topic_name(part.offsets->topic)))
            passed = part;
    }
    return passed;
}

static struct cell cell_whole(const struct consumer_lag *lag, int64_t figure)
{
    return cell_number(lag->partial ? UNKNOWN : figure);
}

// In whole minutes, so that rows do not change places all the time.
static int64_t urgency_of(const struct consumer_lag *lag)
{
    return lag->lag_ms / 60000;
}

static void add_group(struct table *t, const struct group_lag *g)
{
    int64_t topics = 0;
    const struct group_lag passed = filter_offsets(t, g, &topics);
    const struct consumer_lag lag = group_lag_judge(&passed);
    size_t points = 0;
    const struct image_topic *only =
        slice_is_null(t->topic) ? NULL : image_topic_named(t->view->image, t->topic);
    const int64_t *trend =
        history_trend(&t->view->monitor->survey.series, g->stats->name, only, t->arena, &points);
    struct cell row[] = {cell_slice(g->stats->name),
                         cell_slice(g->stats->state),
                         cell_slice(g->stats->protocol),
                         cell_number(g->stats->size),
                         cell_number(g->partial ? UNKNOWN : topics),
                         cell_number(g->coordinator),
                         cell_whole(&lag, lag.lag),
                         cell_whole(&lag, lag.lag_ms),
                         cell_number(lag.lag),
                         cell_number(lag.lag_ms),
                         cell_number(g->partial || g->has_gaps ? UNKNOWN : lag.uncommitted),
                         cell_numbers(trend, topics > 0 ? points : 0),
                         cell_number(age_of(t, g->stats->commit_time_ms)),
                         cell_number(age_of(t, g->stats->outside_commit_time_ms)),
                         cell_fraction(progress_per_second(lag.read_per_hour)),
                         cell_fraction(progress_per_second(lag.written_per_hour)),
                         cell_text(outlook_name(lag.outlook)),
                         cell_number(lag.catch_up_ms),
                         cell_number(g->stats->rebalances_last_hour)};
    t->lacks_rows |= g->partial && !slice_is_null(t->topic); // it may have offsets in the topic
    if (topics > 0 || slice_is_null(t->topic))
        TABLE_ADD(t, urgency_of(&lag), row);
}

static void fill_groups(struct table *t)
{
    each_group(t, add_group);
}

const struct table_type table_groups = {
    fill_groups,
    {"group", "state", "protocol", "members", "topics", "coordinator", "lag", "lag_ms", "lag_reported",
     "lag_ms_reported", "uncommitted_partitions", "lag_trend", "commit_age_ms", "outside_commit_age_ms",
     "read_rate", "write_rate", "outlook", "catch_up_ms", "rebalances_last_hour"},
    SOURCE_GROUPS};

static void add_topics(struct table *t, const struct group_lag *g)
{
    t->lacks_rows |= g->partial;
    for (int32_t next = 0; next < g->offsets_count;) {
        const struct group_lag part = group_lag_next_topic(g, &next);
        const struct image_topic *topic = part.offsets->topic;
        const struct consumer_lag lag = group_lag_judge(&part);
        struct cell row[] = {cell_slice(g->stats->name),
                             cell_slice(topic_name(topic)),
                             cell_number(topic_partition_count(topic)),
                             cell_whole(&lag, lag.lag),
                             cell_whole(&lag, lag.lag_ms),
                             cell_number(lag.lag),
                             cell_number(lag.lag_ms),
                             cell_number(g->has_gaps ? UNKNOWN : lag.uncommitted),
                             cell_fraction(progress_per_second(lag.read_per_hour)),
                             cell_fraction(progress_per_second(lag.written_per_hour)),
                             cell_text(outlook_name(lag.outlook)),
                             cell_number(lag.catch_up_ms),
                             cell_bool(lag.abandoned > 0)};
        if (passes(t->topic, topic_name(topic)))
            TABLE_ADD(t, lag.lag < 0 ? -1 : urgency_of(&lag), row);
    }
}

static void fill_group_topics(struct table *t)
{
    each_group(t, add_topics);
}

const struct table_type table_group_topics = {
    fill_group_topics,
    {"group", "topic", "partitions", "lag", "lag_ms", "lag_reported", "lag_ms_reported",
     "uncommitted_partitions", "read_rate", "write_rate", "outlook", "catch_up_ms", "abandoned"},
    SOURCE_GROUPS};

// Such as "orders 0, 1; payments 3".
static struct slice assignment_text(struct table *t, const member_stats *m, int64_t *partitions)
{
    struct strbuf text = {0};
    for (const assigned_topic *a = m->assignment; a < m->assignment + m->assignment_count; a++) {
        const struct image_topic *topic = image_topic(t->view->image, a->topic_id);
        for (int32_t i = 0; topic && i < a->partitions_count; i++, ++*partitions) {
            if (text.len >= ASSIGNMENT_TEXT_BYTES)
                continue;
            if (i == 0)
                strbuf_printf(&text, "%s" SLICE_FMT, text.len ? "; " : "", SLICE_ARG(topic_name(topic)));
            strbuf_printf(&text, "%s%d", i ? ", " : " ", a->partitions[i]);
            if (text.len >= ASSIGNMENT_TEXT_BYTES)
                strbuf_add_str(&text, " ...");
        }
    }
    struct slice kept = text.len ? arena_dup_slice(t->arena, strbuf_slice(&text)) : SLICE_NULL;
    strbuf_fini(&text);
    return kept;
}

static void add_members(struct table *t, const struct group_lag *g)
{
    t->lacks_rows |= g->stats->members_count < g->stats->size;
    for (int32_t i = 0; i < g->stats->members_count; i++) {
        const member_stats *m = &g->stats->members[i];
        int64_t partitions = 0;
        struct slice assignment = assignment_text(t, m, &partitions);
        struct cell row[] = {cell_slice(g->stats->name),
                             cell_slice(m->client_id),
                             cell_slice(m->client_host),
                             cell_slice(m->name),
                             cell_number(partitions > 0 ? partitions : UNKNOWN),
                             cell_slice(assignment)};
        TABLE_ADD(t, 0, row);
    }
}

static void fill_members(struct table *t)
{
    each_group(t, add_members);
}

const struct table_type table_members = {
    fill_members, {"group", "client_id", "host", "member_id", "partitions", "assignment"}, SOURCE_GROUPS};

static uint64_t partition_key(struct uuid topic, partition_id index)
{
    return hash_pair(&topic, sizeof topic, (uint64_t)index);
}

static void map_owners(const group_stats *g, struct hmap *owners)
{
    hmap_init_for_peers(owners, HMAP_U64);
    for (member_stats *m = g->members; m < g->members + g->members_count; m++)
        for (const assigned_topic *a = m->assignment; a < m->assignment + m->assignment_count; a++)
            for (int32_t i = 0; i < a->partitions_count; i++)
                (void)hmap_put_u64(owners, partition_key(a->topic_id, a->partitions[i]), m);
}

static void add_offsets(struct table *t, const struct group_lag *g)
{
    static const member_stats nobody;
    struct hmap owners;
    if (is_share_group(g->stats))
        return;
    map_owners(g->stats, &owners);
    t->lacks_rows |= g->partial || g->has_gaps;
    const struct lag_sum sum = group_lag_sum(g);
    for (const struct offset_lag *o = g->offsets; o < g->offsets + g->offsets_count; o++) {
        const member_stats *m = hmap_get_u64(&owners, partition_key(topic_id(o->topic), o->index));
        const struct partition_lag facts = offset_lag_facts(o);
        bool stuck = (m || g->stats->size == 0) && consumer_lag_is_stuck(&sum, &facts, count_expired(t, o));
        m = m ? m : &nobody;
        struct cell row[] = {cell_slice(g->stats->name),
                             cell_slice(topic_name(o->topic)),
                             cell_number(o->index),
                             cell_number(o->committed),
                             cell_number(o->end),
                             cell_number(o->lag),
                             cell_number(o->lag_ms),
                             cell_slice(m->client_id),
                             cell_slice(m->client_host),
                             cell_slice(m->name),
                             cell_number(count_expired(t, o)),
                             cell_fraction(progress_per_second(o->read_per_hour)),
                             cell_fraction(progress_per_second(o->written_per_hour)),
                             cell_bool(stuck),
                             cell_bool(o->abandoned)};
        if (passes(t->topic, topic_name(o->topic)) &&
            (o->committed >= 0 || facts.position == LAG_UNCOMMITTED || m != &nobody))
            TABLE_ADD(t, stuck - o->abandoned, row);
    }
    hmap_fini(&owners);
}

static void fill_offsets(struct table *t)
{
    each_group(t, add_offsets);
}

const struct table_type table_offsets = {fill_offsets,
                                         {"group", "topic", "partition", "committed", "end_offset", "lag",
                                          "lag_ms", "client_id", "host", "member_id", "expired", "read_rate",
                                          "write_rate", "stuck", "abandoned"},
                                         SOURCE_GROUPS};

static void add_rebalances(struct table *t, const struct group_lag *g)
{
    for (int32_t i = 0; i < g->stats->rebalances_count; i++) {
        const struct kp_describe_broker_stats_response_rebalance *r = &g->stats->rebalances[i];
        struct cell row[] = {cell_slice(g->stats->name), cell_number(r->time_ms),
                             cell_number(r->generation), cell_slice(r->client_id),
                             cell_slice(r->client_host), cell_slice(r->reason)};
        TABLE_ADD(t, slice_is_null(t->group) ? r->time_ms : -i, row);
    }
}

static void fill_rebalances(struct table *t)
{
    each_group(t, add_rebalances);
}

const struct table_type table_rebalances = {
    fill_rebalances, {"group", "time_ms", "generation", "client_id", "host", "reason"}, SOURCE_GROUPS};
