// SPDX-License-Identifier: Apache-2.0
// A walk over the partitions that are in one kind of set of any of several brokers.
//
// It yields each partition once, and neighbours in a topic one after the other. A batch of changes in that
// order copies a few nodes of the image for many partitions, where one broker's walk copies some for each.
#ifndef KRAFT_METADATA_SET_UNION_H
#define KRAFT_METADATA_SET_UNION_H

#include "core/base/arena.h"
#include "core/base/broker_list.h"
#include "core/metadata/image.h"

struct set_union {
    struct image_walk at; // where the walk stands
    const struct image *image;
    struct set_member *members; // owned by the walk
    int32_t members_count;
};

struct set_union set_union_of(const struct image *img, enum image_set set, struct broker_list brokers,
                              struct arena *arena);
bool set_union_next(struct set_union *u); // false at the end

#endif
