// SPDX-License-Identifier: Apache-2.0
// Keeps for an undo what retention deletes only because of a jump of the clock, or of old timestamps.
//
// To the history, such a deletion is a trim by EVENT_BY_RETENTION. A pass of retention that finds such
// segments leaves them and has them reported. A later pass finds their range in the image and deletes them,
// and from there on they are kept like those of any trim. A report that fails is dropped, since the next pass
// repeats it.
#ifndef KRAFT_SERVER_PREMATURE_EXPIRY_H
#define KRAFT_SERVER_PREMATURE_EXPIRY_H

#include "core/base/arena.h"
#include "core/base/types.h"

struct kp_report_history_request;
struct partition;
struct premature_expiries;

struct premature_expiries *premature_expiries_create(void);
void premature_expiries_destroy(struct premature_expiries *all);

// Up to where the leader may delete such segments. INT64_MAX also if nothing can be kept.
log_offset premature_expiry_limit_locked(const struct partition *p, time_ms now);
// Has the offsets from the log start up to `to` reported.
void premature_expiry_add_locked(struct premature_expiries *all, const struct partition *p, log_offset to);
// Fills the next report, which is of one topic. False: none is due.
bool premature_expiry_take(struct premature_expiries *all, struct kp_report_history_request *out,
                           struct arena *arena);

#endif
