// SPDX-License-Identifier: Apache-2.0
// Whether `kraft-admin undo` could take a change back, and for how long.
#ifndef KRAFT_IMPACT_UNDO_UNDO_OUTLOOK_H
#define KRAFT_IMPACT_UNDO_UNDO_OUTLOOK_H

#include "core/impact/impact.h"

// A new object with the keys `undo_ms` and `undo` of impact_assess. `only_stops`: the change removes no
// record.
json_t *undo_outlook(const struct impact_change *change, bool only_stops);
// The same for a reset that changes `replaced` of a group's offsets.
json_t *undo_outlook_of_reset(struct impact_undo undo, int64_t replaced);

#endif
