// SPDX-License-Identifier: Apache-2.0
// Fills the tables from the joined reports of a round.
#include "core/console/view_mirrors.h"

#include "core/metadata/mirror/mirrors.h"

static void fill_mirrors(struct table *table)
{
    const mirrors_report *all = &table->view->round->mirrors;
    for (const mirror_report *m = all->mirrors; m < all->mirrors + all->mirrors_count; m++) {
        struct mirror_sum sum = mirror_sum_of(m);
        bool reached = m->source_cluster_id.len > 0;
        struct cell cells[] = {cell_slice(m->name),
                               cell_slice(m->state),
                               cell_slice(mirror_report_setting(m, MIRROR_SOURCE)),
                               cell_number(m->topics_count),
                               cell_number(sum.partitions),
                               cell_number(sum.stopped),
                               cell_number(sum.unmeasured > 0 ? UNKNOWN : sum.lag_records),
                               cell_number(sum.lag_records),
                               cell_number(sum.lag_ms),
                               cell_number(m->source_ahead),
                               cell_slice(m->problems_count > 0 ? m->problems[0] : SLICE_NULL),
                               cell_bool(reached)};
        TABLE_ADD(table, sum.stopped, cells);
    }
}

const struct table_type table_mirrors = {fill_mirrors,
                                         {"mirror", "state", "source", "topics", "partitions", "stopped",
                                          "lag_records", "lag_records_reported", "lag_ms", "source_ahead",
                                          "problem", "source_reached"},
                                         SOURCE_DISKS};

static void add_partitions(struct table *table, const mirror_report *m, const mirror_topic_report *t)
{
    for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++) {
        struct mirror_sum one = {0};
        mirror_sum_add(&one, p);
        struct cell cells[] = {cell_slice(t->name),
                               cell_number(p->partition_index),
                               cell_slice(m->name),
                               cell_slice(p->state),
                               cell_number(p->leader_id),
                               cell_number(p->high_watermark),
                               cell_number(p->source_end),
                               cell_number(one.promoted ? UNKNOWN : p->lag_records),
                               cell_number(one.promoted ? UNKNOWN : p->lag_ms),
                               cell_number(p->fork_offset),
                               cell_slice(p->reason),
                               cell_number(p->skipped_records)};
        TABLE_ADD(table, 2 * one.stopped + (one.retrying || one.late), cells);
    }
}

static void fill_mirrored(struct table *table)
{
    const mirrors_report *all = &table->view->round->mirrors;
    for (const mirror_report *m = all->mirrors; m < all->mirrors + all->mirrors_count; m++)
        for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
            if (slice_is_null(table->topic) || slice_equal(table->topic, t->name))
                add_partitions(table, m, t);
}

const struct table_type table_mirrored = {fill_mirrored,
                                          {"topic", "partition", "mirror", "state", "leader", "end_offset",
                                           "source_end_offset", "lag_records", "lag_ms", "fork_offset",
                                           "reason", "skipped_records"},
                                          SOURCE_DISKS};

static void fill_uncopied(struct table *table)
{
    const mirrors_report *all = &table->view->round->mirrors;
    for (const mirror_report *m = all->mirrors; m < all->mirrors + all->mirrors_count; m++) {
        for (int32_t i = 0; i < m->not_copied_count; i++) {
            struct cell cells[] = {cell_slice(m->name), cell_slice(m->not_copied[i])};
            TABLE_ADD(table, 0, cells);
        }
    }
}

const struct table_type table_uncopied = {fill_uncopied, {"mirror", "what"}, SOURCE_DISKS};
