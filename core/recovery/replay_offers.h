// SPDX-License-Identifier: Apache-2.0
// Which of the records that are set aside an operator should replay after a loss.
//
// An offer has only records that the partition lacks, and no record is in two offers.
#ifndef KRAFT_RECOVERY_REPLAY_OFFERS_H
#define KRAFT_RECOVERY_REPLAY_OFFERS_H

#include "core/controller/loss/losses.h"
#include "storage/aside/log_aside.h"

// A stray directory, a cutoff file, or all files of one truncation.
struct replay_source {
    enum aside_reason reason;
    time_ms time;                     // when it was set aside
    log_offset first, end;            // of its batches; 0 and INT64_MAX where that is not known
    const struct aside_epoch *epochs; // the last ones of its batches, in order
    size_t epochs_count;
    log_offset fork;     // where its log leaves the leader's; -1 not known
    log_offset from, to; // the offer, without `to`; both 0: none
    void *data;          // the caller's
};

// Tells the leader's highest epoch up to `epoch`, and where that ends in its log. False: no answer.
typedef bool replay_ask_leader(void *data, leader_epoch epoch, struct aside_epoch *answer);
// The fork of a source: the end of the last epoch that it shares with the leader. Where they share none, that
// is only a bound.
log_offset replay_find_fork(const struct replay_source *s, replay_ask_leader *ask, void *data);

// For one partition, whose leader's log begins at `log_start` (-1 not known). Possible losses get no offer:
// nothing says that their records were acknowledged, so producers may have sent them again.
void replay_offers_make(const struct record_loss *losses, size_t losses_count, log_offset log_start,
                        struct replay_source *sources, size_t count);

#endif
