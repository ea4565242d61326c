// SPDX-License-Identifier: Apache-2.0
// Producer ids of this broker: blocks from the active controller, handed out one by one (KIP-730).
#ifndef KRAFT_SERVER_PRODUCER_IDS_H
#define KRAFT_SERVER_PRODUCER_IDS_H

#include "core/server/broker/broker.h"

struct controller_channel;
struct producer_ids;

// On the broker loop, which it belongs to.
struct producer_ids *producer_ids_create(struct broker *b, struct node_loop *loop,
                                         struct controller_channel *ch);
void producer_ids_free(struct producer_ids *p); // what waits is dropped: the node is ending
// Asks for a block if few ids are left, so that producers can start while there is no active controller.
// Call it now and then once the broker is registered: a failed request is not repeated.
void producer_ids_prefetch(struct producer_ids *p);
// Gives out no more ids of the blocks that it has or has asked for.
void producer_ids_discard(struct producer_ids *p);
// The same if the cluster's next id is in another range than at the last call
// (core/metadata/producer_range.h).
void producer_ids_follow(struct producer_ids *p, int64_t next);
// broker_ops.next_producer_id. Any thread; `done` on `loop`, in a later turn.
void producer_ids_next(struct producer_ids *p, struct node_loop *loop, void *data,
                       void (*done)(void *data, int16_t error, int64_t producer_id));

#endif
