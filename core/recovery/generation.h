// SPDX-License-Identifier: Apache-2.0
// Generations: what the metadata records about each recovery of the quorum.
//
// A generation is named by the term in which it was founded. That term is far above any that the old voters
// can reach, so a controller's term tells which generation it belongs to.
#ifndef KRAFT_RECOVERY_GENERATION_H
#define KRAFT_RECOVERY_GENERATION_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

// A point in the history of the metadata log.
struct history_position {
    leader_epoch epoch; // of the last record; -1: none
    log_offset end;     // offset after it
};

static inline struct history_position history_position_of(const struct image *image)
{
    return (struct history_position){image_epoch(image), image_offset(image) + 1};
}

static inline bool history_is_ahead(struct history_position a, struct history_position b)
{
    return a.epoch != b.epoch ? a.epoch > b.epoch : a.end > b.end;
}

// The newest generation; 0 if the quorum was never recovered.
leader_epoch generation_of(const struct image *image);

// Appends the record of a generation that is founded from `source`. `compared` is the furthest position of
// any node that the recovery looked at.
void generation_add(struct record_list *records, leader_epoch generation, const struct image *source,
                    struct history_position compared);

// Appends a record that makes the recovery which followed position `at` cover that position. Appends nothing
// if `image` has no such recovery, or if it covers the position already.
void generation_extend(struct record_list *records, const struct image *image, struct history_position at);

// Whether the recovery that followed position `at`, if `image` records one, took that position into account.
// `own` is the image there, or NULL if it is not known; it lets a node pass that is ahead by no-ops only.
bool generation_covers(const struct image *image, struct history_position at, const struct image *own);

#endif
