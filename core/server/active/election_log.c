// SPDX-License-Identifier: Apache-2.0
// Warnings about decisions that may lose records or need an operator.
#include "core/base/broker_list.h"
#include "core/controller/lost_logs.h"
#include "core/server/active/controller_node_priv.h"

#define LINES_MAX 100 // per operation; a broker may affect thousands of partitions

static const char *warning_for(const struct image *before, const struct image *after,
                               const struct kp_partition_change_record *r)
{
    const struct image_partition *p = image_partition(before, r->topic_id, r->partition_id);
    const struct image_topic *t = image_topic(after, r->topic_id);
    if (!p || !t || p->replicas_count == 1)
        return NULL;
    if (r->directories && lost_logs_count(after, t, r->partition_id) > 0)
        return "a replica lost its log while the partition has no leader; if no in-sync replica returns, an "
               "unclean election is needed (kraft-admin topics elect)";
    if (r->leader < 0 || topic_partition(t, r->partition_id)->recovery != RECOVERY_RECOVERING ||
        partition_in_isr(p, r->leader) ||
        broker_list_has(broker_list_of(partition_elr(p), p->elr_count), r->leader))
        return NULL;
    return broker_list_has(broker_list_of(partition_last_elr(p), p->last_elr_count), r->leader)
               ? "unclean election of the last known leader; records it had not flushed may be lost"
               : "unclean election of an out-of-sync replica; records may be lost";
}

void controller_node_log_elections(struct controller_node *cn, const struct image *after,
                                   const struct record_list *records)
{
    unsigned count = 0;
    for (uint32_t i = 0; i < records->count; i++) {
        if (records->items[i].type != METADATA_PARTITION_CHANGE)
            continue;
        const struct kp_partition_change_record *r = &records->items[i].body.partition_change;
        const char *warning = warning_for(cn->latest, after, r);
        if (warning && r->leader >= 0 && cn->stats)
            metric_add_owned(&cn->stats->unclean_elections, 1);
        if (!warning || count++ >= LINES_MAX)
            continue;
        const struct image_topic *t = image_topic(after, r->topic_id);
        log_warn(cn->opts.log, "controller", warning, "topic=" SLICE_FMT " partition=%d leader=%d",
                 SLICE_ARG(topic_name(t)), r->partition_id, topic_partition(t, r->partition_id)->leader);
    }
    if (count > LINES_MAX)
        log_warn(cn->opts.log, "controller", "more partitions are affected", "partitions=%u",
                 count - LINES_MAX);
}
