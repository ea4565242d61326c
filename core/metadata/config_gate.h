// SPDX-License-Identifier: Apache-2.0
// The upgrade gate (release.h) for the config keys whose rows say `since VERSION`.
//
// An older node ignores such a key, so the rule that it sets would hold only while a newer broker leads. The
// controller therefore refuses to turn it on, and a mirror does not copy it, until every node obeys it.
#ifndef KRAFT_METADATA_CONFIG_GATE_H
#define KRAFT_METADATA_CONFIG_GATE_H

#include "core/config/key.h"
#include "core/metadata/image.h"

// Like release_cluster_can. True for a key without `since`, and for NULL.
bool release_cluster_obeys(const struct image *image, const struct config_key *key, struct errmsg *why);

#endif
