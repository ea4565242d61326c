// SPDX-License-Identifier: Apache-2.0
// The state at the end of a controller's log, for a recovery: a lost majority may have committed all of it.
#ifndef KRAFT_RAFT_QUORUM_TAIL_H
#define KRAFT_RAFT_QUORUM_TAIL_H

struct image;
struct quorum;

// The committed image plus every synced record after it. Blocks; the caller owns the reference.
struct image *quorum_image_with_tail(struct quorum *q);

#endif
