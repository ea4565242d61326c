// SPDX-License-Identifier: Apache-2.0
// Keeps a follower from completing a compacted log whose gaps stand for records that were lost.
//
//   first leader   . . b c k=new     compaction has removed k=old at offset 1
//   follower       . . b             has copied that far
//   next leader    a k=old b c       was elected uncleanly, and lacks k=new
//
// The follower has nothing to truncate, and would join the ISR without any value for k. A crash in the middle
// of a full resync leaves the same. So a follower that ends below its reach watches for a loss below that
// offset, and then copies the log whole. An ordinary failover shows none of the signs.
#include "core/replica_rules/follower.h"

#include "core/record/batch.h"

// Not every controller records unclean elections, so the leader's log is evidence too: a later epoch has
// reused offsets below the reach, or its committed records end there.
static bool shows_loss(const struct follower_position *at, const struct follower_action *a)
{
    log_offset end = at->log_end;
    for (struct batch_iter it = batch_iter_of(a->records); batch_iter_next(&it);) {
        if (batch_base_offset(it.batch) < at->reach && batch_leader_epoch(it.batch) > at->reach_epoch)
            return true;
        end = batch_next_offset(it.batch);
    }
    return at->unclean_epoch > at->reach_epoch || (a->high_watermark <= end && end < at->reach);
}

void follower_check_reach(const struct follower_position *at, const struct follower_response *r,
                          struct follower_action *a)
{
    a->reach = r->reach;
    if (a->step != FOLLOWER_APPEND || at->log_end >= at->reach || at->epoch <= at->reach_epoch)
        return;
    if (r->log_start >= 0 && r->log_start <= at->log_end && shows_loss(at, a))
        *a = follower_full_resync(r->log_start, FOLLOWER_LACKS_REPLACED);
}
