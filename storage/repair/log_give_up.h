// SPDX-License-Identifier: Apache-2.0
// Turns a given-up range of a log into a gap.
//
// The range is first marked as damaged, also where its batches are intact. A patch (log_patch.h) then fills
// that with batches that hold no records, and keeps the old bytes in a cutoff file. The last offset of the
// damage always gets such a batch. So readers and followers pass the gap, and the log keeps its end.
//
// All calls are slow and take the owner's locks themselves. ERR_CANCELED: the log is gone or not loaded.
#ifndef KRAFT_STORAGE_LOG_GIVE_UP_H
#define KRAFT_STORAGE_LOG_GIVE_UP_H

#include "core/record/given_up_range.h"
#include "storage/repair/log_patch.h"

// Sets *is_gap if the log has neither records nor damage in the range.
int plog_is_gap(const struct plog_owner *owner, const struct given_up_range *range, bool *is_gap,
                struct errmsg *msg);
// Marks the range as damaged where it still has records, and sets *changed if any of that damage is new.
int plog_mark_damaged(const struct plog_owner *owner, const struct given_up_range *range, bool *changed,
                      struct errmsg *msg);
// Instead of plog_patch_add, if plog_patch_next lies in the range: covers the rest of it, as far as the
// damage reaches. ERR_NOTFOUND: it does not lie in the range. After any other error, abort the patch.
int plog_patch_give_up(struct plog_patch *patch, const struct given_up_range *range, struct errmsg *msg);

#endif
