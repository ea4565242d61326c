// SPDX-License-Identifier: Apache-2.0
// A replica of a partition on this broker: state, log and who waits for it, under one mutex.
//
// A monitor: every function takes the lock itself, for a short critical section, and never calls back under
// it. The struct and its lock are private (partition_priv.h), as are the functions whose name ends in
// _locked; code above asks through partition_query.h. Any thread. Lock order: partition's io_lock, partition,
// then replica manager or log directory.
//
// An append is one critical section: leader and epoch, duplicates, offsets, write, log end, high watermark.
// Offsets are given out only together with the write, so two loops can never leave a hole.
#ifndef KRAFT_SERVER_PARTITION_H
#define KRAFT_SERVER_PARTITION_H

#include "core/base/list.h"
#include "core/base/mutex.h"
#include "core/base/uuid.h"
#include "core/protocol/gen/errors.h"
#include "core/replica_rules/partition_state.h"
#include "core/server/partition/reader_kind.h"
#include "core/server/partition/topic_rules.h"
#include "core/server/partition/watch.h"
#include "core/server/partition/write_behind.h"
#include "storage/log/log.h"
#include "storage/log/log_indexes.h"
#include "storage/log/log_reach.h"

struct append_op;
struct broker_env;
struct node_pool;
struct txn_span;
struct unresolved_txn;
struct marker_attempt;

struct partition; // partition_priv.h

// The first member of struct partition: what requests read of it inline, without the lock.
struct partition_hot {
    struct topic_traffic *traffic; // one reference; constant; NULL without a broker
    atomic_bool unloaded;          // the log has records on disk and was not loaded yet
};

static inline const struct partition_hot *partition_hot(const struct partition *p)
{
    return (const struct partition_hot *)p;
}

// Called with the partition's lock after that was released for slow work. Returns 0 if the work is still
// wanted, or the ERR_ code that ends it.
typedef int partition_recheck(void *data, struct errmsg *why);

struct partition *partition_ref(struct partition *p);
void partition_unref(struct partition *p); // NULL allowed

// These take no lock.
struct uuid partition_topic_id(const struct partition *p);
partition_id partition_index(const struct partition *p);
struct log_dir *partition_log_dir(const struct partition *p); // NULL without a log

// ---- append ---------------------------------------------------------------------------------------------

// One validated batch on its way into the log, and what became of it.
struct append_entry {
    struct append_entry *next;             // next of the same partition, in order of arrival
    struct append_op *op;                  // in a data plane: whose it is
    bool deferred;                         // in a data plane: it waits for a pool (deferred_append.h)
    mono_us deadline;                      // of that wait
    uint8_t *batch;                        // bytes: stamped in place
    size_t size;                           // of the batch
    struct chunk *rewritten;               // owner of `batch` where it was recompressed; or NULL
    const struct txn_marker *marker;       // what the batch says if it is a marker; else NULL
    const struct unresolved_txn *resolves; // the only transaction that the marker may end; NULL: any
    const struct marker_attempt *attempt;  // of the marker; may be NULL
    log_offset arrival;                    // of a marker, from partition_marker_arrival
    struct txn_span *span;                 // out, unless it is NULL: where the marker's transaction lies
    producer_guard guard;                  // of a transactional batch
    bool admitted;                         // the caller has checked the producer
    bool follows_refused;   // in and out: an earlier batch may be yet to come (refused_batches.h)
    int16_t acks;           // -1: the ISR must be large enough
    bool only_in_epoch;     // refuse with NOT_LEADER_OR_FOLLOWER unless `epoch` is the current leader epoch
    bool duplicate;         // out: was stored already
    time_ms stored_time;    // out: largest timestamp of what was stored, for a duplicate
    bool flush_due;         // out: acknowledge after the flush only
    bool acked;             // out: the answer need not wait for followers
    int16_t error;          // out: enum kafka_error
    log_offset base_offset; // out: offset of the first record; -1 on error
    log_offset last_offset; // out: offset of the last record
    log_offset log_start;   // out: log start offset; -1 on error
    broker_id leader;       // out: leader that we know of, on error
    leader_epoch epoch;     // out: its epoch
};
// Appends a run of batches, usually with one write. All fields `out` are set. Wakes what waits for the
// partition by `wl`. Answers why a write failed (ERR_NOSPACE, ERR_OFFLINE ...), for the log; 0 also where
// batches were refused. Blocks if the log needs a new file or a sync first: call it on partition_files_pool.
// The run begins at *rest, which is used only under the partition's lock, so another thread may withdraw
// batches while this one waits for the disk (append_queue.h).
int partition_append(struct partition *p, struct append_entry **rest, time_ms now, struct wake_list *wl);
// Like partition_append, for a data loop. It stops at the first batch that would block and leaves that batch
// in *first, which is NULL if every batch has its outcome.
int partition_try_append(struct partition *p, struct append_entry **first, time_ms now, struct wake_list *wl);
// Does the blocking part for the header of a batch that partition_try_append has left. Returns an ERR_ code.
int partition_prepare_append(struct partition *p, const uint8_t *header, time_ms now);
// The threads that create files in the partition's log directory.
struct node_pool *partition_files_pool(const struct partition *p);

