// SPDX-License-Identifier: Apache-2.0
// The end of a former leader's log for which that leader has acknowledged nothing, with any acks.
#ifndef KRAFT_REPLICA_UNACKNOWLEDGED_TAIL_H
#define KRAFT_REPLICA_UNACKNOWLEDGED_TAIL_H

#include "core/base/types.h"

struct unacknowledged_tail {
    leader_epoch next_epoch; // the one after its leadership; 0: no such tail is known
    log_offset from;         // it has written all records from here on itself, and committed none of them
};

#endif
