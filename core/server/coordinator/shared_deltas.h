// SPDX-License-Identifier: Apache-2.0
// Lets the data loops compute the difference between two images once instead of once each.
//
// The latest delta is kept while some loop is still at the image that it starts from. A loop that skipped an
// image needs another delta and computes that itself.
#ifndef KRAFT_SERVER_SHARED_DELTAS_H
#define KRAFT_SERVER_SHARED_DELTAS_H

#include "core/metadata/delta.h"

struct shared_deltas;

struct shared_deltas *shared_deltas_create(unsigned loops);
void shared_deltas_free(struct shared_deltas *d);

// Valid until that loop calls shared_deltas_advance, which it must do before it asks again. May wait while
// another loop computes a delta.
const struct image_delta *shared_deltas_get(struct shared_deltas *d, unsigned loop, const struct image *from,
                                            const struct image *to);
// The loop has moved on to `image`, whether it needed the delta or not.
void shared_deltas_advance(struct shared_deltas *d, unsigned loop, const struct image *image);

#endif
