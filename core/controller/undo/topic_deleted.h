// SPDX-License-Identifier: Apache-2.0
// The event of a deleted topic. Beside the details of kept_topic.h it has these:
//
//   epoch = LEADER-EPOCH   the highest of its partitions
//   origin = EVENT         whose undo had created the topic; that event may have ended. Since 0.7.0
//   config KEY = VALUE
#ifndef KRAFT_CONTROLLER_TOPIC_DELETED_H
#define KRAFT_CONTROLLER_TOPIC_DELETED_H

#include "core/controller/controller.h"
#include "core/controller/undo/history.h"

#define DELETED_EPOCH_KEY SLICE_LIT("epoch")
#define DELETED_ORIGIN_KEY SLICE_LIT("origin")
#define DELETED_CONFIG_PREFIX "config "

// What the deletions of one request will take of its batch. Start with zeros.
struct deletion_room {
    uint32_t records;
    size_t bytes;
};
// False if the topic's event would not fit beside those of the earlier deletions. Leaves `records` unchanged.
bool topic_deleted_reserve(struct controller *c, const struct image_topic *t, struct deletion_room *room,
                           struct record_list *records);
// Appends the events of the topics that `records` removes, as far as the operation has room.
void topic_deleted_store_events(struct controller *c, struct record_list *records);
// Appends the details for the configs that the event's subject has in the image.
void topic_deleted_store_configs(const struct image *image, const struct event *e,
                                 struct record_list *records);

#endif
