// SPDX-License-Identifier: Apache-2.0
// Builds the view's figures per topic.
#include "core/monitor/view.h"

#include <stdlib.h>

#include "core/base/mem.h"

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
    if (p->isr_count < required_isr(p, t->min_isr))
        return UNDER_MIN_ISR;
    return is_under_replicated(p) ? UNDER_REPLICATED : HEALTHY;
}

static void add_topic(struct view *v, const struct image_topic *topic)
{
    struct topic_view *t = arena_alloc(&v->arena, sizeof *t);
    *t = (struct topic_view){.topic = topic, .min_isr = monitor_min_isr(v->monitor, topic)};
    t->records = t->size = t->bytes_in = t->bytes_out = t->lag = UNKNOWN;
    (void)hmap_put_uuid(&v->topics, topic_id(topic), t);
    for (partition_id i = 0; i < topic_partition_count(topic); i++) {
        const struct image_partition *p = topic_partition(topic, i);
        if (!p)
            continue;
        enum partition_health health = view_partition_health(t, p);
        const replica_stats *leader = view_replica(v, p->leader, topic, i);
        v->partitions[health]++;
        t->unhealthy += health != HEALTHY;
        t->health = health > t->health ? health : t->health;
        if (leader) {
            t->records = add_known(t->records, leader->high_watermark - leader->log_start);
            t->size = add_known(t->size, leader->size);
        }
    }
}

static void add_traffic(struct view *v, const struct report *now)
{
    const struct report *before = round_baseline(v->monitor->survey.previous, now);
    for (int32_t i = 0; before && i < now->stats.topics_count; i++) {
        const topic_stats *to = &now->stats.topics[i], *from = hmap_get_uuid(&before->topics, to->topic_id);
        struct topic_view *t = hmap_get_uuid(&v->topics, to->topic_id);
        if (from && t) {
            t->bytes_in = add_known(t->bytes_in, report_rate(before, now, to->bytes_in - from->bytes_in));
            t->bytes_out = add_known(t->bytes_out, report_rate(before, now, to->bytes_out - from->bytes_out));
        }
    }
}

static void add_group(struct view *v, const struct group_lag *g)
{
    for (int32_t i = 0; i < g->offsets_count;) {
        const struct image_topic *topic = g->offsets[i].topic;
        struct topic_view *t = hmap_get_uuid(&v->topics, topic_id(topic));
        int64_t lag = UNKNOWN;
        for (; i < g->offsets_count && g->offsets[i].topic == topic; i++)
            lag = add_known(lag, g->offsets[i].lag);
        if (t && (t->groups++ == 0 || lag > t->lag)) {
            t->lag = lag;
            t->slowest_group = g->stats->name;
        }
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
    for (const struct image_topic *t = NULL; (t = image_topic_next(v->image, t));)
        add_topic(v, t);
    for (int32_t i = 0; i < v->round->reports_count; i++)
        add_traffic(v, &v->round->reports[i]);
    for (int32_t i = 0; i < v->round->groups_count; i++)
        add_group(v, &v->round->groups[i]);
    return v;
}

void view_drop(struct monitor *m)
{
    if (!m->view)
        return;
    hmap_fini(&m->view->topics);
    hmap_fini(&m->view->tables);
    arena_fini(&m->view->arena);
    image_unref(m->view->image);
    mem_free(m->view);
    m->view = NULL;
}
