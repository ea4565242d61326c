// SPDX-License-Identifier: Apache-2.0
// The rank of every kind of mutex.
//
// A thread may wait for a mutex only if it stands below all that the thread holds, so never for a second one
// of the same kind. A mutex that is only zeroed, or a plain pthread mutex, is a LOCK_LEAF.
#ifndef KRAFT_BASE_LOCK_RANK_H
#define KRAFT_BASE_LOCK_RANK_H

// clang-format off
#define LOCK_RANKS(X) \
    X(LOCK_SHARE_SESSIONS, "a stripe of the share sessions") \
    X(LOCK_FETCH_SESSIONS, "the table of fetch sessions") \
    X(LOCK_FETCH_SESSION_SHARD, "a shard of the fetch sessions") \
    X(LOCK_ADMISSION, "the connection limits") \
    X(LOCK_QUOTA_LEDGER, "the quota ledger") \
    X(LOCK_QUOTA_USAGE, "one entity's quota usage") \
    X(LOCK_SHARE_PARTITION, "a share partition") \
    X(LOCK_SHARE_PARTITIONS, "the table of share partitions") \
    X(LOCK_FETCHER_ROUTES, "the fetchers' routes") \
    X(LOCK_FLUSH_TOGETHER, "the marks of a directory's logs for one sync") \
    X(LOCK_PARTITION_IO, "a partition's io_lock") \
    X(LOCK_PARTITION, "a partition") \
    X(LOCK_LOG_LOAN, "the loan of an idle log") \
    X(LOCK_JOURNAL, "a log directory's journal") \
    X(LOCK_LOG_DIR_WRITER, "a log directory's checkpoint writer") \
    X(LOCK_LOG_DIR_SYNCED, "the sync of a log directory's sync notes") \
    X(LOCK_LOG_DIR, "a log directory") \
    X(LOCK_LOG_DIR_SYNC_ALL, "the sync of a log directory's file system") \
    X(LOCK_REPLICAS, "the table of replicas") \
    X(LOCK_REMOTE_CACHE_NAMES, "the names of the remote cache's files") \
    X(LOCK_REMOTE_CACHE, "the remote cache") \
    X(LOCK_WATCH_SET, "a fetch session's watch set") \
    X(LOCK_FLUSH_QUEUE, "a directory's flush queue") \
    X(LOCK_WRITE_BEHIND, "a directory's write-behind queue") \
    X(LOCK_RETENTION_CLOCK, "the retention clock") \
    X(LOCK_LOG_MOVER, "the log mover") \
    X(LOCK_TIER_RESYNCER, "the realigner") \
    X(LOCK_SCRUBBER, "the scrubber") \
    X(LOCK_TIER, "the tier's tasks") \
    X(LOCK_SCHEDULER, "a scheduler") \
    X(LOCK_THROTTLE, "a throttle") \
    X(LOCK_LATENCY_METER, "the partitions whose copies are timed") \
    X(LOCK_FAILURE_DETECTOR, "the failure detector") \
    X(LOCK_LIVENESS_CHECK, "the roll call client") \
    X(LOCK_REACH, "the reachability of other nodes") \
    X(LOCK_SUSPECTS, "the suspected leaders") \
    X(LOCK_VOTER_DIRECTORY, "the voters' addresses") \
    X(LOCK_SHARED_DELTAS, "the coordinators' image delta") \
    X(LOCK_PATTERN_TABLE, "a coordinator's families of names") \
    X(LOCK_IMAGE_MAIL, "the controller's image for the broker") \
    X(LOCK_IMAGE, "the published image") \
    X(LOCK_STALL_GUARD, "a stall guard") \
    X(LOCK_TRAFFIC, "the topics' traffic counters") \
    X(LOCK_REQUEST_STATS, "the clients' software names") \
    X(LOCK_PROBES, "the answers to HTTP probes") \
    X(LOCK_LOGIN_REFRESH, "a tool's fetch of a token or ticket") \
    X(LOCK_SASL_CLIENT, "a SCRAM client's keys") \
    X(LOCK_OAUTH_SOURCE, "a key set or token") \
    X(LOCK_CERTIFICATES, "a listener's certificates") \
    X(LOCK_STORE, "the object store's counters") \
    X(LOCK_S3_CREDENTIALS, "the S3 credentials") \
    X(LOCK_S3_SESSIONS, "the idle S3 sessions") \
    X(LOCK_METRICS, "the list of metrics") \
    X(LOCK_LOGGERS, "the log levels") \
    X(LOCK_DISK_STATS, "a directory's sync statistics") \
    X(LOCK_FILE_CACHE, "the file cache") \
    X(LOCK_CHUNK_HEAP, "a loop's chunk heap") \
    X(LOCK_CHUNK_POOL, "the chunk pool") \
    X(LOCK_LEAF, "a file slot, a pool's queue, the node's lists or the log's queue")
// clang-format on

#define LOCK_RANK_NAME(name, guards) name,
enum lock_rank { LOCK_RANKS(LOCK_RANK_NAME) };

#endif
