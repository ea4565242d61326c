// SPDX-License-Identifier: Apache-2.0
// The order in which this node has learned of topics.
#ifndef KRAFT_METADATA_TOPIC_ORDER_H
#define KRAFT_METADATA_TOPIC_ORDER_H

#include "core/metadata/image.h"

// A topic is newer than an image if its ordinal is at least that image's next one. A snapshot from another
// node numbers the topics anew, so the answer can be wrong for an image from before that.
uint64_t topic_ordinal(const struct image_topic *t);
uint64_t image_next_ordinal(const struct image *img);

#endif
