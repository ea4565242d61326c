// SPDX-License-Identifier: Apache-2.0
// Recognizes the metadata log of an Apache Kafka controller that Kraft cannot continue.
#ifndef KRAFT_RAFT_KAFKA_QUORUM_H
#define KRAFT_RAFT_KAFKA_QUORUM_H

#include "core/base/err.h"
#include "storage/vfs.h"

// Call it before anything is opened; it only reads. `metadata_dir` is metadata.log.dir. ERR_UNSUPPORTED, with
// a message from foreign_error; or the error of a read that failed.
int kafka_quorum_check(struct vfs *fs, const char *metadata_dir, struct errmsg *msg);

#endif
