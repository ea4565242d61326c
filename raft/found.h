// SPDX-License-Identifier: Apache-2.0
// Founds a quorum offline: replaces a controller's metadata log by one snapshot with new voters and a new
// term.
//
// The term becomes the quorum's generation. Voters of an earlier one are refused in the handshake.
#ifndef KRAFT_RAFT_FOUND_H
#define KRAFT_RAFT_FOUND_H

#include "raft/quorum.h"
#include "storage/vfs.h"

struct raft_founding {
    // The state to begin with, without an open metadata transaction's records. NULL makes an empty member,
    // which gets the state from a leader; then only `term`, `dynamic`, `cluster_id` and `values` count.
    const struct image *image;
    log_offset
        end_offset;    // of the snapshot. Choose it above every copy, so that all brokers load the snapshot
    leader_epoch term; // above every term in use. An empty member may have 0, and learns it from its peers
    bool dynamic;      // kraft.version 1; the voters need directory ids and endpoints then
    const struct quorum_voter *voters;
    uint32_t voters_count;
    const char *cluster_id;     // text form
    const struct slice *values; // encoded records that an empty member goes by until then, as after a format
    uint32_t values_count;
    time_ms now; // for the snapshot's header
};

// `dir` is the __cluster_metadata-0 of a stopped controller, whose lock the caller holds. It may be missing
// or damaged. Its files move to a new subdirectory `replaced-N`, whose path `*kept` receives (mem_free; NULL
// if there were none; `kept` may be NULL). After a crash or an error, the directory has either its old
// content or, once raft_found_finish has run, the new one. Blocks. Errors: ERR_INVALID, and those of the vfs.
int raft_found(struct vfs *fs, const char *dir, const struct raft_founding *f, char **kept,
               struct errmsg *msg);

bool raft_found_is_unfinished(struct vfs *fs, const char *dir);
// Completes an interrupted raft_found, and does nothing if there is none. A starting controller calls it.
int raft_found_finish(struct vfs *fs, const char *dir, struct errmsg *msg);

#endif
