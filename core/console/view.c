// SPDX-License-Identifier: Apache-2.0
// Builds the view's figures per topic.
#include "core/console/view.h"

#include <stdlib.h>

#include "core/base/mem.h"
#include "core/group/group.h"
#include "core/metadata/min_isr.h"
#include "core/console/view_tier.h"
#include "core/txn/txn.h"

#define FRESH_US (SECOND_US / 2) // a view is used this long after the image has changed

static int compare_index(const void *index, const void *replica)
{
    partition_id a = *(const partition_id *)index, b = ((const replica_stats *)replica)->partition_index;
    return (a > b) - (a < b);
}

const replica_stats *view_replica(const struct view *v, broker_id broker, const struct image_topic *t,
                                  partition_id index)
{
    const struct report *report = round_report(v->round, broker);
    const topic_stats *stats = report ? hmap_get_uuid(&report->topics, topic_id(t)) : NULL;
    if (!stats || stats->replicas_count <= 0)
        return NULL;
    return bsearch(&index, stats->replicas, (size_t)stats->replicas_count, sizeof *stats->replicas,
                   compare_index);
}

const replica_stats *view_partition(const struct view *v, const struct image_topic *t, partition_id index)
{
    const struct image_partition *p = topic_partition(t, index);
    const replica_stats *r = view_replica(v, p->leader, t, index);
    for (int32_t i = 0; !r && p->leader != LEADER_NONE && i < p->isr_count; i++)
        r = view_replica(v, partition_isr(p)[i], t, index);
    return r;
}

// A controller may have no way to log in to brokers, so it draws no conclusion.
bool view_is_unreachable(const struct view *v, const struct image_broker *b)
{
    const struct report *r = round_report(v->round, b->id);
    return v->monitor->broker && !b->fenced && r && r->broker->epoch == b->epoch && r->asked && !r->answered;
}

enum partition_health view_partition_health(const struct topic_view *t, const struct image_partition *p)
{
    if (p->leader == LEADER_NONE)
        return OFFLINE;
    if (p->isr_count < min_isr_effective_of(t->image, p, t->min_isr))
        return UNDER_MIN_ISR;
    return is_under_replicated(p) ? UNDER_REPLICATED : HEALTHY;
}

static bool has_rates(const struct view *v, broker_id broker, const struct image_topic *t)
{
    const struct report *now = round_report(v->round, broker);
    const struct report *before = now ? round_baseline(v->monitor->survey.previous, now) : NULL;
    return before && (before->stats.topics_listed || hmap_get_uuid(&before->topics, topic_id(t))) &&
           hmap_get_uuid(&now->topics, topic_id(t));
}

static void add_topic(struct view *v, const struct image_topic *topic)
{
    struct topic_view *t = arena_alloc(&v->arena, sizeof *t);
    *t =
        (struct topic_view){.image = v->image, .topic = topic, .min_isr = monitor_min_isr(v->monitor, topic)};
    t->lag = t->lag_reported = UNKNOWN;
    t->groups = v->complete[SOURCE_GROUPS] ? 0 : UNKNOWN;
    (void)hmap_put_uuid(&v->topics, topic_id(topic), t);
    for (partition_id i = 0; i < topic_partition_count(topic); i++) {
        const struct image_partition *p = topic_partition(topic, i);
        if (!p)
            continue;
        enum partition_health health = view_partition_health(t, p);
        const replica_stats *r = view_partition(v, topic, i);
        v->partitions[health]++;
        t->unhealthy += health != HEALTHY;
        t->health = health > t->health ? health : t->health;
        t->records = add_whole(t->records, r ? r->high_watermark - r->log_start : UNKNOWN);
        t->size = add_whole(t->size, r ? r->size : UNKNOWN);
        t->flow = flow_sum(t->flow, activity_of_partition(&v->activity, topic_id(topic), i, p->leader));
        if (p->leader != LEADER_NONE && !has_rates(v, p->leader, topic))
            t->sampled = FLOW_UNKNOWN;
    }
}

static void add_traffic(struct view *v, const struct report *now)
{
    static const topic_stats unused;
    const struct report *before = round_baseline(v->monitor->survey.previous, now);
    for (int32_t i = 0; before && i < now->stats.topics_count; i++) {
        const topic_stats *to = &now->stats.topics[i], *from = hmap_get_uuid(&before->topics, to->topic_id);
        struct topic_view *t = hmap_get_uuid(&v->topics, to->topic_id);
        if (!from && before->stats.topics_listed)
            from = &unused;
        if (!from || !t)
            continue;
        bool has_records = from->records_in >= 0 && t->sampled.records_in >= 0;
        t->sampled = flow_sum(
            t->sampled, (struct flow){report_rate(before, now, to->bytes_in - from->bytes_in),
                                      report_rate(before, now, to->bytes_out - from->bytes_out),
                                      report_exact_rate(before, now, to->records_in - from->records_in)});
        if (!has_records)
            t->sampled.records_in = UNKNOWN;
    }
}

