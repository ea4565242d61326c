// SPDX-License-Identifier: Apache-2.0
// The table of a node's thread pools. They are separate so that one kind of work cannot delay another.
//
// A pool has no thread before its first job, so owners create their pools at once.
#ifndef KRAFT_CONFIG_POOLS_H
#define KRAFT_CONFIG_POOLS_H

#include "core/base/node.h"

#define POOL_FLUSH_LANES 8 // concurrent syncs share the disk's cache flushes
#define POOL_REMOTE_READ_THREADS 288

enum pool_kind {
    POOL_RAFT_LOG,
    POOL_APPLY,
    POOL_FAILOVER,
    POOL_LOAD,
    POOL_READ,
    POOL_UNPACK,
    POOL_SHORT,
    POOL_LONG,
    POOL_JOURNAL,
    POOL_JOURNAL_FILE,
    POOL_FLUSH,
    POOL_SYNC_POINT,
    POOL_WRITE_BEHIND,
    POOL_FILES,
    POOL_DISK_CHECK,
    POOL_CLEANER,
    POOL_LOG_MOVE,
    POOL_SCRUBBER,
    POOL_VERIFY,
    POOL_REPAIR,
    POOL_RESYNC,
    POOL_REMOTE_READ,
    POOL_TIER,
    POOL_TIER_SCAN,
    POOL_TIER_LEASE,
    POOL_GROUP,
    POOL_SHARE,
    POOL_TXN,
    POOL_STATS,
    POOL_AUTOPILOT,
    POOL_HEALTH,
    POOL_CONSOLE,
    POOL_SCHEMAS,
    POOL_OAUTH,
    POOL_KERBEROS,
    POOL_LOGIN,
    POOL_TLS,
    POOL_NEXT_START,
    POOL_LOOKUP,
    POOL_KINDS
};

struct pool_spec {
    const char *name;   // of its threads
    unsigned threads;   // at most; 0: computed by the owner
    const char *size;   // for the manual: what follows `threads`, or how it is computed
    const char *reason; // for the manual
};
extern const struct pool_spec pool_specs[POOL_KINDS];

// Any thread. The pool ends with the node.
static inline struct node_pool *pool_create(struct node *n, enum pool_kind kind)
{
    return node_pool_create(n, pool_specs[kind].name, pool_specs[kind].threads);
}
static inline struct node_pool *pool_create_sized(struct node *n, enum pool_kind kind, unsigned threads)
{
    return node_pool_create(n, pool_specs[kind].name, threads);
}

#endif
