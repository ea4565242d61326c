// SPDX-License-Identifier: Apache-2.0
// Takes back the offsets that groups have committed in a mirror's drill. Private to core/group.
//
// Each such commit carries the offset from before the drill. So the coordinator needs only its image to put
// that back, whether or not the source answers and the group has members.
#ifndef KRAFT_GROUP_MIRROR_DRILL_OFFSETS_H
#define KRAFT_GROUP_MIRROR_DRILL_OFFSETS_H

#include "core/group/offsets.h"

// The value of KP_TAG_BEFORE_DRILL for a commit that replaces `stored`, which may be NULL. Null outside a
// drill.
struct slice drill_offsets_note(const struct image *image, struct uuid topic, partition_id index,
                                const struct committed_offset *stored, struct arena *arena);
// Whether a discard needs this offset of the group, or any of them, so that it must not be deleted.
bool drill_offsets_need(const struct group *g, struct slice topic, partition_id index);
bool drill_offsets_need_any(const struct group *g);
void drill_offsets_take_back(struct group *g); // those of drills that are over, also pending ones

#endif
