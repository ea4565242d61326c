// SPDX-License-Identifier: Apache-2.0
// What general code may ask about a topic that a mirror or a restore of a backup fills, or has filled.
//
// Such a topic is a *copy*. It is read-only until it is promoted. A *drill* promotes it on trial, and all
// that clients do during the drill is to be discarded.
#ifndef KRAFT_METADATA_TOPIC_COPY_H
#define KRAFT_METADATA_TOPIC_COPY_H

#include "core/base/err.h"
#include "core/metadata/image.h"

// Whether the topic is a copy, or a promoted one.
bool topic_is_or_was_copy(const struct image *image, struct uuid topic);
bool topic_is_in_drill(const struct image *image, struct uuid topic);
// Whether its source decides on its records and its groups' offsets: it is read-only, or in a drill.
bool topic_follows_source(const struct image *image, struct uuid topic);

// Whether clients may not change the partition, because it is a copy. If so, `why` names the step that ends
// this in its present state. `t` may be NULL.
bool topic_explain_read_only(const struct image *image, const struct image_topic *t, partition_id index,
                             struct errmsg *why);
// The same for what a discard could not undo, which a drill forbids too: trims and new partitions.
bool topic_explain_fixed(const struct image *image, const struct image_topic *t, partition_id index,
                         struct errmsg *why);

#endif
