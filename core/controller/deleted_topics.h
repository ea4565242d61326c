// SPDX-License-Identifier: Apache-2.0
// The ids of the topics that were deleted last, so that a broker that was away can delete their logs too.
//
// That the metadata lacks a topic proves nothing: it may have been recovered or put back. The ids are spread
// over several private sections, which keeps each change small. A value is the offset of the deletion.
#ifndef KRAFT_CONTROLLER_DELETED_TOPICS_H
#define KRAFT_CONTROLLER_DELETED_TOPICS_H

#include "core/controller/controller.h"

#define DELETED_TOPICS_SECTIONS 64
#define DELETED_TOPICS_OF_SECTION 128 // the oldest make room

bool deleted_topics_have(const struct image *img, struct uuid topic);
// Appends the notes for the topics that `records` removes, as far as the operation has room.
void deleted_topics_note(const struct controller *c, struct record_list *records);

#endif
