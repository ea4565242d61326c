// SPDX-License-Identifier: Apache-2.0
// Reads a copy of the metadata log without changing it: a controller's or a broker's, Kraft's or Kafka's.
#ifndef KRAFT_RAFT_INSPECT_H
#define KRAFT_RAFT_INSPECT_H

#include "raft/voter_set.h"
#include "storage/vfs.h"

struct image;

// Who wrote quorum-state last. Kafka's brokers have that file too, and Kraft's do not.
enum raft_writer { RAFT_WRITER_NONE, RAFT_WRITER_KRAFT, RAFT_WRITER_KAFKA };

// Of two copies of one history, the one with the higher (last_epoch, end_offset) is the more advanced.
struct raft_copy {
    enum raft_writer writer;
    log_offset start_offset;     // of the first segment; snapshot_end without one
    log_offset snapshot_end;     // of the newest readable snapshot; 0: none, or only the formatted one
    leader_epoch snapshot_epoch; // of that snapshot
    log_offset end_offset;       // after the last readable record, committed or not
    leader_epoch last_epoch;     // of that record; 0: there is none
    leader_epoch term;           // the highest of last_epoch, generation and quorum-state
    leader_epoch generation;     // term of the last recovery that this controller knows; 0: none
    bool dynamic;                // kraft.version is 1 at end_offset
    // The voters at end_offset; NULL: the copy does not name them. A static set may have node ids only.
    struct voter_set *voters;
    struct voter_set *first_voters; // the first dynamic set from the snapshot on; NULL: none
    int8_t zk_migration_state;      // the last ZkMigrationStateRecord; 0: none
    bool torn;                      // the log ends in an incomplete batch, as after a crash
    struct errmsg damage;           // the first damage found, which may hide later records; empty: none
    bool is_only_short;             // that damage is no more than a loss on record in quorum-state
    struct errmsg unread;           // the intact metadata records behind it, in words; empty: none
};

// `path` is a __cluster_metadata-0 directory or a snapshot file under its own name. If `image` is not NULL it
// receives a reference to the state at end_offset, in which a metadata transaction may be open. Blocks.
// ERR_NOTFOUND: there is no such path. ERR_AGAIN: call raft_found_finish first. ERR_UNSUPPORTED, ERR_INVALID
// or ERR_MALFORMED: an intact record cannot be replayed. ERR_CORRUPT: `path` is a damaged snapshot file.
// After an error there is nothing to release.
int raft_inspect(struct vfs *fs, const char *path, struct raft_copy *out, struct image **image,
                 struct errmsg *msg);
void raft_copy_fini(struct raft_copy *copy);

#endif
