// SPDX-License-Identifier: Apache-2.0
// Keeps a broker on one history of the metadata when controllers are lost, recovered or restored.
//
// The broker follows no controller whose term is below its fence. A recovery sets the fence before it reads
// the broker's copy, and so does the first image of a new generation (core/recovery/generation.h).
//
// The broker has diverged if the controllers lack metadata that it has acted on. Its metadata follower finds
// that in the log; the rest is found here, from the record of a recovery and the marks in its directories.
//  - A broker that serves logs an error, keeps its metadata and sends the controller nothing but fetches,
//    until these agree with it again. A recovery can read its copy meanwhile.
//  - A starting broker stops before it has changed any log, unless kraft.metadata.accept.older is set.
//
// Belongs to the broker loop.
#ifndef KRAFT_SERVER_METADATA_HISTORY_H
#define KRAFT_SERVER_METADATA_HISTORY_H

#include "core/base/node.h"

struct controller_channel;
struct image;
struct image_delta;
struct metadata_copy;
struct metadata_history;

struct metadata_history_opts {
    const struct server_config *config;
    struct node *node;
    struct node_loop *loop;
    struct node_pool *pool; // writes the marks
    struct vfs *fs;
    struct log_sink *log;
    struct replica_manager *replicas;
    // Where the broker keeps its channels to the controller, which it opens later.
    struct controller_channel *const *heartbeats, *const *forwards, *const *isr_changes, *const *metadata;
};

// Reads the marks, and fails if the broker cannot know its fence. Blocks; any thread.
int metadata_history_open(const struct metadata_history_opts *s, struct metadata_history **out,
                          struct errmsg *msg);
void metadata_history_stop(struct metadata_history *h);
void metadata_history_free(struct metadata_history *h); // after the loops have ended; NULL is allowed

// Applies the fence to a channel that the broker has just opened.
void metadata_history_guard(const struct metadata_history *h, struct controller_channel *channel);
// The broker's copy of the metadata log was not there at the start, so nothing confirms the controllers'.
void metadata_history_note_no_copy(struct metadata_history *h);

// Whether the broker may go on to this image.
bool metadata_history_admits(struct metadata_history *h, const struct image *image);
// Before the first image reaches the partitions; stops the node if that would harm them.
void metadata_history_check_start(struct metadata_history *h, const struct image *image);
void metadata_history_applied(struct metadata_history *h, const struct image_delta *delta);
// What the metadata follower has found: how the controller's log differs, or NULL if it agrees.
void metadata_history_compared(struct metadata_history *h, const char *difference);

// The newest image that was admitted, borrowed; NULL none.
const struct image *metadata_history_image(const struct metadata_history *h);
// Fills in the broker's part of a copy.
void metadata_history_describe(const struct metadata_history *h, struct metadata_copy *copy);
// Raises the fence and calls `stored` once it is on disk, or with the error. One call at a time.
void metadata_history_fence(struct metadata_history *h, leader_epoch term, void *data,
                            void (*stored)(void *data, int err));

#endif
