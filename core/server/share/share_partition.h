// SPDX-License-Identifier: Apache-2.0
// A share partition on its leader: the delivery window, the fetches that wait for it and its stored state.
//
// A monitor that members use from any data loop. Its lock comes before the partition's. Whatever takes time
// (state reads and writes, dead letters, the disk, the timer) is started by its home loop, the one that
// loaded it: see share_partition_home.c.
//
// Waiting fetches form a queue. Only the first is woken, and it wakes the next if it leaves records behind.
#ifndef KRAFT_SERVER_SHARE_PARTITION_H
#define KRAFT_SERVER_SHARE_PARTITION_H

#include "core/server/partition/partition.h"
#include "core/server/share/share_leader.h"
#include "core/share/state.h"
#include "core/share/window.h"

struct share_partition;

// A session's use of a share partition. Apart from `signalled`, the partition's lock guards it.
struct fetch_waiter {
    struct share_partition *partition; // NULL: not attached
    struct list_node link;             // in the queue while a fetch waits
    struct waiter *parked;             // that fetch
    uint32_t read_wanted;              // it gets records once this many state reads have ended
    uint32_t declined_at;              // the partition's `changes` when it last found too few bytes
    bool loading;                      // its last visit ended with SHARE_LOADING
    atomic_bool signalled;             // the fetch was woken for this partition
};

// Attaches a waiter, and loads the share partition unless it is loaded. Either way the stored state is read
// before the waiter gets records, since the group's offsets may have been reset.
void share_partition_attach(struct fetch_waiter *waiter, struct broker_loop *loop, struct share_key key,
                            struct partition *p);
// Attaches only to one that is loaded, for acknowledgements. False: there is none.
bool share_partition_find(struct fetch_waiter *waiter, struct share_leader *leader, struct share_key key);
void share_partition_detach(struct fetch_waiter *waiter); // nothing happens if it is not attached
// Whether the waiter's share partition has been given up, and a new one must be loaded. Takes no lock.
bool share_partition_is_retired(const struct fetch_waiter *waiter);
size_t share_partition_bytes(struct slice group); // the memory of an idle one

// ---- fetching (share_partition_fetch.c)

enum share_outcome {
    SHARE_SERVED,  // with whatever there was
    SHARE_LOADING, // the state or the records are on their way
    SHARE_RELOAD,  // detach and attach again
    SHARE_FAILED,  // see `error`
};

struct share_visit {
    const struct share_settings *settings; // of the group
    struct waiter *waiter;                 // joins the queue unless it gets records; NULL: it will not wait
    bool out_of_turn;                      // it has waited long enough to go before others
    bool first_batch_whole;                // even if that exceeds bytes_max
    int64_t bytes_max;
    time_ms wall;
    struct window_claim claim; // all but `rules`; has the acquired ranges afterwards

    struct rope *records; // out: in the claim's arena; NULL if there are none
    int64_t bytes;        // out: of them
    int16_t error;        // out: enum kafka_error
    const char *message;  // out: explains it; static; may be NULL
};

enum share_outcome share_partition_fetch(struct fetch_waiter *waiter, struct share_visit *v);
// Acquires nothing, and sets `bytes` to what there is, up to bytes_max.
enum share_outcome share_partition_peek(struct fetch_waiter *waiter, struct share_visit *v);
// Takes the waiter out of the queue. Its fetch is not woken after this.
void share_partition_leave_queue(struct fetch_waiter *waiter);

// ---- giving back

// The state writes that a request waits for. Whoever takes `pending` to 0 pushes the waiter.
struct share_writes {
    atomic_int pending;
    struct waiter *waiter;
};

// The result of one partition's acknowledgements. It must live until the writes have ended.
struct share_receipt {
    struct list_node link;
    struct share_writes *writes; // set by the caller
    int16_t error;               // enum kafka_error
    const char *message;         // static; may be NULL
};

// `acks` have passed window_check_acks.
void share_partition_acknowledge(struct fetch_waiter *waiter, const struct share_settings *settings,
                                 window_holder holder, const struct window_ack *acks, int32_t count,
                                 mono_us now, struct share_receipt *receipt);
// Releases what the member holds. `receipt` may be NULL.
void share_partition_abandon(struct fetch_waiter *waiter, window_holder holder,
                             struct share_receipt *receipt);
bool share_partition_is_held_by(struct fetch_waiter *waiter, window_holder holder);

#endif
