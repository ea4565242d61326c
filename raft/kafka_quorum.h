// SPDX-License-Identifier: Apache-2.0
// Takes over the metadata log of an Apache Kafka controller, which keeps its log, term and vote.
#ifndef KRAFT_RAFT_KAFKA_QUORUM_H
#define KRAFT_RAFT_KAFKA_QUORUM_H

#include "core/base/err.h"
#include "storage/vfs.h"

struct raft_copy;

// Whether a controller can start on `metadata_dir`, which is metadata.log.dir, as far as Kafka's files go. It
// only reads. ERR_UNSUPPORTED: a migration from ZooKeeper is unfinished, or a record is unknown. ERR_CORRUPT:
// the log is damaged. Other errors are those of raft_inspect.
int kafka_quorum_check(struct vfs *fs, const char *metadata_dir, struct errmsg *msg);

// Prepares `dir`, a __cluster_metadata-0 that Kafka wrote last, for loading. Kafka can still run on it
// afterwards, and it may be repeated. The import is complete once the caller has rewritten quorum-state.
// Blocks.
int kafka_quorum_import(struct vfs *fs, const char *dir, time_ms now, struct errmsg *msg);
// The part of that which changes files, for any undamaged log without Raft indexes. `copy` is what it holds.
int kafka_quorum_prepare(struct vfs *fs, const char *dir, const struct raft_copy *copy, time_ms now,
                         struct errmsg *msg);

#endif
