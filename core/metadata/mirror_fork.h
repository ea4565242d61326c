// SPDX-License-Identifier: Apache-2.0
// Where the logs of two sites part, from the forks that their promotions have stored.
//
// They part where the site that copied last stopped copying. Offsets cannot tell which site that is, because
// a copy can be emptied or lag behind. So a fork is named by its leader epoch, and each cut stores the name
// of the fork that it follows.
#ifndef KRAFT_METADATA_MIRROR_FORK_H
#define KRAFT_METADATA_MIRROR_FORK_H

#include "core/base/types.h"

struct kp_describe_mirrors_response_partition;

// The end of the last round in which a site has copied a partition.
struct mirror_fork {
    log_offset shared;     // the other site's records end here; -1 unknown, or it never had a copy of them
    log_offset cut;        // from which it had copied them; -1 none. It stands in for an unknown `followed`
    leader_epoch epoch;    // of that promotion; 0 if the partition was added after it, -1 unknown
    leader_epoch followed; // the other site's `epoch` when that round began; -1 none or unknown
    leader_epoch copied;   // the other site's last leader epoch of which it has records; -1 unknown
    bool waited;           // the site has been promoted again since, without having copied
};
#define MIRROR_FORK_NONE                                                                                     \
    ((struct mirror_fork){.shared = -1, .cut = -1, .epoch = -1, .followed = -1, .copied = -1})

struct mirror_fork mirror_fork_reported(const struct kp_describe_mirrors_response_partition *p);
// Whether the site of `fork` has copied from the other one after that one's fork.
bool mirror_fork_is_later(struct mirror_fork fork, struct mirror_fork other);
// The offset at which the site with the fork `own` must cut its log to follow the promoted site `other`.
// Either may have been promoted last. -1: the fork that counts is not stored yet.
log_offset mirror_fork_meet(struct mirror_fork own, struct mirror_fork other);

// A site that has lost records since they were copied has given their offsets to others, in later epochs. So
// its cut is no higher than the end of this epoch in its own log. -1: there is no such bound.
leader_epoch mirror_fork_bounding_epoch(struct mirror_fork own, struct mirror_fork other);
// `epoch_end` is the answer of OffsetForLeaderEpoch, and -1 if the log has not come to that epoch.
log_offset mirror_fork_bound(log_offset cut, log_offset epoch_end, log_offset log_start);

#endif
