// SPDX-License-Identifier: Apache-2.0
// Replicas that came back without their log while their partition had no leader.
//
// Such a replica may still be the last ISR member or the last known leader. Electing it would truncate every
// other replica to nothing, so the controller keeps a mark (private_state.h) until the partition has a leader
// again. A mark holds the leader epoch at which it was set and is void in any other.
#ifndef KRAFT_CONTROLLER_LOST_LOGS_H
#define KRAFT_CONTROLLER_LOST_LOGS_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

// The partition must exist in all three.
bool lost_log(const struct image *img, const struct image_topic *t, partition_id index, broker_id id);
int32_t lost_logs_count(const struct image *img, const struct image_topic *t, partition_id index);
void lost_log_mark(struct record_list *records, const struct image_topic *t, partition_id index,
                   broker_id id);

// Appends records that delete void marks, until the list has `records_max`.
void lost_logs_sweep(const struct image *img, struct record_list *records, uint32_t records_max);

#endif
