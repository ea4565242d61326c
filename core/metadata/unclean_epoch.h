// SPDX-License-Identifier: Apache-2.0
// A partition's unclean epoch as a tagged field, so that the record of an election also sets that epoch.
//
// Other releases hold unclean elections without that field, so a second one marks the elections for which its
// absence means something.
#ifndef KRAFT_METADATA_UNCLEAN_EPOCH_H
#define KRAFT_METADATA_UNCLEAN_EPOCH_H

#include "core/base/bytes.h"
#include "core/base/types.h"
#include "core/protocol/kraft_tags.h"

// KP_TAG_UNCLEAN_EPOCH. A value of another length counts as absent.
//   0  int32  image_partition.unclean_epoch, big-endian

static inline leader_epoch unclean_epoch_of(const struct kp_unknown_tags *tags, leader_epoch otherwise)
{
    struct slice value = kp_tag_get(tags, KP_TAG_UNCLEAN_EPOCH);
    return value.len == sizeof(leader_epoch) ? (leader_epoch)bytes_load_be32(value.data) : otherwise;
}

// Adds nothing for a negative epoch.
static inline void unclean_epoch_add(struct kp_unknown_tags *tags, leader_epoch epoch, struct arena *arena)
{
    uint8_t value[sizeof epoch];
    bytes_store_be32(value, (uint32_t)epoch);
    if (epoch >= 0)
        kp_tag_add(tags, KP_TAG_UNCLEAN_EPOCH, slice_of(value, sizeof value), arena);
}

// KP_TAG_CLEAN_ELECTION. In a PartitionChangeRecord it is a flag: the new leader has all committed records,
// unless the record has an unclean epoch.
// In a PartitionRecord, where a value of another length counts as absent:
//   0  int32  image_partition.clean_after, big-endian; absent: the record's leader epoch

static inline leader_epoch clean_after_of(const struct kp_unknown_tags *tags, leader_epoch current)
{
    struct slice value = kp_tag_get(tags, KP_TAG_CLEAN_ELECTION);
    return value.len == sizeof(leader_epoch) ? (leader_epoch)bytes_load_be32(value.data) : current;
}

// Call it before unclean_epoch_add.
static inline void clean_after_add(struct kp_unknown_tags *tags, leader_epoch epoch, leader_epoch current,
                                   struct arena *arena)
{
    uint8_t value[sizeof epoch];
    bytes_store_be32(value, (uint32_t)epoch);
    if (epoch != current)
        kp_tag_add(tags, KP_TAG_CLEAN_ELECTION, slice_of(value, sizeof value), arena);
}

#endif
