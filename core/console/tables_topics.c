// SPDX-License-Identifier: Apache-2.0
// The tables of topics, their configs, partitions and running moves.
#include "core/config/normalize.h"
#include "core/metadata/protection.h"
#include "core/metadata/topic_name.h"
#include "core/console/table.h"
#include "core/console/view_retention.h"
#include "core/server/partition/image_configs.h"

static const char *const health_names[HEALTH_LEVELS] = {"healthy", "under-replicated", "under min ISR",
                                                        "offline"};

// The overview's order: by urgency, and then the busiest first.
static int64_t rank_of(int64_t urgency, struct flow flow)
{
    const int64_t step = (int64_t)1 << 48;
    int64_t traffic = add_known(0, add_known(flow.bytes_in, flow.bytes_out));
    return (urgency * step) + (traffic < step ? traffic : step - 1);
}

static void fill_topics(struct table *table)
{
    struct topic_retention defaults = view_default_retention(table->view, table->arena);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&table->view->topics, &at));) {
        const struct topic_view *t = slot->value;
        if (!slice_is_null(table->topic) && !slice_equal(table->topic, topic_name(t->topic)))
            continue;
        const struct image_partition *first = topic_partition(t->topic, 0);
        struct flow flow = t->flow.bytes_in >= 0 ? t->flow : t->sampled;
        int64_t urgency = (2 * t->health) + !topic_name_is_internal(topic_name(t->topic));
        struct topic_retention retention = view_retention(table->view, t->topic, defaults, table->arena);
        bool expires = topic_retention_applies(retention);
        struct cell row[] = {cell_slice(topic_name(t->topic)),
                             cell_text(health_names[t->health]),
                             cell_number(topic_partition_count(t->topic)),
                             cell_number(t->unhealthy),
                             cell_number(first ? first->replicas_count - first->adding_count : UNKNOWN),
                             cell_number(t->records),
                             cell_number(t->size),
                             cell_number(flow.bytes_in),
                             cell_number(flow.bytes_out),
                             cell_number(t->groups),
                             cell_slice(t->slowest_group),
                             cell_number(t->lag),
                             cell_number((int64_t)flow.records_in),
                             cell_number(t->remote_size),
                             cell_number(t->lag_reported),
                             cell_bool(topic_is_protected(table->view->image, topic_name(t->topic))),
                             cell_number(rank_of(urgency, flow)),
                             cell_fraction(flow.records_in),
                             cell_slice(retention.cleanup_policy),
                             expires ? cell_limit(retention.ms) : cell_number(UNKNOWN),
                             expires ? cell_limit(retention.bytes) : cell_number(UNKNOWN)};
        TABLE_ADD(table, urgency, row);
    }
}

const struct table_type table_topics = {fill_topics,
                                        {"topic",
                                         "state",
                                         "partitions",
                                         "unhealthy_partitions",
                                         "replication_factor",
                                         "records",
                                         "size",
                                         "bytes_in",
                                         "bytes_out",
                                         "groups",
                                         "slowest_group",
                                         "lag",
                                         "records_in",
                                         "remote_size",
                                         "lag_reported",
                                         "protected",
                                         "rank",
                                         "record_rate",
                                         "cleanup_policy",
                                         "retention_ms",
                                         "retention_bytes"},
                                        SOURCE_METADATA};

static const char *source_name(enum config_source source)
{
    switch (source) {
    case CONFIG_SOURCE_TOPIC:
        return "topic";
    case CONFIG_SOURCE_DYNAMIC_CLUSTER:
        return "cluster";
    case CONFIG_SOURCE_DEFAULT:
        return "default";
    default:
        return "node";
    }
}

// What the topic sets comes first, then what decides how long records stay, then what the operator has set.
static int64_t config_rank(const struct config_key *key, enum config_source source)
{
    static const char *const everyday[] = {"cleanup.policy", "max.message.bytes", "min.insync.replicas",
                                           "retention.bytes", "retention.ms"};
    int64_t rank = source == CONFIG_SOURCE_TOPIC ? 4 : source != CONFIG_SOURCE_DEFAULT;
    for (size_t i = 0; i < COUNT_OF(everyday); i++)
        rank += strcmp(key->name, everyday[i]) == 0 ? 2 : 0;
    return rank;
}

static void fill_configs(struct table *table)
{
    const struct server_config *node = table->view->monitor->config;
    if (slice_is_null(table->topic) || !image_topic_named(table->view->image, table->topic))
        return;
    struct config_chain chain =
        image_configs(table->view->image, &node->values, node->id, CONFIG_RESOURCE_TOPIC, table->topic);
    for (const struct config_key *k = NULL; (k = config_key_next(CONFIG_KIND_TOPIC, k));) {
        struct config_answer a;
        config_resolve(&chain, k, slice_str(k->name), &a);
        bool hidden = (k->flags & (CONFIG_INTERNAL | CONFIG_OURS)) == CONFIG_INTERNAL;
        if (config_is_sensitive(k) || (hidden && a.source == CONFIG_SOURCE_DEFAULT))
            continue;
        struct cell row[] = {cell_text(k->name), cell_slice(config_normalize(k, a.value, table->arena)),
                             cell_text(source_name(a.source)), cell_text(config_documentation(k))};
        TABLE_ADD(table, config_rank(k, a.source), row);
    }
}

