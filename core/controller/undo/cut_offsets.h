// SPDX-License-Identifier: Apache-2.0
// Sets back the former offsets in the events of groups when a failback or a discard cuts a log.
//
// Other records take the offsets beyond the cut. An undo that put a group there would make it skip them.
#ifndef KRAFT_CONTROLLER_CUT_OFFSETS_H
#define KRAFT_CONTROLLER_CUT_OFFSETS_H

#include "core/controller/undo/positions.h"

#define CUT_OFFSETS_BYTES_MAX (1U << 20) // of the texts that one batch rewrites

struct controller;

// The cuts of one topic, which are about to be stored.
struct topic_cuts {
    struct uuid topic;
    log_offset *offsets; // by partition; -1 none
    int32_t count;
};

struct topic_cuts topic_cuts_none(const struct image_topic *t, struct arena *arena);
// Adds the size of what it writes to *bytes. False: the batch is full, and the cuts must wait for a later
// one. The image must show the records of any earlier call.
bool cut_offsets_set_back(struct controller *c, const struct topic_cuts *cuts, size_t *bytes,
                          struct record_list *records);

#endif
