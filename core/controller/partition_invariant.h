// SPDX-License-Identifier: Apache-2.0
// What holds for every partition that the controller has just decided.
//
// A partition may come from Apache Kafka, an older release or a recovered quorum, and may break a rule
// already. A crash would repeat on each next controller, so only a decision that breaks a sound partition
// counts as our mistake.
#ifndef KRAFT_CONTROLLER_PARTITION_INVARIANT_H
#define KRAFT_CONTROLLER_PARTITION_INVARIANT_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

// The rule that a decision breaks by turning `before` (NULL for a new partition) into `after`, or NULL.
// `elr`: eligible leader replicas are enabled.
const char *partition_invariant_broken(const struct image_partition *before,
                                       const struct image_partition *after, bool elr);

// Asserts the rules for each partition that the records of one operation name. They were decided on
// `before`, and replaying them gave `after`. Never call it for records from the log.
void partition_invariant_check(const struct image *before, const struct image *after,
                               const struct record_list *records);

#endif
