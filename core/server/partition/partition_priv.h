// SPDX-License-Identifier: Apache-2.0
// The inside of a partition. Only the layers up to upkeep, replication and tiering may include it.
//
// Functions whose name ends in _locked are called with the partition's lock held.
#ifndef KRAFT_SERVER_PARTITION_PRIV_H
#define KRAFT_SERVER_PARTITION_PRIV_H

#include "core/base/arrivals.h"
#include "core/base/progress.h"
#include "core/replica_rules/restrictions.h"
#include "core/replica_rules/synced_writes.h"
#include "core/server/partition/broker_env.h"
#include "core/server/partition/outage.h"
#include "core/server/partition/partition.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_report.h"
#include "storage/dir/log_dir.h"
#include "storage/log/log_deleted_files.h"

// What the controller has yet to learn about the log (partition_report.h).
struct partition_report {
    uint8_t states[REPORT_CAUSES]; // enum report_state
    int32_t taken_epoch;           // partition epoch of the last loss or copy that the controller took
    bool queued;                   // its rounds are under way
};

// How a replica's log relates to that of a restored leader.
enum divergence {
    DIVERGED_NOT,
    DIVERGED_UNLISTED, // the log is a restored copy that the controller is too old to store
    DIVERGED_FOREIGN,  // the log is of another history
    DIVERGED_EARLIER,  // the log passes for an earlier state of the leader's, so a repair may read it
    DIVERGED_EMPTIED,  // the log was set aside, and the metadata does not show that yet
};

// A log that was not written under this metadata (partition_adoption.h).
struct partition_adoption {
    enum divergence divergence;
    leader_epoch least_epoch; // in a lower epoch, a leader must not write
    leader_epoch abort_below; // a transaction of the copy with a lower epoch is aborted
    leader_epoch undo_epoch;  // the batches of lower epochs are from before the topic's undo; 0 none
    int64_t fingerprint;      // of the copy; 0: this process has found none
    log_offset diverged_id;   // of the metadata's entry about the divergence; 0 none
    log_offset copy_end;      // the batches below it may be of another cluster
};

// The open transactions that a leader has to ask about (partition_unresolved.h).
struct partition_unresolved {
    log_offset inherited_below; // those that begin below it are unresolved, unless `standings` says otherwise
    _Atomic log_offset led_end; // the log end for partition_marker_arrival, which takes no lock
    struct hmap *standings;     // by producer id; NULL none
    uint32_t generation;        // rises with `inherited_below`, and voids the earlier questions
    bool is_queued;             // broker_ops.resolve_txns has it
};

// What a partition knows of its move to another log directory. Guarded by its lock.
struct move_progress {
    struct log_dir *target;  // where it goes; the log's own directory cancels the move
    log_offset truncated_to; // lowest end of the source since the last step; INT64_MAX if it was not cut
    log_offset copied_end;   // end offset of the future log
    uint64_t copied_bytes;   // size of the future log
};

// For load reports (partition_usage.h). The lock guards what is not atomic.
struct partition_meter {
    int64_t written;                             // bytes from producers since the last sample
    _Atomic int64_t read;                        // the same to consumers
    int64_t rate_in, rate_out;                   // bytes per second
    _Atomic mono_us moved;                       // when the partition was last seen moving; 0 never
    int64_t sampled;                             // `written` and `read` when the copy timers were last read
    int64_t unpaced_bytes;                       // written since then
    bool timed;                                  // broker_ops.time_copies has it
    struct partition_counters *_Atomic counters; // NULL until a client has written or read
};

// Of the present leadership (partition_outages.h).
struct partition_outages {
    struct outage refusal, coordinator, remote, transaction, share_state;
    int coordinator_err;           // of the last load
    log_offset remote_offset;      // of the last read that failed
    log_offset transaction_offset; // where the oldest open one began at the last review
    char *share_group;             // whose state was missing; owned
};

