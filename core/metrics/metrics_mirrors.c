// SPDX-License-Identifier: Apache-2.0
// Metrics of mirrors, as of the last round of the survey. Each series comes from one broker: a partition's
// leader, or the broker that follows the sources' topics and groups.
#include "core/metrics/exposition.h"

enum figure { LAG_RECORDS, LAG_SECONDS, STOPPED, COPIED_BYTES, SKIPPED, FIGURES };

static const struct {
    const char *name, *help;
} families[FIGURES] = {
    [LAG_RECORDS] = {"kraft_mirror_lag_records", "Offsets that the source was ahead when it last answered."},
    [LAG_SECONDS] = {"kraft_mirror_lag_seconds", "Longest time since a copy had all that the source had."},
    [STOPPED] = {"kraft_mirror_stopped_partitions", "Partitions that copy nothing until an operator acts."},
    [COPIED_BYTES] = {"kraft_mirror_copied_bytes_total",
                      "Bytes copied into the partitions that the broker leads."},
    [SKIPPED] = {"kraft_mirror_skipped_records", "Offsets that the source deleted before they were copied."},
};

static void write_topic(struct exposition *e, enum figure f, const mirror_report *m,
                        const mirror_topic_report *t)
{
    struct mirror_sum sum = {0};
    for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++)
        if (p->leader_id == e->monitor->config->id)
            mirror_sum_add(&sum, p);
    const int64_t figures[FIGURES] = {sum.lag_records, sum.lag_ms / 1000, sum.stopped, sum.copied_bytes,
                                      sum.skipped_records};
    if (sum.partitions > sum.promoted)
        exposition_sample(
            e, exposition_label(e, exposition_label(e, NO_LABELS, "mirror", m->name), "topic", t->name),
            figures[f]);
}

void metrics_mirrors(struct exposition *e)
{
    const mirrors_report *all = &e->monitor->survey.latest->mirrors;
    const mirror_report *end = all->mirrors + all->mirrors_count;
    for (enum figure f = 0; f < FIGURES; f++) {
        exposition_family(e, families[f].name, families[f].help);
        for (const mirror_report *m = all->mirrors; m < end; m++)
            for (int32_t t = 0; t < m->topics_count; t++)
                write_topic(e, f, m, &m->topics[t]);
    }
    exposition_family(e, "kraft_mirror_problems",
                      "Errors in following the source's topics, groups and ACLs.");
    for (const mirror_report *m = all->mirrors; m < end; m++)
        if (m->sync_broker == e->monitor->config->id && !slice_equal_str(m->state, "promoted"))
            exposition_sample(e, exposition_label(e, NO_LABELS, "mirror", m->name), m->problems_count);
    exposition_family(e, "kraft_mirror_source_ahead_records",
                      "Offsets that the source has beyond a promotion.");
    for (const mirror_report *m = all->mirrors; m < end; m++)
        if (m->sync_broker == e->monitor->config->id)
            exposition_sample(e, exposition_label(e, NO_LABELS, "mirror", m->name), m->source_ahead);
    exposition_family(e, "kraft_mirror_writable_twice_topics", "Topics that both clusters take writes to.");
    for (const mirror_report *m = all->mirrors; m < end; m++)
        if (m->sync_broker == e->monitor->config->id)
            exposition_sample(e, exposition_label(e, NO_LABELS, "mirror", m->name), m->writable_twice_count);
    exposition_family(e, "kraft_mirror_writable_nowhere_topics",
                      "Topics that neither cluster is known to take writes to.");
    for (const mirror_report *m = all->mirrors; m < end; m++)
        if (m->sync_broker == e->monitor->config->id)
            exposition_sample(e, exposition_label(e, NO_LABELS, "mirror", m->name),
                              m->writable_nowhere_count);
}
