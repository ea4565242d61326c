// SPDX-License-Identifier: Apache-2.0
// The metadata log on a node without the controller role: fetched, kept on disk in Kafka's layout, replayed,
// handed on.
//
// Happy path: at the start the newest snapshot and the log behind it are replayed from disk; then the active
// controller is asked, with a long poll, for committed batches from the log end on; each is checked,
// appended, replayed, and the new image is handed on. Failures:
//  - the active controller cannot be reached: another one is asked meanwhile;
//  - the controller's log begins after our end: its newest snapshot is fetched in pieces into a file,
//  checked, loaded as a
//    whole image, and the log begins anew behind it;
//  - a batch that is damaged or does not go on where we are: thrown away, fetched again;
//  - a record that does not replay: logged and counted, the rest goes on (a broker must not die of one bad
//  record);
//  - the controller says that our end was never committed, or has another batch there (each new connection
//    fetches the last batch again): it has lost records, since we hold only what was committed. The owner is
//    told, and nothing is appended until a controller agrees with us or a recovery has taken place. (Where
//    our epoch is older than all that it knows it cannot tell, and names a newer snapshot);
//  - the same, but Apache Kafka wrote the log last, and its brokers store batches before they commit: the
//    log is kept aside as a stray one, and all is fetched again;
//  - what is on disk at the start is damaged: it is kept aside as a stray log, and all is fetched again;
//  - the disk fails: the node stops (the metadata directory is what it cannot do without).
// Belongs to the broker loop.
#ifndef KRAFT_SERVER_METADATA_FOLLOWER_H
#define KRAFT_SERVER_METADATA_FOLLOWER_H

#include "core/base/node.h"
#include "core/base/uuid.h"

struct controller_channel;
struct image;
struct log_dir;
struct log_sink;
struct metadata_follower;
struct vfs;
struct voter_set;

struct metadata_follower_opts {
    struct node *node;                  // the world
    struct node_loop *loop;             // broker loop
    struct log_sink *log;               // may be NULL
    struct vfs *fs;                     // disk
    struct log_dir *dir;                // log directory that the log is in; outlives this
    struct controller_channel *channel; // a line of its own
    node_id id;                         // node.id
    struct uuid directory_id;           // of `dir`
    const char *cluster_id;             // text form; outlives this
    uint32_t segment_bytes;             // metadata.log.segment.bytes
    uint32_t snapshot_bytes;            // metadata.log.max.record.bytes.between.snapshots
    struct node_pool *pool;             // writes snapshots
    bool existing;                      // the directory has such a log (or snapshot)
    bool clean;                         // it was stopped cleanly
    // A newer image; takes its own reference. `offset` = of the last record in it.
    void (*on_image)(void *data, struct image *image, log_offset offset);
    // The timestamp of a batch that was just fetched: a controller's wall clock has come this far. May be
    // NULL.
    void (*on_clock)(void *data, time_ms wall);
    // How the controller's log differs from ours; NULL when it agrees again. May be NULL.
    void (*on_compared)(void *data, const char *difference);
    // Whether a fetched snapshot may replace what we have. NULL: any may.
    bool (*admits)(void *data, const struct image *image);
    void *data; // first argument
};

// Replays what is on disk and begins to fetch; blocks on the disk. Errors: ERR_IO, ERR_CORRUPT (a damaged log
// that cannot be kept aside).
int metadata_follower_start(const struct metadata_follower_opts *opts, struct metadata_follower **out,
                            struct errmsg *msg);
// For a node whose directory `dir` belongs to its quorum member: goes on from an image (NULL: from the start)
// and stores nothing, except a snapshot while it is being fetched. Ignores the options about the local log.
// It does not tell Kafka's controllers its node id, because they would count the fetches as the voter's.
struct metadata_follower *metadata_follower_start_in_memory(const struct metadata_follower_opts *opts,
                                                            const char *dir, const struct image *from);
uint64_t metadata_follower_errors(const struct metadata_follower *mf); // records that did not replay
log_offset metadata_follower_end(const struct metadata_follower *mf);  // offset after what was replayed
// The voters of a dynamic quorum, valid until the end of the turn. NULL if the quorum is static, or if what
// was replayed so far does not name them.
const struct voter_set *metadata_follower_voters(const struct metadata_follower *mf);
// Stops fetching (its channel must be open still), closes the log. Blocks on the disk. Frees.
int metadata_follower_stop(struct metadata_follower *mf, struct errmsg *msg);

#endif
