// SPDX-License-Identifier: Apache-2.0
// Finds out, whenever the files that a start reads or their validity change, whether the next start would
// fail.
#ifndef KRAFT_TOOLS_SERVER_NEXT_START_H
#define KRAFT_TOOLS_SERVER_NEXT_START_H

#include "core/base/mutex.h"
#include "core/base/node.h"
#include "core/health/start_check.h"
#include "net/tls/chain.h"
#include "storage/format/meta_properties.h"
#include "tools/kraft-server/options.h"

struct server_config;

struct next_start {
    struct start_check check; // first member; for server_opts
    const struct options *options;
    const struct server_config *running;
    struct meta_dir *dirs; // as the running node found them
    uint32_t dirs_count;
    struct node_loop *loop;
    struct node_pool *pool;
    struct node_task start;
    struct node_timer timer;
    struct node_job job;

    // on the pool
    bool rereads;                // the configuration is a file, and no pipe
    struct server_config *saved; // what that file has now; NULL: `running`, or it is invalid
    uint64_t seen, checked;      // fingerprints of the files at the last look, and at the last check
    struct chain_period period;  // in which the last check holds for the certificates
    unsigned looks_to_retry;     // counts after a failure, whose cause may be elsewhere, and for a token file

    struct mutex lock;
    struct errmsg failure; // under the lock; empty: none
};

// Before the server is created. `options` and `running` outlive it. `period` is that of its certificates.
void next_start_init(struct next_start *n, const struct options *options, const struct server_config *running,
                     const struct meta_dirs *dirs, struct chain_period period);
void next_start_watch(struct next_start *n, struct node_loop *loop);
void next_start_fini(struct next_start *n); // after the loops and pools have ended

#endif
