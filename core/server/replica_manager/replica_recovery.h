// SPDX-License-Identifier: Apache-2.0
// Opens the logs of all directories at the start, and recovers in parallel those that were not closed
// cleanly.
#ifndef KRAFT_SERVER_REPLICA_RECOVERY_H
#define KRAFT_SERVER_REPLICA_RECOVERY_H

#include "core/base/err.h"

struct replica_manager;

// Whether a log directory can be used.
struct dir_outcome {
    int err;           // 0: it can
    struct errmsg why; // else why not
};

// Puts the logs of each directory whose outcome is 0 into the manager's `stored`. A directory with a log that
// cannot be opened goes offline, and its outcome is set.
void replica_recover_all(struct replica_manager *m, struct dir_outcome *outcomes);

#endif
