// SPDX-License-Identifier: Apache-2.0
// The name, size and reason of each pool. tools/generate/pools_manual.c prints them for the manual.
#include "core/config/pools.h"

const struct pool_spec pool_specs[POOL_KINDS] = {
    [POOL_RAFT_LOG] = {"raft-log", 1, "", "Writes and syncs the metadata log in order."},
    [POOL_APPLY] = {"apply", 0, "Two per log directory, less one",
                    "Applies metadata changes to the replicas, so that a stuck disk delays no heartbeat."},
    [POOL_FAILOVER] =
        {"failover", 0, "One per core, from 2 to 16",
         "Loads and truncates logs and reviews the ISR, so that lagging readers cannot delay a failover."},
    [POOL_LOAD] = {"load", 0, "One per two cores, from 2 to 16", "Loads coordinators from their logs."},
    [POOL_READ] = {"read", 0, "One per core, at least 4 per log directory",
                   "Reads indexes and records that are not in the page cache, and searches by time."},
    [POOL_UNPACK] = {"unpack", 0, "One per core", "Validates and recompresses large compressed batches."},
    [POOL_SHORT] = {"short", 0, "One per two cores, from 2 to 8", "Writes checkpoints."},
    [POOL_LONG] = {"long", 1, "", "Applies retention and deletes files, so that checkpoints do not wait."},
    [POOL_JOURNAL] = {"journal", 1, "per log directory", "Writes the [journal](journal.md)."},
    [POOL_JOURNAL_FILE] = {"journal-file", 1, "per log directory", "Creates, frees and removes the journal."},
    [POOL_FLUSH] = {"flush", POOL_FLUSH_LANES + 1, "per log directory", "Syncs logs."},
    [POOL_SYNC_POINT] = {"sync-point", 1, "per log directory",
                         "Takes [sync points](storage.md#sync-points)."},
    [POOL_WRITE_BEHIND] = {"write-behind", 1, "per log directory", "Hands appends to the disk."},
    [POOL_FILES] =
        {"files", 2, "per log directory",
         "Creates the segment files that appends wait for. One thread also renames the directories of "
         "deleted replicas."},
    [POOL_DISK_CHECK] = {"disk-check", 0, "One per log directory",
                         "Tests whether a busy disk still responds."},
    [POOL_CLEANER] = {"cleaner", 16, "", "Compacts logs."},
    [POOL_LOG_MOVE] = {"log-move", 1, "", "Moves logs between directories."},
    [POOL_SCRUBBER] =
        {"scrubber", 1, "",
         "Checks logs for damage and deleted files, in the background and for `partitions verify`."},
    [POOL_VERIFY] = {"verify", 1, "", "Checks suspected ranges, which readers may be waiting for."},
    [POOL_REPAIR] = {"repair", 4, "", "[Repairs](repair.md) damaged logs."},
    [POOL_RESYNC] = {"realign", 8, "",
                     "Reads the remote tier for replicas that [restart at its end](tiering.md#replicas) or "
                     "are about to delete local segments."},
    [POOL_REMOTE_READ] =
        {"remote-read", POOL_REMOTE_READ_THREADS, "",
         "Downloads into the [read cache](data-path.md#remote-reads), and lists the store for a restore."},
    [POOL_TIER] = {"tier", 0, "`remote.log.manager.copier.thread.pool.size`",
                   "Uploads and deletes remote segments."},
    [POOL_TIER_SCAN] = {"tier-scan", 1, "", "Measures the upload backlog, even while the store hangs."},
    [POOL_TIER_LEASE] =
        {"tier-presence", 1, "",
         "Writes and reads the objects that reveal a [clone of the cluster](tiering.md#presence)."},
    [POOL_GROUP] = {"group", 1, "", "Matches regex subscriptions."},
    [POOL_SHARE] = {"share", 1, "", "Reserved for the share coordinator."},
    [POOL_TXN] = {"txn", 1, "", "Matches the patterns of ListTransactions."},
    [POOL_STATS] = {"stats", 4, "",
                    "Reports on replicas and lag, so that monitoring delays no flush or read."},
    [POOL_AUTOPILOT] =
        {"autopilot", 1, "",
         "The active controller plans replica moves here, so that planning delays no heartbeat."},
    [POOL_HEALTH] = {"health", 1, "",
                     "Checks the cluster's health on a controller, so that no heartbeat waits."},
    [POOL_CONSOLE] = {"console", 1, "",
                      "Checks the console's logins, and unpacks and searches records for it."},
    [POOL_SCHEMAS] = {"schemas", 1, "",
                      "Loads schemas for the console, so that a slow registry blocks no page."},
    [POOL_OAUTH] = {"oauth", 1, "per source", "Fetches key sets and tokens."},
    [POOL_KERBEROS] = {"kerberos", 1, "per listener", "Fetches the node's tickets from the KDC."},
    [POOL_LOGIN] = {"login", 2, "", "Checks Kerberos tickets, and derives the keys of delegation tokens."},
    [POOL_TLS] = {"tls", 1, "", "Reloads key stores and trust stores."},
    [POOL_NEXT_START] = {"next-start", 1, "",
                         "Checks whether the node could start again after a config file has changed."},
    [POOL_LOOKUP] = {"lookup", 1, "", "Resolves the host names in connection limits."},
};
