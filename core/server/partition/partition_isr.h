// SPDX-License-Identifier: Apache-2.0
// A leader's ISR: tracks its followers and proposes changes through broker_ops.propose_isr. Any thread.
//
// A proposal ends when an image brings a higher partition epoch, or with partition_isr_refused.
#ifndef KRAFT_SERVER_PARTITION_ISR_H
#define KRAFT_SERVER_PARTITION_ISR_H

#include "core/replica_rules/hand_over.h"
#include "core/server/partition/partition.h"

struct image;

// A follower fetched without divergence. Returns an enum kafka_error: a stale broker epoch is refused.
int16_t partition_fetched_by_locked(struct partition *p, const struct partition_read_args *args, time_ms now,
                                    struct wake_list *wl);
// Takes from the image which replicas may join the ISR, their broker epochs, racks and demotions, and the
// successor.
void partition_set_brokers(struct partition *p, const struct image *image, time_ms now, struct wake_list *wl);
// A follower reports that its disk has no room for the partition's next records.
void partition_follower_is_full(struct partition *p, broker_id id, time_ms now, struct wake_list *wl);
// Proposes to remove the followers that are silent, full, demoted, or lag for longer than
// replica.lag.time.max.ms.
void partition_review_isr(struct partition *p, time_ms now, struct wake_list *wl);
// Whether what was appended with acks=1 may be acknowledged before the followers have it (ack_lease.h).
bool partition_may_ack_locked(struct partition *p, time_ms now);
// Ends the waits for the followers that are no longer needed. Call it once a lease term while one lasts.
void partition_review_held(struct partition *p, time_ms now, struct wake_list *wl);
// Asks the controller to let another in-sync replica lead. False: this replica does not lead, `successor` is
// not in the ISR, or a proposal is under way. A controller of Kafka refuses.
bool partition_hand_over_locked(struct partition *p, broker_id successor);
// The same if this leader is demoted, and a better follower has all that was acknowledged.
void partition_leave_demoted_locked(struct partition *p);
// One pass over the partitions of a stopping broker. The caller sets the first two fields and zeroes the
// rest.
struct stop_review {
    int64_t waited_ms;           // since the stop began
    bool may_disqualify;         // the controllers know KP_TAG_DISQUALIFIES
    time_ms lock_deadline;       // shared by the locks that are busy; 0 before the first
    enum stop_progress progress; // of all partitions so far
    uint32_t alone;              // partitions that have just proposed to keep no other candidate
    uint32_t at_risk;            // partitions whose next leader may lack records, which nothing can prevent
};
// Makes the replica hold acks=1 from now on, and takes a leader's next step (hand_over.h). On a pool.
void partition_prepare_stop(struct partition *p, struct stop_review *review);
// The controller did not apply the proposal made at `partition_epoch`, and never will.
void partition_isr_refused(struct partition *p, int32_t partition_epoch, time_ms now, struct wake_list *wl);

#endif
