// SPDX-License-Identifier: Apache-2.0
// The generation of a quorum: the term in which it was last founded by a recovery, or 0.
//
// `raft-generation` holds one line, "TERM CRC", where CRC is the CRC-32C of the digits of TERM. It is a file
// of its own so that it outlasts a stay with Apache Kafka, which rewrites quorum-state.
#ifndef KRAFT_RAFT_GENERATION_H
#define KRAFT_RAFT_GENERATION_H

#include "storage/vfs.h"

// A missing file means 0. Errors: ERR_CORRUPT, and those of the vfs.
int generation_read(struct vfs *fs, const char *dir, leader_epoch *out, struct errmsg *msg);
int generation_write(struct vfs *fs, const char *dir, leader_epoch generation, struct errmsg *msg);

#endif
