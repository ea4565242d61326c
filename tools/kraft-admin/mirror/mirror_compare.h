// SPDX-License-Identifier: Apache-2.0
// Finds the first batch in which the logs of two clusters differ.
#ifndef KRAFT_TOOLS_ADMIN_MIRROR_COMPARE_H
#define KRAFT_TOOLS_ADMIN_MIRROR_COMPARE_H

#include "core/protocol/gen/metadata_response.h"
#include "tools/kraft-admin/mirror/mirror.h"

struct compared_topic {
    struct admin *cluster;
    const struct kp_metadata_response_metadata_response_topic *listed;
};

// Of one partition. The caller sets the range, which lies within both logs and may be empty.
struct log_comparison {
    log_offset start, end;
    log_offset equal_end;                  // of the last batch that was found equal; -1 none
    log_offset differs_from, differs_next; // the source's first batch that was found to differ; -1 none
    const char *failure;                   // why the search has not finished, or NULL
};

// `logs` has the partitions 0 to count - 1. It prints nothing, and failures are in the clusters' arenas.
void mirror_compare_logs(struct compared_topic source, struct compared_topic here,
                         struct log_comparison *logs, int32_t count);

#endif
