// SPDX-License-Identifier: Apache-2.0
// The write side of tiered storage: uploads closed segments, applies total retention and removes unused
// objects, for the partitions that this broker leads. docs/internals/tiering.md describes the protocol.
//
// It exists only on a broker with a store, and has no timer and no thread until a partition is tiered.
#ifndef KRAFT_SERVER_TIER_H
#define KRAFT_SERVER_TIER_H

#include "core/metadata/delta.h"

struct broker;
struct controller_channel;
struct node_loop;
struct tier;

// NULL without a store; the other functions accept that. All but tier_free are called on `loop`.
struct tier *tier_create(struct broker *b, struct uuid incarnation, struct node_loop *loop,
                         struct controller_channel *channel);
void tier_follow(struct tier *t, const struct image_delta *delta); // after the partitions have applied it
void tier_stop(struct tier *t);                                    // before the channel is closed
void tier_free(struct tier *t);                                    // after the loops and pools have ended

#endif
