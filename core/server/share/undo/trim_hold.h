// SPDX-License-Identifier: Apache-2.0
// Keeps a trim from moving a share group's stored start offset before the history has it for an undo.
#ifndef KRAFT_SERVER_SHARE_TRIM_HOLD_H
#define KRAFT_SERVER_SHARE_TRIM_HOLD_H

#include "core/metadata/image.h"

struct share_partition;

// Whether the next write of the state must wait. It needs the share partition's lock.
bool trim_holds_write(const struct share_partition *sp, const struct image *image);

#endif
