// SPDX-License-Identifier: Apache-2.0
// Where the logs of two sites part, from the forks that their promotions have stored.
#ifndef KRAFT_METADATA_MIRROR_FORK_H
#define KRAFT_METADATA_MIRROR_FORK_H

#include "core/base/types.h"

struct mirror_fork {
    log_offset shared; // the other site's records end here; -1 unknown, or it never had a copy of them
    log_offset cut;    // from which it had copied them; -1 none
    bool waited;       // it copied nothing in its last round, and `shared` is of the round before
};
#define MIRROR_FORK_NONE ((struct mirror_fork){.shared = -1, .cut = -1})

// The offset at which the site with the fork `own` must cut its log to follow the promoted site `other`.
// Either may have been promoted last. In doubt the cut comes too early, which only lengthens the tail.
log_offset mirror_fork_meet(struct mirror_fork own, struct mirror_fork other);

#endif
