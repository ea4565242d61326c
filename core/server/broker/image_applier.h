// SPDX-License-Identifier: Apache-2.0
// Applies metadata images to this broker's partitions, in order, on a thread other than the heartbeat loop.
//
// One image is applied at a time; of those that arrive meanwhile only the newest is kept. A step that blocks
// shows in the broker's `blocking_dir`. When the watchdog gives up a log directory:
// 1. The directory goes offline. The next heartbeat reports it and the controller moves its leaders.
// 2. The blocked thread is abandoned. Another one replaces the directory's partitions by offline ones and
//    applies the same image again, which skips what was done already.
// 3. If a data loop or a whole pool is still blocked one timeout later, the node stops.
#ifndef KRAFT_SERVER_IMAGE_APPLIER_H
#define KRAFT_SERVER_IMAGE_APPLIER_H

#include "core/base/list.h"
#include "core/server/broker/broker.h"

struct log_dir;

// The partitions follow `image` and the data loops are about to see it. Both arguments are borrowed.
typedef void image_applied_cb(void *data, struct image *image, const struct image_delta *delta);

// Everything but image_applier_free is called on `loop`, and so is `applied`.
struct image_applier *image_applier_create(struct broker *b, struct node_loop *loop, void *data,
                                           image_applied_cb *applied);
// Takes its own reference. An image that concerns no partition may be applied inside this call.
void image_applier_submit(struct image_applier *a, struct image *image);
// Gives up a hung directory. Does nothing if it is offline or the last one.
void image_applier_abandon(struct image_applier *a, struct log_dir *dir);
void image_applier_stop(struct image_applier *a); // starts nothing more and stops calling back
void image_applier_free(struct image_applier *a); // after the loops and pools have ended; NULL allowed

struct image_barrier {
    struct list_node link;                   // private
    void (*passed)(struct image_barrier *b); // called once, on the applier's loop; may free the barrier
};
// Calls `passed`, possibly at once, when the images submitted so far are applied. A stop ends the wait, and
// so does a disk that takes over a tenth of the stall timeout.
void image_applier_wait(struct image_applier *a, struct image_barrier *b);

#endif
