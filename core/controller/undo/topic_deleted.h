// SPDX-License-Identifier: Apache-2.0
// The event of a deleted topic. Beside the details of kept_topic.h it has these:
//
//   epoch = LEADER-EPOCH   the highest of its partitions
//   config KEY = VALUE
#ifndef KRAFT_CONTROLLER_TOPIC_DELETED_H
#define KRAFT_CONTROLLER_TOPIC_DELETED_H

#include "core/controller/controller.h"

// Appends the events of the topics that `records` removes, as far as the operation has room.
void topic_deleted_store_events(struct controller *c, struct record_list *records);

#endif
