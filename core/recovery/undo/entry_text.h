// SPDX-License-Identifier: Apache-2.0
// An entry of the history (entries.h) in words. All texts are constant or in the arena.
#ifndef KRAFT_RECOVERY_UNDO_ENTRY_TEXT_H
#define KRAFT_RECOVERY_UNDO_ENTRY_TEXT_H

#include "core/recovery/undo/entries.h"

struct entry_text {
    struct slice type, state; // for scripts. The state is that of a stored event, or kept, or final
    struct slice subject;     // the topic or the group; null unless there is exactly one
    struct slice by;          // the principal; empty if nobody asked for it
    struct slice what;        // what has happened
    const char *next;         // what the operator can do
    time_ms until;            // when the entry ends by itself; -1 never
};

struct entry_text entry_text_of(const struct entry *e, struct arena *arena);
const char *entry_part_text(const struct entry_part *p, struct arena *arena); // empty if it has only files
// Says that brokers are missing from the facts, or have more than they list. NULL if neither is the case.
const char *entry_facts_gap(const struct entry_facts *facts, struct arena *arena);
bool entry_holds_cleanup(const struct entry *e); // of its topic, until it is accepted

#endif
