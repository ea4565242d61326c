// SPDX-License-Identifier: Apache-2.0
// Starting, replacing and reverting the reassignment of one partition (KIP-455); private to core/controller.
//
// partition_change.c completes a reassignment when its new replicas have joined the ISR.
//
// A new replica that a cancellation or another target no longer wants is *abandoned*. It may hold the last
// good copy of a batch, so it stays until the reassignment completes, listed as both adding and removing.
#ifndef KRAFT_CONTROLLER_MOVES_REASSIGNMENT_H
#define KRAFT_CONTROLLER_MOVES_REASSIGNMENT_H

#include "core/base/broker_list.h"
#include "core/controller/controller_priv.h"

// A key for the partition in an HMAP_SLICE map.
struct slice reassignment__key(struct arena *arena, struct uuid topic, partition_id index);

// The replicas that a partition had before its reassignment, and those it will have afterwards. Both are the
// current replicas if none is running.
struct broker_list reassignment__original(struct arena *arena, const struct image_partition *p);
struct broker_list reassignment__target(struct arena *arena, const struct image_partition *p);
// Whether the broker has a new replica that is wanted and not in sync yet.
bool reassignment__copies_to(const struct image_partition *p, broker_id id);

// Reassigns an existing partition to a valid `target`, replacing a running reassignment. Never loses data.
void reassignment__start(struct controller *c, const struct image_topic *t, partition_id index,
                         struct broker_list target, struct record_list *records);
// The same for a caller that knows the bytes of a replica better than the load reports. Each copy is charged
// to a disk (move_room.h).
void reassignment__start_sized(struct controller *c, const struct image_topic *t, partition_id index,
                               struct broker_list target, int64_t size, struct record_list *records);
// Returns to the original replicas. If none of them is in sync this loses data, and is refused unless the
// topic allows unclean elections.
struct refusal reassignment__cancel(struct controller *c, const struct image_topic *t, partition_id index,
                                    struct record_list *records);

#endif