// A group that has read one partition and left has no whole lag, and must not hide the group that is behind.
// So groups compete with the lag that they are known to have.
static void add_group(struct view *v, const struct group_lag *g)
{
    for (int32_t next = 0; next < g->offsets_count;) {
        const struct group_lag part = group_lag_next_topic(g, &next);
        struct topic_view *t = hmap_get_uuid(&v->topics, topic_id(part.offsets->topic));
        if (!t)
            continue;
        const struct consumer_lag lag = group_lag_judge(&part);
        t->groups++;
        if (lag.lag > t->lag_reported || (lag.lag >= 0 && lag.lag == t->lag_reported && t->lag < 0)) {
            t->lag_reported = lag.lag;
            t->lag = lag.partial ? UNKNOWN : lag.lag;
            t->slowest_group = g->stats->name;
        }
    }
}

static bool has_reported(const struct round *round, broker_id id, enum view_source source)
{
    const struct report *r = round_report(round, id);
    if (!r || !r->answered)
        return false;
    return source == SOURCE_GROUPS ? !r->stats.groups_loading : r->stats.transactions_left_out >= 0;
}

static bool coordinators_have_reported(const struct round *round, const struct shard_type *type,
                                       enum view_source source)
{
    const struct image_topic *t = image_topic_named(round->image, slice_str(type->topic));
    for (partition_id i = 0; t && i < topic_partition_count(t); i++)
        if (topic_partition(t, i) && !has_reported(round, topic_partition(t, i)->leader, source))
            return false;
    return true;
}

static void judge_sources(struct view *v)
{
    v->complete[SOURCE_METADATA] = v->complete[SOURCE_DISKS] = true;
    for (const struct report *r = v->round->reports; r < v->round->reports + v->round->reports_count; r++)
        if (!r->answered && image_set_count(v->image, IMAGE_SET_REPLICA, r->broker->id) > 0)
            v->complete[SOURCE_DISKS] = false;
    v->complete[SOURCE_GROUPS] = coordinators_have_reported(v->round, &group_shard_type, SOURCE_GROUPS);
    v->complete[SOURCE_TRANSACTIONS] =
        coordinators_have_reported(v->round, &txn_shard_type, SOURCE_TRANSACTIONS);
}

static void add_clients(struct view *v)
{
    activity_init(&v->activity, &v->arena);
    v->clients = arena_zalloc(&v->arena, (size_t)v->round->reports_count * sizeof *v->clients);
    for (int32_t i = 0; i < v->round->reports_count; i++) {
        const struct report *r = &v->round->reports[i];
        client_report *clients = arena_alloc(&v->arena, sizeof *clients);
        struct kp_reader reader;
        kp_reader_init(&reader, r->stats.clients, &v->arena, NULL);
        if (r->stats.clients.len == 0 || kp_describe_clients_response_decode(clients, &reader, 0) != 0)
            continue;
        v->clients[i] = clients;
        activity_add(&v->activity, r->broker->id, clients);
    }
}

struct view *view_of(struct monitor *m)
{
    if (m->view && (m->view->image == m->image || monitor_now(m) - m->view->created < FRESH_US))
        return m->view;
    view_drop(m);
    struct view *v = m->view = mem_alloc(sizeof *v);
    *v = (struct view){
        .monitor = m, .image = image_ref(m->image), .round = m->survey.latest, .created = monitor_now(m)};
    arena_init(&v->arena);
    hmap_init(&v->topics, HMAP_UUID);
    hmap_init(&v->tables, HMAP_U64);
    judge_sources(v);
    add_clients(v);
    for (const struct image_topic *t = NULL; (t = image_topic_next(v->image, t));)
        add_topic(v, t);
    view_add_remote_sizes(v);
    for (int32_t i = 0; i < v->round->reports_count; i++)
        add_traffic(v, &v->round->reports[i]);
    for (int32_t i = 0; v->complete[SOURCE_GROUPS] && i < v->round->groups_count; i++)
        add_group(v, &v->round->groups[i]);
    return v;
}

void view_drop(struct monitor *m)
{
    if (!m->view)
        return;
    hmap_fini(&m->view->topics);
    hmap_fini(&m->view->tables);
    activity_fini(&m->view->activity);
    arena_fini(&m->view->arena);
    image_unref(m->view->image);
    mem_free(m->view);
    m->view = NULL;
}
