// SPDX-License-Identifier: Apache-2.0
// Sets back the offsets that a switch of sites leaves beyond the records that they stood for. Their groups
// would skip the records that take those offsets. Private to core/group.
#ifndef KRAFT_GROUP_MIRROR_SWITCHED_OFFSETS_H
#define KRAFT_GROUP_MIRROR_SWITCHED_OFFSETS_H

#include "core/group/offsets.h"

// Whether a mirror has sent this topic's offsets for a copy that has been deleted or promoted since. The
// topic then counts as unknown.
bool switched_offsets_come_late(const struct image *image, const struct image_topic *t,
                                const struct kp_unknown_tags *tags);
// Whether a mirror has sent them to set the group back for a failback or a discard.
bool switched_offsets_rewind(const struct image *image, const struct kp_unknown_tags *tags);
// Whether the leader epoch of a client's commit shows that it has read records which a failback or a discard
// has cut off since.
bool switched_offsets_is_cut_off(const struct image *image, struct uuid topic, partition_id index,
                                 log_offset offset, leader_epoch epoch);

// To the fork of a promotion. A copy that was made anew, or has lost records, can end below the offsets that
// a mirror has written for it.
void switched_offsets_limit(struct group *g);
// To the cuts that have been stored since the image `before`. The mirror has lowered what it could, which
// leaves groups with members and the offsets of open transactions. A new coordinator passes NULL, and knows
// the offsets of a tail by their leader epochs.
void switched_offsets_cut(struct group *g, const struct image *before);

#endif
