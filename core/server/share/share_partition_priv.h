// SPDX-License-Identifier: Apache-2.0
// The inside of a share partition, for the files that implement it.
#ifndef KRAFT_SERVER_SHARE_PARTITION_PRIV_H
#define KRAFT_SERVER_SHARE_PARTITION_PRIV_H

#include "core/base/progress.h"
#include "core/server/share/share_partition.h"
#include "core/server/share/share_reader.h"
#include "core/server/share/state_client.h"

#define SHARE_READER_KEEP_US 1000000 // a reader that no fetch uses is closed after this long
#define SHARE_RETRY_US 100000        // after a failed state call, or while the log's end is unknown
#define SHARE_LOCKS_PRESSED 100      // the lock limit while the memory budget is used up

// The phase only rises, and may skip LOADED and STARTING. A share partition can be retired in any of them.
enum share_phase {
    SHARE_NEW,      // the log may have to be loaded first
    SHARE_LOADED,   // it has been, or that has failed; the next look tells
    SHARE_READING,  // this broker leads, and reads the stored state
    SHARE_STARTING, // it has no start offset, so share.auto.offset.reset decides
    SHARE_RUNNING,  // the window is valid
};

struct share_job;
struct share_letters;

// Constant up to `lock`, which guards the rest unless a comment says otherwise.
struct share_partition {
    struct share_leader *leader;
    struct share_leader_loop *home;
    struct partition *partition; // one reference
    struct share_key key;        // the group name lies in `table_key`
    struct mutex lock;

    atomic_uint waiters; // rises under the table's lock and falls under `lock`
    atomic_bool retired; // it serves nobody any more, and is freed when the last waiter has gone
    int16_t error;       // retired: why; KE_NONE if it only has to be loaded again
    const char *message; // retired: explains `error`
    bool superseded;     // retired because of a new leader epoch

    enum share_phase phase;
    log_offset search_from; // STARTING: a search by time has got this far
    struct window window;
    struct progress_gauge read;  // of its finished offsets
    struct window_rules rules;   // as of the last visit
    bool committed;              // read_committed
    int16_t last_delivery_count; // of the records that were acquired last
    mono_us used_at;             // of the last visit

    leader_epoch epoch;   // -1 before READING
    log_offset log_start; // these three as of the last look
    log_offset high_watermark;
    log_offset readable_end;       // the high watermark, or the last stable offset
    bool knows_end;                // the high watermark has caught up with the previous leader's
    bool large_batches;            // in the last reader
    struct plog_verified verified; // by a read ahead, for the next reader
    mono_us dry_until;             // a read gave nothing, as during a download; 0 not
    struct share_reader *reader;   // NULL none
    struct share_job *job;         // on a pool; NULL none
    struct watch_set watches;      // with `watch`, wakes `waiter`; the partition's lock guards the three
    struct partition_watch watch;
    struct waiter waiter;

    struct list queue;          // of fetch_waiter
    struct fetch_waiter *woken; // the waiter whose turn it is; NULL none
    uint32_t changes;           // rises whenever there may be more to acquire

    struct share_state_call call; // one at a time
    bool calling;
    struct share_batch *written; // of the write in flight
    log_offset written_start;
    log_offset highest_written_start; // of all writes, also those that have failed
    int32_t state_epoch;
    log_offset stored_start;                        // as last confirmed; SHARE_UNSET none
    uint32_t reads_wanted, reads_begun, reads_done; // of the stored state
    mono_us retry_at;                               // no call before this
    struct list unsent, sent; // of share_receipt: for the next write, for the one in flight

    struct share_letters *letters; // being written; NULL none
    uint32_t letter_failures;      // in a row
    int16_t letter_error;          // of the last attempt
    mono_us letters_at;            // no attempt before this

    struct node_task kick; // runs share_partition__run
    bool kicked;           // it is posted
    mono_us timer_due;     // WINDOW_NO_DEADLINE while `timer` is not running
    int64_t charged;       // to the memory budget

    struct node_timer timer; // these three belong to the home loop
    struct list_node link;
    bool counted; // it has left the table, and its counters have gone to the broker's

    uint8_t table_key[]; // topic id, partition, group
};

static inline struct node_loop *share_partition__loop(const struct share_partition *sp)
{
    return sp->home->data->requests.loop;
}

// Records are handed out only once the start offset is stored, or a new leader could start after them.
static inline bool share_partition__is_ready(const struct share_partition *sp)
{
    return sp->phase == SHARE_RUNNING && sp->stored_start != SHARE_UNSET;
}

// share_partition.c. All but the last two need the lock.
void share_partition__kick(struct share_partition *sp); // the home loop has something to do
void share_partition__set_rules(struct share_partition *sp, const struct share_settings *settings);
// Looks at the partition and follows it, which may retire `sp`. `watch`: its next change wakes the home loop.
void share_partition__look(struct share_partition *sp, bool watch, struct wake_list *wl);
void share_partition__retire(struct share_partition *sp, int16_t error, const char *message,
                             struct wake_list *wl);
void share_partition__settle(struct list *receipts, int16_t error, const char *message, struct wake_list *wl);
void share_partition__wake_loading(struct share_partition *sp, struct wake_list *wl);
void share_partition__close_reader(struct share_partition *sp);
// Wakes the next fetch if there is something for it, unlocks, and tells the loops.
void share_partition__unlock(struct share_partition *sp, struct wake_list *wl);
void share_partition__leave_table(struct share_partition *sp);
void share_partition__free(struct share_partition *sp);

// share_partition_home.c: does what is due. On the home loop, without the lock; it may free `sp`.
void share_partition__run(struct share_partition *sp);
void share_partition__init_home(struct share_partition *sp);

// share_partition_job.c: work on a pool, one job at a time. They need the lock.
void share_partition__load_log(struct share_partition *sp);
void share_partition__search(struct share_partition *sp, time_ms timestamp);
void share_partition__read_ahead(struct share_partition *sp, size_t bytes,
                                 struct partition_read *cold); // takes over its range
void share_partition__start_at(struct share_partition *sp, log_offset offset);
void share_partition__free_job(struct share_job *job); // NULL is allowed

#endif