struct partition {
    struct partition_hot hot; // first: see partition_hot()
    uint32_t magic;           // PARTITION_MAGIC
    atomic_uint refs;         // owners: the manager's table and those who use it now
    struct mutex io_lock;     // held by pool threads over a flush and by whoever takes the log away; before
                              // `lock`, one at a time
    struct mutex lock;        // guards all that follows but what never changes
    struct broker_env *env;   // constant; NULL in tests of one replica
    struct uuid topic_id;     // constant
    partition_id index;       // constant
    int16_t load_error;       // why the last attempt to load it failed; KE_NONE
    struct log_dir *_Atomic dir;             // directory of `log`, NULL without one; read without the lock
    const struct log_dir *cordoned_at_start; // its first directory, if it should not have got that; constant
    bool moved;            // `deleted` here but living on elsewhere: NOT_LEADER_OR_FOLLOWER instead
    bool deleted;          // no longer ours: every call answers UNKNOWN_TOPIC_OR_PARTITION
    bool tier_resyncing;   // the leader serves nobody until its log fits the remote tier
    bool copying;          // as of the assignment in `state`, until it has caught up
    log_offset sync_below; // it fetches only once this is synced, since joining the ISR can end a move
    leader_epoch whole_since, unclean_epoch; // as in partition_assignment
    struct partition_loss loss;
    struct partition_report report;
    struct partition_adoption adoption;
    struct partition_unresolved unresolved;
    struct marker_fences *fences; // partition_attempts.h; NULL none
    struct partition_log
        *log; // NULL when deleted, or when its directory is offline since before it was opened
    struct topic_rules *rules;    // one reference
    struct partition_state state; // role, ISR, offsets
    struct progress_gauge growth; // of the high watermark, while it leads
    struct arrivals arrivals;     // the same
    struct log_tail tail;         // the newest batches
    struct list watches;          // partition_watch: parked fetches
    struct list acks;             // partition_ack: appends that wait for the high watermark, by offset
    struct list held;             // partition_ack: acks=1 appends that wait for the followers (ack_lease.h)
    struct list flushes;          // partition_ack: appends that wait for the disk, by offset
    struct list_node flush_link;  // in the flusher's list of partitions
    atomic_uint flushes_asked;    // and not served yet; while it is not 0, a flusher holds the partition
    unsigned flushes_served;      // of those, by the sync under way
    struct write_behind_state behind; // what the disk has not been given yet
    struct move_progress *move;       // to another log directory; NULL none. Owned by the log mover
    struct epoch_end matched; // as follower: the leader of this epoch agrees with the log up to this offset
    int64_t follower_lag;     // offsets below the leader's high watermark after the last fetch
    struct partition_meter meter;            // its traffic
    struct damage_state damage;              // see partition_damage.h
    struct partition_outages outages;        // as leader
    struct plog_deleted_files deleted_files; // belongs to the thread of upkeep/file_watch.h
    _Atomic enum plog_files files;           // what that has found; read without the lock
    log_offset reported_trim_to;             // see partition_note_reported_trim
    time_ms reported_trim_time;
    struct partition_tier *tier;                 // see partition_tier.h; NULL unless it is tiered
    struct partition_reassignment *reassignment; // see partition_throttle.h; NULL unless it gains a replica
    struct partition_mirror *mirror;             // see partition_mirror.h; NULL unless it is or was mirrored
};
#define PARTITION_MAGIC 0x50415254u

#define PARTITION_LOCK_WAIT_MS 100 // a stalled disk holds a partition's lock indefinitely

// Whether the log has higher epochs than the replica would write. With the lock.
static inline bool partition_epoch_is_low(const struct partition *p)
{
    return p->state.epoch < p->adoption.least_epoch;
}

// Whether the log is a restored copy about which the metadata has no decision yet. With the lock.
static inline bool partition_awaits_decision(const struct partition *p)
{
    return p->report.states[REPORT_COPY] == REPORT_DUE || p->report.states[REPORT_COPY] == REPORT_TAKEN;
}

// Whether the log is neither a restored copy without a decision nor diverged. With the lock.
static inline bool partition_is_settled(const struct partition *p)
{
    return p->report.states[REPORT_COPY] == REPORT_NONE && p->adoption.divergence == DIVERGED_NOT;
}

// Whether the controller has yet to take this cause. With the lock.
static inline bool partition_must_report(const struct partition *p, enum report_cause cause)
{
    return p->report.states[cause] == REPORT_DUE || p->report.states[cause] == REPORT_UNHEARD;
}

// Whether the replica has a log, and a broker that carries reports. With the lock.
static inline bool partition_can_report(const struct partition *p)
{
    return p->log != NULL && p->env != NULL && p->env->ops != NULL && p->env->ops->report_log != NULL;
}

// Takes the lock for an observer, unless it stays busy. False: not locked.
static inline bool partition_lock_soon(struct partition *p)
{
    return mutex_try_lock(&p->lock) ||
           mutex_lock_until(&p->lock, node_wall(p->env->node) + PARTITION_LOCK_WAIT_MS);
}

// A new partition with one reference. Takes over `log` (may be NULL); takes a reference of `rules`.
struct partition *partition_new(struct broker_env *env, struct uuid topic_id, partition_id index,
                                broker_id self, struct partition_log *log, struct topic_rules *rules);
// `bytes` were appended, which wakes followers. With `all` every fetch reads the partition again instead.
void partition_wake_watches_locked(struct partition *p, size_t bytes, bool all, struct wake_list *wl);
void partition_wake_acks_locked(struct partition *p, struct wake_list *wl);
// Tells log, appends and fetches of the new high watermark; bytes 0: unknown how many became visible.
void partition_high_watermark_moved_locked(struct partition *p, size_t bytes, struct wake_list *wl);

