// SPDX-License-Identifier: Apache-2.0
// The controller's part in removals (removal.h). For the files of core/controller only.
#ifndef KRAFT_CONTROLLER_RECORDS_REMOVED_H
#define KRAFT_CONTROLLER_RECORDS_REMOVED_H

#include "core/controller/undo/event_kind.h"
#include "core/controller/undo/removal.h"

// Adds an event for each topic whose retention is lowered by the records from number `first` on.
void records_removed_store_events(struct controller *c, uint32_t first, struct record_list *records);
// Those whose records the brokers keep.
struct removals records_removed_of(struct controller *c, const struct image_topic *t);
// What the trims of an event have removed so far, in words.
struct slice records_removed_describe_trims(const struct image *image, const struct event *e,
                                            struct arena *arena);

// records_undo.c: the functions of struct event_kind, and the reports of offers and answers.
struct refusal records_undo_begin(struct controller *c, const struct event *e, struct undo *undo,
                                  struct record_list *records);
void records_undo_begin_anew(struct controller *c, const struct event *e, struct record_list *records);
void records_undo_go_on(struct controller *c, const struct event *e, struct record_list *records);
struct slice records_undo_describe(struct controller *c, const struct event *e, const char *what);
void records_undo_take_report(struct controller *c, const struct event *e,
                              const struct kp_report_history_request *in, struct record_list *records);

#endif
