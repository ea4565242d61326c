// SPDX-License-Identifier: Apache-2.0
// What the stages of a round remember (core/metadata/mirror/copied.h), and what they say that they leave out.
#ifndef KRAFT_SERVER_MIRROR_SYNC_COPIED_H
#define KRAFT_SERVER_MIRROR_SYNC_COPIED_H

#include "core/base/arena.h"
#include "core/metadata/mirror/copied.h"

#define NO_PART SLICE_LIT("") // of a row that is about a whole topic, group or ACL
#define SYNC_NAMES_BYTES 280
#define SYNC_REFUSED_US 30000000 // before a source that has denied an optional request is asked again

struct sync_task;
struct kp_unknown_tags;

// A row as both clusters have it.
struct sync_row {
    struct copied_row newest;
    bool swapped;             // that is the source's, to which this cluster is the source
    struct slice own, theirs; // the two values; null if there is none
};

// NULL if neither cluster has it. Only in a round that `knows_copied`.
const struct sync_row *sync__row(struct sync_task *t, enum copied_kind kind, struct slice name,
                                 struct slice part);
// Sets this cluster's row, or deletes it for a null value. It counts at once, and is stored with the next
// step that stores.
void sync__remember(struct sync_task *t, enum copied_kind kind, struct slice name, struct slice part,
                    struct slice value);
// The value of a row that has nothing to remember. It is kept, empty, only to outweigh the source's.
struct slice sync__blank_row(struct sync_task *t, enum copied_kind kind, struct slice name);
// Marks an item of a request as this round's change, so that the controller stores the row with it, or
// refuses both.
void sync__tag_change(struct sync_task *t, struct kp_unknown_tags *tags, enum copied_kind kind,
                      struct slice name, struct slice value);
// Whether the item was refused because the round is out of date. That fails the round, but is no problem.
bool sync__is_outdated(struct sync_task *t, int16_t error);
void sync__forget_unstored(struct sync_task *t);

// As many names as fit a line. Start with zeros.
struct sync_names {
    char text[SYNC_NAMES_BYTES];
    size_t count, shown;
};
void sync_names_add(struct sync_names *names, struct slice name);
const char *sync_names_text(const struct sync_names *names, struct arena *arena); // "a, b and 3 more"

#endif
