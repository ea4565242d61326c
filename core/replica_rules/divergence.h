// SPDX-License-Identifier: Apache-2.0
// Whether a fetch comes from a log that has left the leader's (KIP-595).
#ifndef KRAFT_REPLICA_DIVERGENCE_H
#define KRAFT_REPLICA_DIVERGENCE_H

#include <stdbool.h>

#include "core/base/types.h"

// Where a leader epoch ends in one log.
struct epoch_end {
    leader_epoch epoch;
    log_offset offset;
};

// `fetched` is the last epoch and the offset of the fetch. `own` is the newest epoch of the leader's log that
// is not above that one.
bool divergence_exists(struct epoch_end fetched, struct epoch_end own);

#endif
