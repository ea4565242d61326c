// SPDX-License-Identifier: Apache-2.0
// The metadata follower's state; private to metadata_follower*.c.
#ifndef KRAFT_SERVER_METADATA_FOLLOWER_PRIV_H
#define KRAFT_SERVER_METADATA_FOLLOWER_PRIV_H

#include "core/base/logline.h"
#include "core/base/path.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/controller_client/metadata_follower.h"
#include "raft/voter_set.h"
#include "storage/log/log.h"
#include "storage/dir/log_dir.h"
#include "storage/vfs.h"

#define FOLLOWER_DIVERGED_RETRY_MS 2000 // between two attempts with a controller that lacks our records

// A snapshot that is being fetched into a `.part` file.
struct follower_snapshot {
    bool active;           // a fetch of it is under way
    log_offset end_offset; // its id
    leader_epoch epoch;    // its id
    uint64_t position;     // bytes that we have
    struct vfs_file *file; // where they are
    char *part, *path;     // names before and after
};

// The last batch that was replayed. Offset and epoch do not identify it, because a controller that was
// restored from a copy uses both again.
struct follower_last_batch {
    bool known;                // false: a snapshot came last, or nothing
    log_offset base;           // its first offset
    leader_epoch epoch;        // its own
    leader_epoch epoch_before; // of the record before it
    uint32_t crc;              // of its content
};

struct metadata_follower {
    struct metadata_follower_opts opts; // as given
    struct partition_log *plog;         // __cluster_metadata-0; NULL when following in memory
    char *path;                         // its directory
    struct image *image;                // of all that is in it
    struct voter_set *voters;           // of the last KRAFT_VOTERS record in it; NULL in a static quorum
    bool unconfirmed;                   // Kafka or a voter wrote the log last; its end may be uncommitted
    struct follower_last_batch last;    // for comparing logs
    uint32_t compared_on;               // the connection on which that is done; 0 none
    bool comparing;                     // the request asks for `last` again
    bool diverged;                      // the last comparison showed a difference
    unsigned stale_answers;             // in a row, from a leader whose term is below our epoch
    struct channel_request request;     // the one request
    bool in_flight;                     // it is with the channel
    bool stopping;                      // no more
    struct node_timer timer;            // next fetch after one that gave nothing
    leader_epoch quorum_epoch;          // named in requests; -1 unless the controllers are Kafka's
    unsigned commit_polls;              // fetches since one brought only uncommitted batches; else 0
    struct follower_snapshot snapshot;  // fetched
    uint64_t bytes_since_snapshot;      // replayed since the last snapshot, at the start too
    bool writing;                       // a snapshot of our own is being written
    uint64_t apply_errors;              // records that did not replay (Kafka's metadata-apply-error-count)
    struct log_limit waits;             // lines about a full disk or a lack of descriptors
};

void metadata_follower__replay(struct metadata_follower *mf, struct slice bytes);
void metadata_follower__publish(struct metadata_follower *mf);
void metadata_follower__fetch(struct metadata_follower *mf);               // unless one is under way
node_id metadata_follower__replica_id(const struct metadata_follower *mf); // for requests; -1: anonymous
// Before the log is changed. ERR_NOSPACE, ERR_BUSY or an error of the disk: it must not be.
int metadata_follower__claim(struct metadata_follower *mf, struct errmsg *msg);
void metadata_follower__confirm(struct metadata_follower *mf); // the controllers have gone on from its end
// The controller lacks what we have: tells the owner. `what` completes a sentence about the controller.
void metadata_follower__diverge(struct metadata_follower *mf, const char *what);
// Loads the newest snapshot in the directory; none is no error.
int metadata_follower__load_snapshot(struct metadata_follower *mf, struct errmsg *msg);
void metadata_follower__fetch_snapshot(struct metadata_follower *mf, log_offset end_offset,
                                       leader_epoch epoch);
void metadata_follower__drop_fetched(struct metadata_follower *mf);   // gives a half-fetched one up
void metadata_follower__maybe_snapshot(struct metadata_follower *mf); // writes one when enough was appended

#endif