const struct table_type table_configs = {
    fill_configs, {"name", "value", "source", "description"}, SOURCE_METADATA};

static void add_partitions(struct table *table, const struct topic_view *t, enum partition_health at_least)
{
    for (partition_id i = 0; t->health >= at_least && i < topic_partition_count(t->topic); i++) {
        const struct image_partition *p = topic_partition(t->topic, i);
        enum partition_health health = p ? view_partition_health(t, p) : HEALTHY;
        if (!p || health < at_least ||
            (table->broker >= 0 && !partition_has_replica(p, (broker_id)table->broker)))
            continue;
        const replica_stats *r = view_partition(table->view, t->topic, i);
        struct flow flow = activity_of_partition(&table->view->activity, topic_id(t->topic), i, p->leader);
        struct cell row[] = {cell_slice(topic_name(t->topic)),
                             cell_number(i),
                             cell_text(health_names[health]),
                             cell_number(p->leader),
                             cell_ids(partition_replicas(p), p->replicas_count),
                             cell_ids(partition_isr(p), p->isr_count),
                             cell_number(r ? r->log_start : UNKNOWN),
                             cell_number(r ? r->high_watermark : UNKNOWN),
                             cell_number(r ? r->size : UNKNOWN),
                             cell_number(flow.bytes_in),
                             cell_number(flow.bytes_out),
                             cell_fraction(flow.records_in)};
        TABLE_ADD(table, 2 * health + !topic_name_is_internal(topic_name(t->topic)), row);
    }
}

// All partitions of one topic or one broker, or else the unhealthy ones of every topic.
static void fill_partitions(struct table *table)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&table->view->topics, &at));) {
        const struct topic_view *t = slot->value;
        if (slice_is_null(table->topic))
            add_partitions(table, t, table->broker < 0 ? UNDER_REPLICATED : HEALTHY);
        else if (slice_equal(table->topic, topic_name(t->topic)))
            add_partitions(table, t, HEALTHY);
    }
}

const struct table_type table_partitions = {fill_partitions,
                                            {"topic", "partition", "state", "leader", "replicas", "isr",
                                             "start_offset", "end_offset", "size", "bytes_in", "bytes_out",
                                             "record_rate"},
                                            SOURCE_METADATA};

static void add_reassignment(struct table *table, const struct image_walk *w)
{
    const struct image_partition *p = w->partition;
    const replica_stats *leader = view_replica(table->view, p->leader, w->topic, w->index);
    int64_t size = leader ? leader->size : UNKNOWN, copied = size;
    for (int32_t i = 0; i < p->adding_count; i++) {
        const replica_stats *r = view_replica(table->view, partition_adding(p)[i], w->topic, w->index);
        if (!r || r->size < copied)
            copied = r ? r->size : UNKNOWN;
    }
    struct cell row[] = {cell_slice(topic_name(w->topic)),
                         cell_number(w->index),
                         cell_text("broker"),
                         cell_ids(partition_removing(p), p->removing_count),
                         cell_ids(partition_adding(p), p->adding_count),
                         cell_number(copied),
                         cell_number(size)};
    TABLE_ADD(table, 0, row);
}

static void add_disk_moves(struct table *table, const struct image_broker *b, const topic_stats *stats)
{
    const struct image_topic *t = image_topic(table->view->image, stats->topic_id);
    for (int32_t i = 0; t && i < stats->replicas_count; i++) {
        const replica_stats *r = &stats->replicas[i];
        if (r->moved_bytes < 0)
            continue;
        struct cell row[] = {cell_slice(topic_name(t)), cell_number(r->partition_index),
                             cell_text("disk"),         cell_ids(&b->id, 1),
                             cell_ids(&b->id, 1),       cell_number(r->moved_bytes),
                             cell_number(r->size)};
        TABLE_ADD(table, 0, row);
    }
}

static void fill_moves(struct table *table)
{
    const struct round *round = table->view->round;
    for (struct image_walk w = {0}; image_walk_reassigning(table->view->image, &w);)
        add_reassignment(table, &w);
    for (const struct report *r = round->reports; r < round->reports + round->reports_count; r++)
        for (int32_t i = 0; i < r->stats.topics_count; i++)
            add_disk_moves(table, r->broker, &r->stats.topics[i]);
}

const struct table_type table_moves = {
    fill_moves, {"topic", "partition", "kind", "from", "to", "copied", "size"}, SOURCE_METADATA};
