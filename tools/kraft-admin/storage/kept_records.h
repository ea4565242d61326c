// SPDX-License-Identifier: Apache-2.0
// What brokers or a log directory keep for an undo. No drain moves that, so it goes with them.
#ifndef KRAFT_TOOLS_ADMIN_KEPT_RECORDS_H
#define KRAFT_TOOLS_ADMIN_KEPT_RECORDS_H

#include "core/base/broker_list.h"
#include "tools/kraft-admin/session/admin.h"

// Set the first three, and zero the rest.
struct kept_records {
    enum { KEPT_BEFORE_DRAIN, KEPT_BEFORE_UNREGISTRATION } step;
    struct broker_list brokers; // that are to be removed
    const char *directory;      // or only this one of theirs, as the broker names it; NULL all
    int64_t bytes;              // that they keep, as far as they tell
    size_t last_copies;         // of the following, those that are certain
    json_t *entries;            // id -> {what, certain}: the history's entries of which they have a last copy
};

// A copy is the last if any others are on drained brokers or disks. Routine trims do not count. An entry
// that an earlier call has found stays while it can be undone, since a move hides removed records for a
// moment. Prints a warning if the cluster does not answer.
void kept_records_find(struct admin *a, struct kept_records *k);
// Prints what was found. A last copy fails no command: most deletions are meant, and a script would have to
// wait until their entries expire.
void kept_records_warn(struct admin *a, const struct kept_records *k);
// Ends a drain that called kept_records_find before its moves: warns, frees the findings, and returns
// `status`.
int kept_records_conclude_drain(struct admin *a, struct kept_records *k, int status);
void kept_records_fini(struct kept_records *k);

#endif
