// SPDX-License-Identifier: Apache-2.0
// The term and the vote on disk: Kafka's `quorum-state` file, one line of JSON, version 0 (static) or 1
// (dynamic quorum), with a checksum that Kafka's readers skip.
//
// Written whole to `quorum-state.tmp`, synced, renamed, directory synced, before the vote is answered. A
// crash leaves the old file or the new one. `quorum-state.spare` is blank and keeps a block for the time when
// the disk is full.
#ifndef KRAFT_RAFT_QUORUM_STATE_H
#define KRAFT_RAFT_QUORUM_STATE_H

#include "core/base/err.h"
#include "raft/voter_set.h"
#include "storage/vfs.h"

// What a voter knows that its disk has forgotten, until the others have made up for it (returning.c).
enum quorum_loss { LOST_NOTHING, LOST_LOG, LOST_VOTE }; // LOST_VOTE includes the log

struct quorum_state {
    leader_epoch term;           // 0: the file is not there
    node_id voted;               // node id that this node voted for in `term`; -1 none
    struct uuid voted_directory; // its directory id (dynamic quorum)
    bool elected;  // `voted` is known to lead `term`. Kafka must not lead a term again that this node has led
    bool imported; // the Raft indexes on disk mean nothing, since Kafka has written here (positions.c)
    bool kafkas;   // Kafka wrote the file; `imported` is set too
    enum quorum_loss lost;
};

// ERR_NOTFOUND: no file (term 0, no vote). ERR_CORRUPT (also where the checksum does not fit),
// ERR_UNSUPPORTED (a version we do not know): never taken for a fresh node. Version 0 gives a zero directory
// id. On success, *voters (optional) has the node ids that a version 0 file lists, or is NULL.
int quorum_state_read(struct vfs *fs, const char *dir, struct quorum_state *out, struct voter_set **voters,
                      struct errmsg *msg);
// Whether Kraft did not write the directory last: the file is Kafka's, or neither it nor raft-mark
// exists.
bool quorum_state_is_kafkas(struct vfs *fs, const char *dir);
// `cluster_id` and `voters` go into version 0 only. On a full disk the text goes into the spare file, which
// takes the old one's place: a voter without space still votes.
int quorum_state_write(struct vfs *fs, const char *dir, bool dynamic, const char *cluster_id,
                       const struct voter_set *voters, const struct quorum_state *state, struct errmsg *msg);
// The same in two steps, without the spare file. The first changes nothing, and any other write undoes it.
int quorum_state_prepare(struct vfs *fs, const char *dir, bool dynamic, const char *cluster_id,
                         const struct voter_set *voters, const struct quorum_state *state,
                         struct errmsg *msg);
int quorum_state_commit(struct vfs *fs, const char *dir, struct errmsg *msg);

// Makes `quorum-state.spare`, whose blocks the next write on a full disk uses, where it is not there. The
// error matters to nobody: it is tried again.
int quorum_state_keep_spare(struct vfs *fs, const char *dir);

// Writes `dir/name` whole: to `name.tmp`, synced, renamed, directory synced.
int quorum_file_replace(struct vfs *fs, const char *dir, const char *name, struct slice text,
                        struct errmsg *msg);
// Reads `dir/name` into *out (mem_alloc, NUL-terminated). ERR_TOO_LARGE above `bytes_max`.
int quorum_file_read(struct vfs *fs, const char *dir, const char *name, size_t bytes_max, char **out,
                     struct errmsg *msg);

#endif
