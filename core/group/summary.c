// SPDX-License-Identifier: Apache-2.0
// Copies groups into a DescribeBrokerStats response.
#include "core/group/summary.h"

#include "core/base/assert.h"
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/consumption.h"
#include "core/group/embedded.h"
#include "core/group/share/share_group.h"
#include "core/group/streams/streams.h"
#include "core/shard/printable.h"

#define KINDS_MAX 24 // pairs of a state and a protocol

typedef struct kp_describe_broker_stats_response_group group_row;
typedef struct kp_describe_broker_stats_response_member member_row;

static void add_assigned(struct group_summary *s, member_row *row, struct uuid topic, const int32_t *indexes,
                         int32_t count)
{
    if (count > 0)
        row->assignment[row->assignment_count++] = (struct kp_describe_broker_stats_response_assigned){
            .topic_id = topic,
            .partitions = arena_dup(s->arena, indexes, (size_t)count * sizeof *indexes),
            .partitions_count = count};
}

static bool take_assignment_bytes(struct group_summary *s, size_t bytes)
{
    if (bytes == 0 || bytes > GROUP_SUMMARY_ASSIGNMENT_BYTES - s->assignment_bytes)
        return false;
    s->assignment_bytes += bytes;
    return true;
}

static void list_assignment(const struct partition_set *assigned, struct group_summary *s, member_row *row)
{
    int32_t count = 0;
    if (!take_assignment_bytes(s, (size_t)assigned->count * sizeof(partition_id)))
        return;
    const struct topic_run *runs = partition_set_runs(assigned, s->arena, &count);
    row->assignment = ARENA_ARRAY(s->arena, row->assignment, count);
    for (int32_t i = 0; i < count; i++)
        add_assigned(s, row, runs[i].topic, runs[i].indexes, runs[i].count);
}

static void list_active_tasks(const struct streams_member *m, struct group_summary *s, member_row *row)
{
    if (s->assignment_bytes + sizeof(partition_id) > GROUP_SUMMARY_ASSIGNMENT_BYTES)
        return;
    struct partition_set partitions = streams_partitions(m, TASK_ACTIVE);
    list_assignment(&partitions, s, row);
    partition_set_free(&partitions);
}

// During a rebalance, the stored assignment is that of the previous generation.
static void list_classic_assignment(const struct classic_member *m, struct group_summary *s, member_row *row)
{
    struct shard *shard = m->group->group->shard;
    struct kp_consumer_protocol_assignment a;
    if (m->group->state != CLASSIC_STABLE || !slice_equal(m->group->protocol_type, CONSUMER_PROTOCOL_TYPE) ||
        !take_assignment_bytes(s, m->assignment.len))
        return;
    int32_t count = embedded_read_assignment(shard, m->assignment, &a) ? a.assigned_partitions_count : 0;
    row->assignment = ARENA_ARRAY(s->arena, row->assignment, count);
    for (int32_t i = 0; i < count; i++) {
        const struct image_topic *t = image_topic_named(shard->image, a.assigned_partitions[i].topic);
        if (t)
            add_assigned(s, row, topic_id(t), a.assigned_partitions[i].partitions,
                         a.assigned_partitions[i].partitions_count);
    }
    arena_reset(&shard->scratch); // no step is running
}

static void list_members(struct group *g, struct group_summary *s, group_row *row)
{
    struct roster *roster = g->share              ? &g->share->roster
                            : group_reconciled(g) ? &group_reconciled(g)->roster
                                                  : &g->classic->roster;
    row->size = roster_count(roster);
    if (row->size > s->members_left)
        return;
    s->members_left -= row->size;
    row->members = ARENA_ARRAY(s->arena, row->members, row->size);
    LIST_FOR_EACH(it, &roster->members)
    {
        struct member *m = LIST_ENTRY(it, struct member, link);
        member_row *to = &row->members[row->members_count++];
        *to = (member_row){.name = printable(s->arena, m->id),
                           .client_id = printable(s->arena, m->client_id),
                           .client_host = printable(s->arena, m->client_host)};
        if (g->share)
            list_assignment(&share_group_member_at(it)->assigned, s, to);
        else if (g->streams)
            list_active_tasks(streams_member_at(it), s, to);
        else if (g->consumer)
            list_assignment(&consumer_member_of(m)->current.assigned, s, to);
        else
            list_classic_assignment(classic_member_of(m), s, to);
    }
}

