// SPDX-License-Identifier: Apache-2.0
// The logs on a starting broker's disks whose topics the cluster does not know.
#ifndef KRAFT_SERVER_REPLICA_UNKNOWN_H
#define KRAFT_SERVER_REPLICA_UNKNOWN_H

#include <stddef.h>

struct image;
struct replica_manager;

// Counts those that have records, and names one of them. Only before the first image is applied.
size_t replica_count_unknown(const struct replica_manager *m, const struct image *image,
                             const char **example);

#endif
