// SPDX-License-Identifier: Apache-2.0
// The directory of kraft-server --dev: a temporary one, or one that is kept.
#ifndef KRAFT_TOOLS_SERVER_DEV_DATA_H
#define KRAFT_TOOLS_SERVER_DEV_DATA_H

#include <limits.h>
#include <sys/types.h>

#include "core/base/err.h"
#include "core/base/uuid.h"

struct dev_data {
    char path[PATH_MAX]; // absolute
    bool is_temporary;
    char cluster_id[UUID_TEXT_BYTES];
    int nodes; // of the cluster that is there; 0: there is none yet
    // Forked processes inherit this. While any has it open, a temporary directory stays and a kept one is
    // locked.
    int hold;
    pid_t remover; // of a temporary directory
};

// `kept` is NULL for a temporary directory. Forks. After a failure there is nothing to close.
int dev_data_open(struct dev_data *d, const char *kept, struct errmsg *msg);
int dev_data_claim(struct dev_data *d, int nodes, struct errmsg *msg); // for a new cluster, before its format
// Call it after the nodes have ended. False: a temporary directory is still there, which has been reported.
bool dev_data_close(struct dev_data *d);

#endif
