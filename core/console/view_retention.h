// SPDX-License-Identifier: Apache-2.0
// The configs that decide how long a topic keeps its records, with the defaults as this node sees them.
#ifndef KRAFT_CONSOLE_VIEW_RETENTION_H
#define KRAFT_CONSOLE_VIEW_RETENTION_H

#include "core/console/view.h"

struct topic_retention {
    struct slice cleanup_policy; // in its canonical form, such as "compact,delete"
    int64_t ms, bytes;           // retention.ms and retention.bytes; -1: no limit
};

// Those of a topic that sets no config. The policy lives in `arena`.
struct topic_retention view_default_retention(const struct view *v, struct arena *arena);
// `defaults` is the result of the function above. It spares most topics of a long list the lookups.
struct topic_retention view_retention(const struct view *v, const struct image_topic *topic,
                                      struct topic_retention defaults, struct arena *arena);
// Whether the policy includes "delete". Without it, the two limits have no effect.
bool topic_retention_applies(struct topic_retention retention);

#endif
