// SPDX-License-Identifier: Apache-2.0
// Producer ids that came with records from elsewhere, and must not be given out here.
#ifndef KRAFT_CONTROLLER_CONTROLLER_PRODUCER_IDS_H
#define KRAFT_CONTROLLER_CONTROLLER_PRODUCER_IDS_H

#include "core/controller/controller.h"

// Keeps the ids below `next` out of future blocks. At most once in an operation.
void controller__skip_producer_ids(struct controller *c, int64_t next, struct record_list *records);

#endif
