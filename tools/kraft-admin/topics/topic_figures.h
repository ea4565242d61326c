// SPDX-License-Identifier: Apache-2.0
// The sizes and rates of partitions, for the tables of topics. A partition's size is that of its largest
// replica.
#ifndef KRAFT_TOOLS_ADMIN_TOPIC_FIGURES_H
#define KRAFT_TOOLS_ADMIN_TOPIC_FIGURES_H

#include "core/protocol/activity.h"
#include "tools/kraft-admin/session/asking.h"

struct topic_figures {
    struct topic_size *sizes; // sorted by name; NULL if the figures are not wanted
    size_t count;
    struct activity activity;
};

// Asks about the topics of `m`. Figures stay unknown where brokers do not answer in time, or the user may not
// describe the cluster. Scripts poll and compare JSON output, so that needs --size or --sort.
void topic_figures_read(struct admin *a, const struct kp_metadata_response *m, struct topic_figures *out);
void topic_figures_fini(struct topic_figures *f);
// Sets bytes, bytes_in, bytes_out and record_rate of `row` to the sums over `count` of the topic's
// partitions.
void topic_figures_show(const struct topic_figures *f, const named_topic *t, int32_t first, int32_t count,
                        json_t *row);

#endif
