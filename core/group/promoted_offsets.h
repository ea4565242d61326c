// SPDX-License-Identifier: Apache-2.0
// Sets copied offsets back to the fork of a forced promotion. Private to core/group.
//
// A copy that is being made anew, or has lost records, can be promoted below the offsets that a mirror has
// written for it. Their groups would skip the first new records.
#ifndef KRAFT_GROUP_PROMOTED_OFFSETS_H
#define KRAFT_GROUP_PROMOTED_OFFSETS_H

#include "core/group/offsets.h"

void promoted_offsets_limit(struct group *g);

#endif