// An append that waits, for the high watermark (acks=all) or for the disk.
struct partition_ack {
    struct list_node link;       // in the partition's list; unlinked when it is done
    struct waiter *waiter;       // woken when it is done
    struct partition *partition; // one reference of the owner
    log_offset last_offset;      // wait until the high watermark, or the flushed offset, is above it
    leader_epoch epoch;          // epoch that it was appended in; losing the leadership ends the wait
    int16_t error;               // enum kafka_error once done; PARTITION_ACK_PENDING while it waits
};
#define PARTITION_ACK_PENDING (-2) // no error of the protocol
// Waits for the high watermark. False: it is there already, ack->error is set
// (NOT_ENOUGH_REPLICAS_AFTER_APPEND if the ISR shrank).
bool partition_await_ack(struct partition *p, struct partition_ack *ack);
// Delays an acks=1 append that the lease did not cover until the ISR, however small, has its records.
bool partition_hold_ack(struct partition *p, struct partition_ack *ack);
// Loads the log if need be. Blocks: call it on a pool, with no lock held. Returns an enum kafka_error.
int16_t partition_load(struct partition *p);
// Whether partition_load has work to do. Data loops ask first: a load holds the lock while it reads.
static inline bool partition_needs_load(const struct partition *p)
{
    return atomic_load_explicit(&partition_hot(p)->unloaded, memory_order_relaxed);
}
// Waits for the disk; the manager's flusher is told. False: it is there already.
bool partition_await_flush(struct partition *p, struct partition_ack *ack);
void partition_want_flush(struct partition *p); // starts a flush that nobody waits for
void partition_forget_ack(struct partition *p,
                          struct partition_ack *ack); // takes it out again, if it is still in
bool partition_ack_is_done(struct partition *p, const struct partition_ack *ack); // ack->error is final
// Answers the waiting appends that a sync has made durable, or all with `error`. True: some still wait.
bool partition_flush_done_locked(struct partition *p, int16_t error, struct wake_list *wl);

// ---- fetch ----------------------------------------------------------------------------------------------

struct partition_read_args {
    log_offset offset;                    // fetch offset
    leader_epoch current_epoch;           // the asker's idea of the leader epoch; -1 no check
    leader_epoch last_epoch;              // epoch of its last record; -1 no check
    size_t max_bytes;                     // most bytes
    bool min_one;                         // a first batch above it is given whole
    bool committed;                       // isolation read_committed
    bool any_replica;                     // a follower may answer too (KIP-392)
    enum reader_kind reader;              // who reads
    broker_id replica;                    // its id; this and the next two fields are for a follower only
    broker_epoch replica_epoch;           // its broker epoch; -1 unknown
    log_offset replica_log_start;         // its log start
    struct fetch_cursor *cursor;          // a follower's records are read there; NULL: at `offset`
    const struct plog_verified *verified; // from partition_read_ahead; may be NULL or zero
    struct partition_watch *watch;        // armed for changes after this read; NULL none
    uint8_t wakes_on;                     // enum watch_event bits for `watch`
};

