// SPDX-License-Identifier: Apache-2.0
// Converts between a flat list of share partitions and the requests and responses of the share coordinator.
//
// All ten messages list topics with their partitions, and differ only in the fields of a partition. A request
// is about one group. Between Kraft brokers a write may name a group for each topic instead. Its own group id
// is then empty, which makes a Kafka broker ignore it.
#ifndef KRAFT_SERVER_SHARE_STATE_WIRE_H
#define KRAFT_SERVER_SHARE_STATE_WIRE_H

#include "core/protocol/codec.h"
#include "core/share/state.h"

struct share_item {
    struct share_key key;     // in a response, the group is empty unless the topic names it
    struct share_state state; // the fields that the message has
    bool names_group;         // its topic names the group; writes only
    int16_t error;            // in a response
    const char *message;      // for a response that is packed; may be NULL
};

struct share_items {
    struct share_item *items;
    int32_t count;
};

#define SHARE_ITEM_WIRE_BYTES                                                                                \
    160 // most that packing takes from the arena for an item, without batches and group

enum share_state_op share_wire_op(int16_t api_key); // of one of the five APIs

// Fills a message that has been initialized. It borrows from the items.
void share_wire_pack(enum share_state_op op, enum kp_direction direction, struct share_items list,
                     void *message, struct arena *arena);
// The items borrow from the message.
struct share_items share_wire_unpack(enum share_state_op op, enum kp_direction direction, const void *message,
                                     struct arena *arena);

struct share_wire_size {
    int32_t items;
    size_t longest_group;
};
struct share_wire_size share_wire_measure(enum share_state_op op, enum kp_direction direction,
                                          const void *message);

#endif
