// SPDX-License-Identifier: Apache-2.0
// Keeps a follower from skipping tombstones and transaction markers that its leader has purged.
//
// A purge removes a tombstone or marker together with the records that it applies to, or after them. A
// follower that ends below a purged offset can therefore go on only if it has copied all it has from this
// very log, and nothing was purged meanwhile. No pass purges anything if it begins while a replica is outside
// the ISR, so a full resync completes unless the leader changes.
#include "core/replica/follower.h"

void follower_check_purged(struct follower_source *source, const struct follower_position *at,
                           const struct follower_response *r, struct follower_action *a)
{
    if (a->records.len == 0)
        return;
    a->purged_below = r->purged_below;
    if (a->step == FOLLOWER_RESTART || at->log_start == at->log_end || at->all_remote)
        *source = (struct follower_source){true, at->epoch, r->purge_count};
    else if (source->epoch != at->epoch || source->purge_count != r->purge_count)
        source->known = false;
    if (!source->known && at->log_end < r->purged_below)
        *a = follower_full_resync(
            r->log_start,
            "the leader has removed tombstones or transaction markers that this replica has not copied");
}
