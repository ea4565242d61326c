// SPDX-License-Identifier: Apache-2.0
// The upgrade gate (release.h) for Kraft's own topic configs.
//
// Apache Kafka ignores such a key, so the rule that it sets would hold only while a Kraft broker leads. The
// controller therefore refuses to turn it on, and a mirror does not copy it, until every node obeys it.
#ifndef KRAFT_METADATA_CONFIG_GATE_H
#define KRAFT_METADATA_CONFIG_GATE_H

#include <stdio.h>

#include "core/config/key.h"
#include "core/metadata/release.h"

// `key` is a topic's, or NULL. `why` may be NULL.
static inline bool cluster_obeys(const struct image *image, const struct config_key *key, struct errmsg *why)
{
    if (!key || !(key->flags & CONFIG_OURS))
        return true;
    char action[128];
    (void)snprintf(action, sizeof action, "obey %s", key->name);
    return cluster_require_kraft(image, action, why) == 0;
}

#endif
