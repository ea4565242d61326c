// SPDX-License-Identifier: Apache-2.0
// The features that a broker or controller registers.
#ifndef KRAFT_METADATA_NODE_FEATURES_H
#define KRAFT_METADATA_NODE_FEATURES_H

#include "core/base/arena.h"
#include "core/metadata/metadata_version.h"
#include "core/metadata/release.h"

// Kafka's features, then the pseudo-features of release.h. `min_isr`: min.insync.replicas of the node's file.
// `mark`: one more pseudo-feature, without levels; may be NULL.
static inline const struct feature_range *node_features(struct arena *arena, int32_t min_isr,
                                                        const char *mark, int32_t *count)
{
    const struct feature_range *kafka = feature_ranges(count);
    struct feature_range *all = arena_alloc(arena, ((size_t)*count + 3) * sizeof *all);
    memcpy(all, kafka, (size_t)*count * sizeof *all);
    all[(*count)++] = (struct feature_range){FEATURE_RELEASE, 0, RELEASE_CURRENT};
    if (min_isr > 1)
        all[(*count)++] =
            (struct feature_range){FEATURE_MIN_ISR, 0, (int16_t)(min_isr < INT16_MAX ? min_isr : INT16_MAX)};
    if (mark)
        all[(*count)++] = (struct feature_range){mark, 0, 0};
    return all;
}

#endif
