// SPDX-License-Identifier: Apache-2.0
// Takes failed brokers out of their partitions where that needs more than one batch.
//
// A failed broker usually leaves its partitions in the batch that fences it. If the brokers of a zone did so
// one after the other, the leaders of the last would wait for the followers of all others, and a partition
// could be given to a broker that is about to be fenced. So they are fenced first. Each is then *departing*
// until it has left its last ISR, and steps of a bounded size take all of them out together: first where one
// of them leads, then where they only follow.
//
// The metadata alone says who is departing, so another controller goes on where this one stopped. Meanwhile
// a departing broker is never elected, and leaders treat it like any member of their ISRs, so it stays whole.
// If it returns, it keeps the places that it has not yet left.
#ifndef KRAFT_CONTROLLER_DEPARTURES_H
#define KRAFT_CONTROLLER_DEPARTURES_H

#include "core/controller/controller.h"
#include "core/metadata/fence_reason.h"

#define DEPARTURE_STEP_RECORDS 4000 // some tens of milliseconds of the quorum's loop

struct partition_change;

bool broker_is_departing(const struct image *img, const struct image_broker *b);
// Whether `b` is departing, and has yet to leave more ISRs than one batch can change.
bool departure_outlasts_batch(const struct image *img, const struct image_broker *b);
bool departures_pending(const struct image *img);
// Whether the brokers that are departing, silent or without a session are in more ISRs than a batch can
// change.
bool departures_exceed_batch(struct controller *c);
// Whether a broker that is fenced for this reason may leave its partitions afterwards.
bool departure_may_follow_fence(const struct image *img, enum fence_reason reason);
// Takes the departing members out of the ISR that `change` is about to write.
void departures_leave_isr(struct partition_change *change);
// Decides the next step. Call it again after any that has records.
void departures_step(struct controller *c, struct record_list *records);

#endif
