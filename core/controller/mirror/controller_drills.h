// SPDX-License-Identifier: Apache-2.0
// What a drill changes in the metadata, and how its discard takes that back.
//
// The first change of a value notes what it was, in the same batch. That covers the configs of the drill's
// topics and of groups, and if the mirror copies ACLs, those of its topics, of groups and of transactional
// ids.
#ifndef KRAFT_CONTROLLER_DRILLS_H
#define KRAFT_CONTROLLER_DRILLS_H

#include "core/controller/controller.h"
#include "core/metadata/mirror/mirror_switches.h"

// Adds the notes for the records from index `first` on. A refusal takes those records back.
struct refusal drills__note_changes(struct controller *c, uint32_t first, struct record_list *records);
// Adds a batch of the records that take back what the discard `s` ends, or for NULL what has outlasted its
// drill. False: there is nothing to take back.
bool drills__take_back(struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                       struct record_list *records);
// The mirror has notes but no drill, as when the topics of one were deleted.
bool drills__have_leftovers(const struct image *image, const struct mirror *m);

#endif
