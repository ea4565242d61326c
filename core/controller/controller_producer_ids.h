// SPDX-License-Identifier: Apache-2.0
// Producer ids that other clusters give out, or that came with their records, and must not be given out here.
#ifndef KRAFT_CONTROLLER_CONTROLLER_PRODUCER_IDS_H
#define KRAFT_CONTROLLER_CONTROLLER_PRODUCER_IDS_H

#include "core/controller/controller.h"

// Keeps the ids below `next` out of future blocks. At most once in an operation.
void controller__skip_producer_ids(struct controller *c, int64_t next, struct record_list *records);
// Moves future blocks to a range of this cluster's own (producer_range.h), unless they are in one. `source`
// is the id of a mirror's source that the image does not have yet, or null.
void controller__take_producer_range(struct controller *c, struct slice source, struct record_list *records);

#endif
