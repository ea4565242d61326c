// SPDX-License-Identifier: Apache-2.0
// Tells a fetch session which of its partitions changed, so that a fetch reads only those.
//
// partition_read arms a watch under the same lock as the read, so no change is missed. A change puts the
// watch on its set's ready list and may wake the fetch that is parked on the set. Unless a fetch goes on
// waiting, the change also disarms the watch: an abandoned session costs an append nothing.
//
// Lock order: the partition's lock, then the set's.
#ifndef KRAFT_SERVER_WATCH_H
#define KRAFT_SERVER_WATCH_H

#include <stdint.h>
#include "core/base/list.h"
#include "core/base/mutex.h"
#include "core/server/scheduler/waiter.h"

enum watch_event {
    WATCH_LOG_END = 1,        // records were appended
    WATCH_HIGH_WATERMARK = 2, // the high watermark moved
};

struct watch_set {
    struct mutex lock;     // guards the fields below and the ready_link of its watches
    struct list ready;     // watches whose partition changed since it was read
    struct waiter *parked; // the waiting fetch; NULL none
    int64_t missing;       // bytes that it still waits for
};

struct partition_watch {
    struct list_node link;       // in the partition's list while armed; under the partition's lock
    struct list_node ready_link; // in the set's ready list
    struct watch_set *set;       // constant
    uint8_t wakes_on;            // enum watch_event bits that end a wait; under the partition's lock
};

void watch_set_init(struct watch_set *s);
void watch_set_fini(struct watch_set *s); // after its watches were removed
// Empties the ready list. `each` runs under the set's lock and must take no other.
void watch_set_collect(struct watch_set *s, void (*each)(void *data, struct partition_watch *w), void *data);
// Pushes `w` once, when `missing` more bytes may be readable. False: something is ready already.
bool watch_set_park(struct watch_set *s, struct waiter *w, int64_t missing);
void watch_set_unpark(struct watch_set *s); // no push starts after this

// Signals a partition's list of watches; its lock is held. `bytes` became readable, 0 if that is unknown.
void watches_signal(struct list *watches, unsigned events, size_t bytes, struct wake_list *wl);
// Disarms a watch and takes it off the ready list; the partition's lock is held.
void watch_remove(struct partition_watch *w);

#endif
