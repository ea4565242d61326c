// SPDX-License-Identifier: Apache-2.0
// Which topics an undo can bring records of back. The history, the brokers and the previews all go by it.
#ifndef KRAFT_METADATA_UNDO_UNDO_RULE_H
#define KRAFT_METADATA_UNDO_UNDO_RULE_H

#include "core/metadata/image.h"

#define UNDO_PARTITIONS_MAX 9000 // an undo creates them in one batch, with the topic's configs
// Beyond so many events of a type, some end early (core/controller/undo/history_limits.h).
#define EVENTS_OF_TYPE_MAX 1000
#define DELETIONS_MAX 10000
#define SHORT_LIFE_MS 3600000 // a topic that is deleted so soon after its first record is short-lived

struct undo_facts {
    struct slice topic;
    int32_t partitions_count;
    bool tiered;
    bool copy; // it follows a mirror now, or is in a drill
};

// Costs all partitions.
struct undo_facts undo_facts_of(const struct image *image, const struct image_topic *t);
// Does not, and so misses the remote records of a topic whose tiering is just being turned off.
struct undo_facts undo_facts_by_configs(const struct image *image, const struct image_topic *t);

// Why the topic's deletion, a trim or a lowered retention is not kept; NULL if it is. The text
// completes "This cannot be undone: ".
const char *undo_obstacle(struct undo_facts facts);

#endif
