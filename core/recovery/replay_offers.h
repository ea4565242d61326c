// SPDX-License-Identifier: Apache-2.0
// Which of the records that are set aside an operator should replay after a loss.
//
// An offer has only records that the partition lacks, and no record is in two offers.
#ifndef KRAFT_RECOVERY_REPLAY_OFFERS_H
#define KRAFT_RECOVERY_REPLAY_OFFERS_H

#include "core/controller/loss/losses.h"
#include "storage/log/cutoff.h"

// A stray directory, a cutoff file, or all files of one truncation.
struct replay_source {
    enum aside_reason reason;
    time_ms time;                         // when it was set aside
    log_offset first, end;                // of its batches; 0 and INT64_MAX where that is not known
    leader_epoch first_epoch, last_epoch; // the same; -1 not known
    leader_epoch fork_epoch;              // the leader's highest epoch up to that last one
    log_offset fork;                      // where that ends in the leader's log; -1 not known
    log_offset from, to;                  // the offer, without `to`; both 0: none
    void *data;                           // the caller's
};

// For one partition, whose leader's log begins at `log_start` (-1 not known). Doubts get no offer: nothing
// says that their records were acknowledged, so producers may have sent them again.
void replay_offers_make(const struct record_loss *losses, size_t losses_count, log_offset log_start,
                        struct replay_source *sources, size_t count);

#endif
