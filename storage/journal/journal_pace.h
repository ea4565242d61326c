// SPDX-License-Identifier: Apache-2.0
// Decides how often a journal may sync, and how much of one log it takes, by the time of its syncs. Pure.
//
// Under load, each group sync could begin when the last has ended. On a cloud volume that takes 1 ms for a
// sync and allows 3,000 operations a second, the journal's writes and flushes would then use two thirds of
// them, and reads and the flushes of segments would queue. A pause only makes the next group larger.
//
// No disk tells its limit, but one that syncs quickly has operations to spare, and one at its limit stalls.
// So syncs begin three times their usual duration apart, and never need to be more than 2 ms apart. A disk
// whose syncs take that long gets no pause, and neither does a short burst.
#ifndef KRAFT_STORAGE_JOURNAL_PACE_H
#define KRAFT_STORAGE_JOURNAL_PACE_H

#include "core/base/types.h"

// All zeros at first.
struct journal_pace {
    uint64_t usual_ns;    // duration of a sync; it follows a rise sooner than a fall
    uint64_t quickest_ns; // of the last few thousand, which had no queue in front of it; 0 none yet
    mono_us spent_until;  // when the syncs so far would end at the allowed pace
};

void journal_pace_synced(struct journal_pace *p, mono_us began, mono_us ended);
mono_us journal_pace_pause_us(const struct journal_pace *p, mono_us now); // before the next sync; 0 none
// The journal writes a log's bytes a second time, and spares that log a sync of its own. The quicker a disk
// syncs, the fewer bytes are worth that.
uint64_t journal_pace_log_bytes_max(const struct journal_pace *p);

#endif