// What a read says about the log's compaction.
enum read_tells {
    READ_TELLS_NOTHING,
    READ_TELLS_PURGE, // `purge` is set: a replica or a mirror reads a compacted log
    READ_TELLS_REACH, // `reach` is set too: a follower reads it, and the whole reach is known
};

// A fetch holds one for each of its partitions, so the small fields stand together and leave no padding.
struct partition_read {
    int16_t error;          // enum kafka_error
    bool cold : 1;          // an index is missing, or the bytes are not verified: read ahead and ask again
    bool from_store : 1;    // it is `range` of a downloaded chunk that is cold
    bool remains : 1;       // it is `range` of a damaged part of the log that is cold
    bool downloading : 1;   // the object store has the records, and a watch fires once they are here. With
                            // `throttled_ms`, ask again after that time. An `error` of the store may pass
    bool charged : 1;       // `range` was charged to `throttle`
    bool older_segment : 1; // `range` ends with its segment, and there is more after it
    bool holds_acks : 1;    // an acks=1 write waits until the followers have `range`
    bool at_end : 1;        // there is no batch between the offset and `bound`
    uint8_t tells;          // enum read_tells
    uint8_t throttle;       // enum throttle_kind
    int32_t segment_age_s;  // for a follower; see plog_age_to_tell
    int32_t throttled_ms;   // the records are delayed for this long; 0 not
    leader_epoch epoch;     // our leader epoch
    broker_id leader;       // leader that we know of
    leader_epoch diverging_epoch;   // -1 none
    unsigned aborted_count;         // of `aborted`
    log_offset diverging_end;       // end offset of `diverging_epoch`
    log_offset high_watermark;      // -1 on error
    log_offset last_stable;         // -1 on error
    log_offset log_start;           // -1 on error
    log_offset bound;               // where the reader's view ends
    struct plog_range range;        // bytes; release it. len 0: nothing
    struct plog_lack lack;          // the index that makes it cold, if any
    log_offset cold_offset;         // where the cold read of the log begins
    uint32_t crc_before, crc_after; // around a cold `range` that is `from_store`
    struct chunk *memory;           // `range` lies in it instead of a file
    struct log_purge purge;         // at the moment of the read
    struct {
        log_offset below, purge_below, clean_offset;
    } reach;                      // at that moment, as in struct log_reach
    log_offset epoch_limit;       // for a replica that reads below it; else 0
    int64_t delete_retention_ms;  // of the topic, with `purge`
    struct plog_aborted *aborted; // mem_alloc, NULL none
};
void partition_read(struct partition *p, const struct partition_read_args *args, time_ms now,
                    struct partition_read *out, struct wake_list *wl);
int partition_read_copy(const struct partition_read *read, void *buf); // the bytes of its range; may block
void partition_read_release(struct partition_read *read);              // its range, memory and list
// Reads and verifies what a cold read lacked, and reports damage. Replaces *verified, which the caller passes
// to the next read and releases with plog_verified_release. Blocks: call it on a pool, with no lock held.
void partition_read_ahead(struct partition *p, size_t max_bytes, bool committed, time_ms now,
                          const struct partition_read *cold, struct plog_verified *verified);
// Loads the offset index for a read that is not made by a data loop. Blocks in the same way.
void partition_preload_index(struct partition *p, log_offset offset);
void partition_watch_remove(struct partition *p, struct partition_watch *w);

// DeleteRecords: moves the log start to `offset` (-1: high watermark). *target: where to; *low: smallest log
// start of the live replicas.
int16_t partition_delete_records(struct partition *p, log_offset offset, log_offset *target, log_offset *low,
                                 struct wake_list *wl);
// Writes the log start offset to disk, and the local starts of the partition's whole directory. Blocks: call
// it on a pool, with no lock held. Returns an enum kafka_error.
int16_t partition_persist_log_start(struct partition *p);
// Applies a change of the leader or the ISR. Wakes what waited under the old epoch.
enum partition_change partition_apply(struct partition *p, const struct partition_assignment *a, time_ms now,
                                      struct wake_list *wl);
void partition_set_rules(struct partition *p, struct topic_rules *rules, time_ms now,
                         struct wake_list *wl); // takes a reference

#endif
