// SPDX-License-Identifier: Apache-2.0
// The partitions of an event, in words or as a list. For the files of core/controller only.
#ifndef KRAFT_CONTROLLER_EVENT_PARTS_H
#define KRAFT_CONTROLLER_EVENT_PARTS_H

#include "core/controller/undo/event_kind.h"

struct kp_describe_history_response_entry;

#define EVENT_PARTS_MAX 1000 // one more line counts the rest

// A line for each partition that c->caller may see, in c->arena.
struct slice *event_parts(struct controller *c, const struct event *e, int32_t *count);
void event_list_kept_partitions(struct controller *c, const struct event *e,
                                struct kp_describe_history_response_entry *out);

#endif
