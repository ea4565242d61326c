// SPDX-License-Identifier: Apache-2.0
// Passes a metadata log between a node's broker and its controller when process.roles changes.
//
// Both use __cluster_metadata-0, but a broker keeps no Raft indexes and no sync mark. So a controller imports
// what a broker has written, as it does Kafka's files. The broker in turn leaves quorum-state alone, because
// the node may still be a voter. `dir` is that directory, and every function blocks.
#ifndef KRAFT_RAFT_BROKER_COPY_H
#define KRAFT_RAFT_BROKER_COPY_H

#include "raft/quorum_state.h"

// ---- for the broker ----
// Whether Kraft's controller wrote the log last, so that its end may not be committed.
bool broker_copy_is_unclaimed(struct vfs *fs, const char *dir);
// Removes the epoch file of an earlier broker from such a log: the controller has not kept it up.
int broker_copy_forget_epochs(struct vfs *fs, const char *dir, struct errmsg *msg);
int broker_copy_claim(struct vfs *fs, const char *dir, struct errmsg *msg); // before its first change
// Puts the term and vote of a log that was given up beside the new one, and records the loss.
int broker_copy_keep_vote(struct vfs *fs, const char *dir, struct quorum_state state, struct errmsg *msg);

// ---- for the controller ----
// Whether a broker wrote the log last. False for a voter on `directory_id` that lacks its quorum-state.
bool broker_copy_exists(struct vfs *fs, const char *dir, struct uuid directory_id);
// Prepares the log for loading, and may be repeated. ERR_CORRUPT: it is damaged, and is left as it is.
int broker_copy_import(struct vfs *fs, const char *dir, time_ms now, struct errmsg *msg);
int broker_copy_release(struct vfs *fs, const char *dir, struct errmsg *msg); // once quorum-state is written

#endif