static int32_t count_offsets(const struct group *g)
{
    int32_t count = 0;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));)
        count += ((const struct topic_offsets *)slot->value)->count;
    return count;
}

static void list_topic(const struct consumption *c, const struct topic_offsets *t, struct uuid id,
                       group_row *row)
{
    struct topic_consumption topic = consumption_of_topic(c, t);
    for (const struct committed_offset *o = t->items; o < t->items + t->count; o++) {
        int64_t age_ms = o->committed_at > 0 && o->committed_at < c->now ? c->now - o->committed_at : 0;
        if (o->committed_at > row->commit_time_ms)
            row->commit_time_ms = o->committed_at;
        row->offsets[row->offsets_count++] = (struct kp_describe_broker_stats_response_position){
            .topic_id = id,
            .partition_index = o->partition,
            .offset = o->offset,
            .read_per_hour = offsets_read_per_hour(o, c->now),
            .commit_age_ms = o->committed_at > 0 ? age_ms : -1,
            .commit_interval_ms = (int32_t)consumption_interval_ms(topic, o),
            .abandoned = topic.abandoned};
    }
}

// Lists all offsets of the group or none, so that sums over them are right.
static void list_offsets(struct group *g, struct group_summary *s, group_row *row)
{
    int32_t count = count_offsets(g);
    row->outside_commit_time_ms = offsets_outside_commit_time(g);
    row->partial = count > s->offsets_left;
    if (row->partial) {
        s->out->offsets_left_out += count;
        return;
    }
    s->offsets_left -= count;
    row->offsets = ARENA_ARRAY(s->arena, row->offsets, count);
    struct consumption consumption;
    consumption_open(&consumption, g, s->now);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        const struct topic_offsets *t = slot->value;
        const struct image_topic *topic = image_topic_named(g->shard->image, t->name);
        if (topic && offsets_of(g, t->name))
            list_topic(&consumption, t, topic_id(topic), row);
    }
    consumption_close(&consumption);
    arena_reset(&g->shard->scratch); // no step is running
}

static void reserve(struct group_summary *s, size_t more)
{
    size_t used = (size_t)s->out->groups_count;
    if (used + more <= s->capacity)
        return;
    s->capacity = 2 * (used + more);
    group_row *rows = arena_alloc(s->arena, s->capacity * sizeof *rows);
    if (used > 0)
        memcpy(rows, s->out->groups, used * sizeof *rows);
    s->out->groups = rows;
}

static void leave_out(const struct group *g, struct group_summary *s, struct slice state,
                      struct slice protocol)
{
    struct kp_describe_broker_stats_response *out = s->out;
    if (out->groups_left_out_count == 0)
        out->groups_left_out = ARENA_ARRAY(s->arena, out->groups_left_out, KINDS_MAX);
    struct kp_describe_broker_stats_response_group_count *kind = out->groups_left_out;
    const void *end = kind + out->groups_left_out_count;
    while (kind != end && !(slice_equal(kind->state, state) && slice_equal(kind->protocol, protocol)))
        kind++;
    if (kind == end) {
        MUST(out->groups_left_out_count < KINDS_MAX);
        out->groups_left_out_count++;
        *kind = (struct kp_describe_broker_stats_response_group_count){.state = state, .protocol = protocol};
    }
    kind->count++;
    out->offsets_left_out += count_offsets(g);
}

// Groups with members have a limit of their own, so that abandoned ones cannot crowd them out.
void group_summarize(struct shard *s, struct group_summary *summary)
{
    const struct hmap *groups = &group_shard_of(s)->groups;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(groups, &at));) {
        struct group *g = slot->value;
        struct slice state = slice_str(group_state_name(g));
        struct slice protocol = slice_str(group_type_name(g));
        int32_t *listed = &summary->groups_listed[!group_is_empty(g)];
        if (*listed >= summary->groups_max) {
            leave_out(g, summary, state, protocol);
            continue;
        }
        ++*listed;
        reserve(summary, 1);
        group_row *row = &summary->out->groups[summary->out->groups_count++];
        *row = (group_row){.name = printable(summary->arena, g->id), .state = state, .protocol = protocol};
        if (group_reconciled(g) || g->classic || g->share)
            list_members(g, summary, row);
        list_offsets(g, summary, row);
        row->rebalances_last_hour = rebalances_last_hour(g, summary->now);
        if (summary->detailed)
            rebalances_list(g, summary->arena, row);
    }
}
