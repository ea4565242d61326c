// SPDX-License-Identifier: Apache-2.0
// Reads the tier reports of a round. A partition counts where the image says that it is led, so that two
// reports from either side of a leader change do not count it twice.
#include "core/console/view_tier.h"

struct tier_row {
    const struct report *leader;
    const struct image_topic *topic;
    const tier_partition_report *partition;
};

static void visit_rows(const struct view *v, void (*visit)(void *data, const struct tier_row *row),
                       void *data)
{
    for (const struct report *r = v->round->reports; r < v->round->reports + v->round->reports_count; r++) {
        for (int32_t t = 0; t < r->tier.topics_count; t++) {
            const tier_topic_report *reported = &r->tier.topics[t];
            struct tier_row row = {r, image_topic(v->image, reported->topic_id), NULL};
            for (int32_t i = 0; row.topic && i < reported->partitions_count; i++) {
                row.partition = &reported->partitions[i];
                partition_id index = row.partition->partition_index;
                const struct image_partition *p = index >= 0 && index < topic_partition_count(row.topic)
                                                      ? topic_partition(row.topic, index)
                                                      : NULL;
                if (p && p->leader == r->broker->id)
                    visit(data, &row);
            }
        }
    }
}

static void total_cb(void *data, const struct tier_row *row)
{
    struct tier_totals *totals = data;
    totals->remote_bytes = add_known(totals->remote_bytes, row->partition->remote_bytes);
}

struct tier_totals view_tier_totals(const struct view *v)
{
    struct tier_totals totals = {0};
    for (const struct report *r = v->round->reports; r < v->round->reports + v->round->reports_count; r++)
        totals.in_use |= !tier_report_is_empty(&r->tier);
    visit_rows(v, total_cb, &totals);
    return totals;
}

static void remote_size_cb(void *data, const struct tier_row *row)
{
    struct topic_view *t = hmap_get_uuid(&((struct view *)data)->topics, topic_id(row->topic));
    t->remote_size = add_known(t->remote_size, row->partition->remote_bytes);
    t->tiers_reported++;
}

void view_add_remote_sizes(struct view *v)
{
    visit_rows(v, remote_size_cb, v);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&v->topics, &at));) {
        struct topic_view *t = slot->value;
        if (t->tiers_reported != topic_partition_count(t->topic))
            t->remote_size = UNKNOWN;
    }
}

static void table_row_cb(void *data, const struct tier_row *row)
{
    struct table *table = data;
    const tier_partition_report *p = row->partition;
    if (!slice_is_null(table->topic) && !slice_equal(table->topic, topic_name(row->topic)))
        return;
    const tier_report *broker = &row->leader->tier;
    struct slice error = slice_is_null(p->error) && broker->failing ? broker->last_error : p->error;
    bool failing = !slice_is_null(p->error), late = p->lag_ms > UPLOAD_LATE_MS;
    struct cell cells[] = {cell_slice(topic_name(row->topic)),
                           cell_number(p->partition_index),
                           failing ? cell_text("failing")
                           : late  ? cell_text("behind")
                                   : cell_slice(p->state),
                           cell_number(row->leader->broker->id),
                           cell_number(p->log_start),
                           cell_number(p->local_start),
                           cell_number(p->remote_end),
                           cell_number(p->local_bytes),
                           cell_number(p->remote_bytes),
                           cell_number(p->remote_segments),
                           cell_number(p->pending_bytes),
                           cell_number(p->lag_ms),
                           cell_slice(error)};
    TABLE_ADD(table, 2 * failing + late, cells);
}

static void fill_tiers(struct table *table)
{
    visit_rows(table->view, table_row_cb, table);
}

const struct table_type table_tiers = {fill_tiers,
                                       {"topic", "partition", "state", "leader", "start_offset",
                                        "local_start_offset", "remote_end_offset", "size", "remote_size",
                                        "remote_segments", "pending_size", "lag_ms", "error"},
                                       SOURCE_DISKS};