// The restrictions that hold now. Ask again after any call that may load the log or release the lock.
restriction_set partition_restrictions_locked(const struct partition *p);
// The error of a request for `work`, which is bits of enum replica_work; KE_NONE if nothing forbids it.
// `current_epoch` is the leader epoch of the request, or -1.
int16_t partition_check_locked(const struct partition *p, leader_epoch current_epoch, unsigned work);
static inline bool partition_may_locked(const struct partition *p, unsigned work)
{
    MUST_HOLD(&p->lock);
    return partition_check_locked(p, -1, work) == KE_NONE;
}
// Makes the log usable: returns the error of a failed partition_load, or sets up a log without records.
int16_t partition_load_locked(struct partition *p);
// Loads the log before a client is told its end, which nobody has checked since a clean stop. A log that
// never had records stays idle.
int16_t partition_know_end_locked(struct partition *p);
// Writes the one line that says that a log was adopted.
void partition_log_adoption(struct log_sink *sink, const struct partition_log *log);
// Background work has loaded the idle log and found other files. partition_load_locked then corrects the
// state.
bool partition_is_outdated_locked(const struct partition *p);
// End offset of the largest epoch at or below `epoch` (KIP-101). False: undefined (the epoch is above all we
// know, or none is known).
bool partition_end_of_epoch_locked(struct partition *p, leader_epoch epoch, leader_epoch *found,
                                   log_offset *end);
// Gives a batch that was not written its outcome.
void partition_refuse_append_locked(struct partition *p, struct append_entry *e, int16_t error);
void partition_release_held_locked(struct partition *p, log_offset below, struct wake_list *wl);
// Wakes everybody with an error: deleted, or the directory went offline.
void partition_end_waits_locked(struct partition *p, int16_t error, struct wake_list *wl);

static inline const struct plog_verified *partition_read_verified(const struct partition_read_args *args)
{
    static const struct plog_verified nothing;
    return args->verified != NULL ? args->verified : &nothing;
}

// The limit of the high watermark with flush.messages=1, so that consumers see only what the leader synced.
static inline log_offset partition_unsynced_from(const struct partition *p)
{
    if (!plog_is_loaded(p->log))
        return INT64_MAX;
    return synced_leader_limit(p->rules->log->flush_messages, plog_durable_offset(p->log),
                               plog_end_offset(p->log));
}

// Asks for the sync that the high watermark waits for, where no producer does. So does the flusher's sweep.
static inline void partition_want_sync_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->env != NULL && p->state.role == REPLICA_LEADER && p->state.unsynced_from != INT64_MAX)
        p->env->want_flush(p);
}

// Brings the state in line with `bytes` that the leader has appended, and wakes who waits for them. The
// caller asks for the flush. `visible_bytes` is as in partition_high_watermark_moved_locked.
void partition_led_locked(struct partition *p, size_t bytes, size_t visible_bytes, time_ms now,
                          struct wake_list *wl);

// Where the records on this disk begin. Those from the log start up to here can only be read from the object
// store. p->log is not NULL.
static inline log_offset partition_local_start_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    log_offset start = plog_start_offset(p->log);
    return start > p->state.log_start ? start : p->state.log_start;
}
// plog_advance_start for a new log start that the object store does not know. The caller must then save it.
int partition_advance_start_locked(struct partition *p, log_offset start);

// Adds appended batches to the tail. A reader that waits for records keeps its watch.
static inline void partition_extend_tail_locked(struct partition *p, const struct slice *pieces,
                                                unsigned count)
{
    MUST_HOLD(&p->lock);
    if (!list_is_empty(&p->watches))
        log_tail_note_reader(&p->tail, 0);
    if (p->env == NULL)
        return;
    log_tail_append(&p->tail, &p->env->tails, p->log, pieces, count);
    if (p->tail.chunk != NULL && !p->tail.is_listed) {
        p->tail.is_listed = true;
        log_tails_list(&p->env->tails, &partition_ref(p)->tail);
    }
}

// Drops the tails that were not appended to since the last call. It visits no partition without one.
void partitions_sweep_tails(struct log_tails *all);
void partitions_forget_tails(struct log_tails *all); // once nothing appends or sweeps any more

// Counts appended bytes for write-behind.
static inline void partition_appended_locked(struct partition *p, size_t bytes)
{
    MUST_HOLD(&p->lock);
    p->behind.unwritten += bytes;
    if (p->behind.unwritten >=
        atomic_load_explicit(&p->behind.counted, memory_order_relaxed) + WRITE_BEHIND_STEP_BYTES)
        write_behind_count_locked(p);
}

#endif
