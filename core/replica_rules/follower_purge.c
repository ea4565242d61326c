// SPDX-License-Identifier: Apache-2.0
// Keeps a follower from skipping tombstones and transaction markers that its leader has purged.
//
// A purge removes a tombstone or marker together with the records that it applies to, or after them. A
// follower that ends below a purged offset can therefore go on only if it has none of those records:
//  - It has copied all it has from this very log, and nothing was purged meanwhile.
//  - Or its sources were compacted beyond everything that led to this leader's purges. Its log stores that
//    offset, so this outlasts a restart and a change of leader.
// No pass purges anything if it begins while a replica is outside the ISR, so a full resync completes.
#include "core/replica_rules/follower.h"

static bool needs_nothing_purged(const struct follower_position *at, const struct follower_response *r)
{
    return r->reach.is_told && r->purged_below <= at->clean_offset &&
           r->reach.purge_below <= at->clean_offset;
}

void follower_check_purged(struct follower_source *source, const struct follower_position *at,
                           const struct follower_response *r, struct follower_action *a)
{
    bool is_below_purge = at->log_end < r->purged_below;
    if (a->records.len == 0 && !(a->step == FOLLOWER_APPEND && is_below_purge))
        return;
    a->purged_below = r->purged_below;
    if (a->step == FOLLOWER_RESTART || at->log_start == at->log_end || at->all_remote)
        *source = (struct follower_source){true, at->epoch, r->purge_count};
    else if (source->epoch != at->epoch || source->purge_count != r->purge_count)
        source->known = false;
    if (at->is_idle && a->records.len > 0) // the records only make it load the log, and are fetched again
        return;
    if (!source->known && is_below_purge && !needs_nothing_purged(at, r))
        *a = follower_full_resync(
            r->log_start,
            "the leader has removed tombstones or transaction markers that this replica has not copied");
}
