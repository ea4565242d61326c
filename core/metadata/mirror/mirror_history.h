// SPDX-License-Identifier: Apache-2.0
// The history of a mirrored partition: which of its two sites wrote from which offset on.
//
// It is to two sites what the leader epochs are to two replicas. The promotion of a copy appends an entry,
// and a site that is cut to follow the other one takes over that one's history. Offsets need not rise, since
// a copy can be emptied and then promoted before it has caught up.
#ifndef KRAFT_METADATA_MIRROR_MIRROR_HISTORY_H
#define KRAFT_METADATA_MIRROR_MIRROR_HISTORY_H

#include "core/base/arena.h"
#include "core/base/types.h"

#define MIRROR_HISTORY_MAX 8 // the oldest entry makes room

enum mirror_site { SITE_HERE, SITE_PEER }; // as the site that stores the history sees them

// The epoch or the offset is -1 if a leader has yet to report it, or an earlier release has not stored it.
struct history_entry {
    enum mirror_site site;
    leader_epoch epoch; // of that site, at its promotion; 0 if it created the partition
    log_offset offset;  // of the first record that it wrote
    log_offset fork;    // of its promotion; above `offset` if that has left its older tail in the log
    time_ms newest;     // a later timestamp just below the fork is a sign of a restore; 0 unknown
};

struct mirror_history {
    int32_t count; // at least 1
    struct history_entry entries[MIRROR_HISTORY_MAX];
};

struct mirror_history mirror_history_created_by(enum mirror_site site);
void mirror_history_append(struct mirror_history *h, struct history_entry entry);
static inline struct history_entry mirror_history_last(const struct mirror_history *h)
{
    return h->entries[h->count - 1];
}

// Whether the site of `h` has followed the last writer in `other`, and was then promoted. Every promotion
// comes after the partition's creation.
bool mirror_history_continues(const struct mirror_history *h, const struct mirror_history *other);
// Where a site must cut its log to follow the promoted site `other`: at the entry by which one history
// continues the other. After a restore, only the batches can confirm it
// (core/replica_rules/mirror/log_comparison.h). -1: not known yet.
log_offset mirror_history_cut(const struct mirror_history *own, const struct mirror_history *other);

// The text, in rows and requests, is COUNT and then SITE EPOCH OFFSET FORK NEWEST for each entry.
struct slice mirror_history_text(const struct mirror_history *h, struct arena *arena);
// Takes a history off the front of a text. False: the text does not begin with one.
bool mirror_history_take(struct slice *text, struct mirror_history *out);

#endif
