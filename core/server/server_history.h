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
#ifndef KRAFT_SERVER_SERVER_HISTORY_H
#define KRAFT_SERVER_SERVER_HISTORY_H

#include "core/base/node.h"

struct controller_channel;
struct image;
struct image_delta;
struct metadata_copy;
struct server;
struct server_history;

struct server_history *server_history_create(struct server *s); // reads the marks; blocks; any thread
void server_history_stop(struct server_history *h);
void server_history_free(struct server_history *h); // after the loops have ended; NULL is allowed

// Applies the fence to a channel that the broker has just opened.
void server_history_guard(const struct server_history *h, struct controller_channel *channel);
// The broker's copy of the metadata log was not there at the start, so nothing vouches for the controllers'.
void server_history_note_no_copy(struct server_history *h);

// Whether the broker may go on to this image.
bool server_history_admits(struct server_history *h, const struct image *image);
// Before the first image reaches the partitions; stops the node if that would harm them.
void server_history_check_start(struct server_history *h, const struct image *image);
void server_history_applied(struct server_history *h, const struct image_delta *delta);
// What the metadata follower has found: how the controller's log differs, or NULL if it agrees.
void server_history_compared(struct server_history *h, const char *difference);

// The newest image that was admitted, borrowed; NULL none.
const struct image *server_history_image(const struct server_history *h);
// Fills in the broker's part of a copy.
void server_history_describe(const struct server_history *h, struct metadata_copy *copy);
// Raises the fence and calls `stored` once it is on disk, or with the error. One call at a time.
void server_history_fence(struct server_history *h, leader_epoch term, void *data,
                          void (*stored)(void *data, int err));

#endif
