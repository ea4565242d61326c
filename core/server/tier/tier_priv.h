// SPDX-License-Identifier: Apache-2.0
// What the files of core/server/tier share.
//
// Each partition has a task, which does one thing at a time:
//
//   idle --timer, scan, image--> step on the pool --proposal--> commit on the loop --answer--> idle
//
// The loop owns a task except during its step. A commit without a definite answer is sent again, and the task
// takes no step meanwhile, so a partition never has two changes under way.
//
// Terms:
//   head          a partition's remote tier as the metadata has it; each commit raises its sequence
//   proposal      the next head, with the objects written for it, until the controller has decided
//   branch        the directory that one history of the metadata writes to; its parent is the one it left
//   head copy     a committed head in the store, which a restore or another copy of the cluster can find
//   claim         a leader's first commit in a branch
//   note          an object in a parent branch that says that more than one cluster uses it
//   deleted head  the last head of a tier that is gone; a tier deletion empties its branch and releases it
//   sweep         a listing of the branch that finds orphans and lost segments
//   hold          a pause of all deletions while another copy of the cluster may use the branch
#ifndef KRAFT_SERVER_TIER_PRIV_H
#define KRAFT_SERVER_TIER_PRIV_H

#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/metadata/tier_heads.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/scheduler/scheduler.h"
#include "core/server/tier/tier.h"
#include "storage/log/tier/log_export.h"
#include "storage/tier/manifest.h"

#define TIER_TICK_MS 1000         // how soon a closed segment is noticed
#define TIER_GARBAGE_MAX 4096     // objects of a partition that wait for deletion; more hold up retention
#define TIER_DELETES_PER_STEP 256 // so that a long cleanup does not hold up uploads

// Objects of the task's own branch.
struct tier_objects {
    struct tier_object {
        struct remote_id id;
        enum remote_kind kind;
        bool listed; // in a sweep: the store has it
        mono_us due; // for deletion
    } * list;
    uint32_t count, cap;
};
void tier_objects_add(struct tier_objects *o, struct remote_id id, enum remote_kind kind, mono_us due);
void tier_objects_clear(struct tier_objects *o);

// Something that is tried again after growing pauses.
struct tier_retry {
    uint32_t failures; // in a row
    mono_us at;        // not before
    char *error;       // of the last one; NULL after a success. Under the service's lock
    mono_us error_at;  // when that was set; likewise
};

struct tier_key {
    struct uuid topic;
    partition_id index;
    int32_t deletion; // 1: the task removes a deleted tier, and may exist beside the leader's
};

struct tier_proposal {
    leader_epoch epoch;          // in which it was made
    struct remote_head head;     // the new one, or the deleted head to release
    uint64_t branch;             // of `fresh`
    struct tier_objects fresh;   // written for it. Unless the task is COMMITTING they can never be committed
    struct tier_objects dropped; // unused once it is committed
    int64_t copied_bytes, copied_segments;
};

enum tier_state {
    TIER_WORKING,    // takes steps
    TIER_COMMITTING, // the controller may have the proposal
    TIER_FINISHED,   // nothing is left to do; freed unless an image wakes it first
};

// How far this process has made `head` its own. A commit leads to CLAIMED, or to COMMITTED if the branch is
// already checked; forgetting the head leads to UNCLAIMED.
enum tier_claim {
    TIER_UNCLAIMED, // `head` is the image's
    TIER_CLAIMED,   // committed by this process; the head copy is to be put
    TIER_CHECKING,  // the head copy is put; the parent's note and the check of the branch are due
    TIER_COMMITTED, // a later head of a checked branch; the head copy is to be put
    TIER_PUBLISHED, // the branch is checked, and the store has the head copy
};

struct tier_task {
    struct tier_key key;   // constant
    struct tier *tier;     // constant
    struct task scheduled; // has a slot from a step until its commit is answered
    struct list_node link; // in the queue of commits, or the request
    atomic_bool canceled;  // ends the step's calls to the store

    // The loop's own.
    bool reconfigured;           // the topic's configs have changed since the last step began
    bool leads;                  // as of the newest image
    log_offset upload_from;      // copy of head.end, for the scan
    log_offset start;            // copy of head.start; INT64_MAX without objects
    uint32_t backlog_reported;   // this task's share of the deletion backlog
    struct plog_backlog backlog; // of the last scan. Under the service's lock
    struct tier_loss {           // of the last sweep. Written by the step, under the service's lock
        int64_t segments;        // that the store lacks and this leader cannot upload again
        log_offset base, end;    // of the first and of the last of them
    } loss;

    // The step's while it runs.
    enum tier_state state;
    mono_us wake_at;               // of the next step
    struct tier_retry work;        // uploads, commits and tier deletions
    struct tier_retry cleanup;     // deletions and sweeps, which must not hold up the others
    struct remote_head head;       // the newest that is known to be committed; zero: none
    struct tier_proposal proposal; // the next
    enum tier_claim claim;
    int64_t claim_sequence;      // of its first commit in this branch
    uint64_t topic_hash;         // of the topic object as last written; 0: write it
    struct remote_entry oldest;  // first segment of `head`; `objects` is 0 if it is not known
    struct tier_objects garbage; // in the order of their deletion
    int64_t delete_delay_ms;     // file.delete.delay.ms
    mono_us held_until;          // no deletion and no look at a contested branch before then
    mono_us hold_lasts_at;       // from then on the present hold is reported; 0 none
    mono_us sweep_at;            // next search for orphans; in a tier deletion, the next pass
    int64_t sweep_gap_ms;        // before that; grows
    mono_us copy_at;             // reserved for the next upload under the byte rate; 0 none
    int64_t copy_rate;           // the rate of that reservation
    mono_us created;             // of the task
};

struct tier {
    struct broker *broker;
    struct node_loop *loop;
    struct controller_channel *channel;
    struct tier_lease *lease;
    char cluster[REMOTE_CLUSTER_BYTES];
    int64_t interval_ms;        // remote.log.manager.task.interval.ms
    int64_t backoff_ms;         // remote.log.manager.task.retry.backoff.ms
    int64_t backoff_ms_max;     // remote.log.manager.task.retry.backoff.max.ms
    int64_t upload_interval_ms; // kraft.remote.log.upload.interval.ms
    int64_t sweep_interval_ms;  // kraft.remote.log.sweep.interval.ms
    int64_t lease_interval_ms;  // kraft.remote.log.presence.interval.ms
    int64_t deletion_delay_ms;  // log.segment.delete.delay.ms

    // The loop's own.
    struct scheduler scheduler;
    struct task_class steps, ticks, scans;
    struct task tick;               // repeats while there are tasks
    struct tier_scan *scan;         // under way, or NULL; tasks are not freed meanwhile
    struct list waiting, sent;      // tasks with a proposal
    struct channel_request request; // for `sent`

    struct mutex lock;    // taken last; guards the next three and what the tasks and the leases say
    struct hmap tasks;    // by key; only the loop changes it
    int64_t copy_rate;    // remote.log.manager.copy.max.bytes.per.second
    mono_us copy_free_at; // uploads are reserved up to then

    struct log_limit warnings;
    _Atomic uint64_t copied_bytes, copied_segments, copy_errors, deleted_objects, orphans, delete_errors;
    _Atomic int64_t delete_backlog;
};

// A leader's log at one moment.
struct tier_view {
    bool leads;                  // else the rest is not set
    bool tier_resyncing;         // the log does not fit the head, so it says nothing about the tier
    leader_epoch epoch;          // of the leadership
    struct tier_config config;   // of the topic
    bool compacted;              // by the cleanup policy
    bool retention_is_default;   // as in struct log_config
    int64_t retention_ms;        // total; -1 no limit
    int64_t retention_bytes;     // likewise
    int64_t delete_delay_ms;     // file.delete.delay.ms
    log_offset log_start;        // over both tiers
    log_offset local_start;      // at least that
    log_offset kept_from;        // where the log starts without its remote records
    log_offset log_end;          // next offset
    log_offset upload_from;      // first local offset that is not in the store
    struct plog_backlog backlog; // from there; empty unless the partition uploads
    bool uploadable;             // its first segment is due, and below the last stable offset
    bool roll_due;               // the active segment has reached the upload interval
    bool cuts;                   // a failback waits for the tier to give up its tail
    struct tier_cut cut;         // then: what it asks for
};

// One step of a task.
struct tier_step {
    struct tier_task *task;
    struct tier *tier;
    struct object_store *store;
    struct store_call call;
    const struct image *image;    // one reference
    struct partition *p;          // one reference; NULL in a tier deletion
    bool has_claim;               // the image, and so the partition, has seen the task's claim
    struct tier_view view;        // of `p` when the step began
    struct remote_place place;    // the branch of the task's head
    struct remote_process holder; // the cause of the hold last found
    struct errmsg msg;            // of the last error
};

static inline mono_us tier_now(const struct tier *t)
{
    return node_clock(t->broker->node);
}
mono_us tier_after(const struct tier *t, int64_t delay_ms); // saturates

// ---- tier.c, on the loop ----
struct task_next tier__settle(struct tier_task *task); // after a step or an answer: what comes next

// ---- tier_commits.c, on the loop ----
void tier__commit(struct tier_task *task);

// ---- tier_lease.c ----
// These are called like tier_create, tier_follow, tier_stop and tier_free.
struct tier_lease *tier__lease_create(struct tier *t, struct uuid incarnation);
void tier__lease_follow(struct tier_lease *w, const struct image_delta *delta); // its brokers
// Brokers or heads have changed. Nothing runs before the first call with `has_section`.
void tier__lease_wake(struct tier_lease *w, bool has_section);
// The store's identity was recorded or replaced. The next round comes at once, and checks it even without a
// tier.
void tier__lease_check_store(struct tier_lease *w);
void tier__lease_stop(struct tier_lease *w);
void tier__lease_free(struct tier_lease *w);
// Whether the step may delete from its branch.
enum tier_hold {
    TIER_FREE,
    TIER_UNDECIDED, // a process that may belong to another copy has not been watched for long enough
    TIER_CONTESTED, // such a process runs, and its metadata names the branch
};
enum tier_hold tier__known_hold(struct tier_step *step);      // as of the last round; makes no request
int tier__hold(struct tier_step *step, enum tier_hold *hold); // as of now; blocks
// `held`: a deletion is due and must wait. ERR_AGAIN once that has lasted for longer than a restart explains.
int tier__note_hold(struct tier_step *step, bool held);

// ---- tier_step.c ----
bool tier__may_warn(struct tier *t); // limits the warnings of an outage; any thread
// Each may be called by the owner of the task.
void tier__failed(struct tier_task *task, struct tier_retry *retry, const char *error);
void tier__succeeded(struct tier_task *task, struct tier_retry *retry);
void tier__forget_head(struct tier_task *task); // the next step starts from the image's
void tier__committed(struct tier_task *task);
void tier__step(struct tier_task *task); // blocks
struct tier_view tier__view_locked(const struct tier *t, struct partition *p, log_offset remote_end);
void tier__log(struct tier_step *step, enum log_level level, const char *message);
struct remote_id tier__next_id(const struct tier_step *step); // for an object of the next commit
// The task's head with the next id.
struct remote_head tier__next_head(const struct tier_step *step);
// Proposes a head without a tier; the old one becomes a deleted head.
void tier__propose_off(struct tier_step *step);
void tier__propose(struct tier_step *step, const struct remote_head *head);
// Writes the manifest, with full pages spilled, and proposes `head` with its sums.
int tier__propose_manifest(struct tier_step *step, struct remote_head *head, struct remote_manifest *m);
// Lists the object for deletion after the next commit, unless it is borrowed.
void tier__drop(struct tier_step *step, const struct remote_ref *ref, enum remote_kind kind);

// The parts of a step block. Each returns 0 if it had nothing to do or has made a proposal.

// ---- tier_branch.c ----
// What the head copies of a partition show.
struct tier_listing {
    bool shared;                      // another history uses the head's branch
    int64_t highest;                  // sequence, in any branch; 0 no head copies
    uint32_t others;                  // head copies and notes of other branches
    struct tier_objects *head_copies; // set by the caller, or NULL: takes those of the head's branch
};
int tier__list_head_copies(struct tier_step *step, const struct remote_head *head,
                           struct tier_listing *listing);
int tier__claim(struct tier_step *step);
bool tier__is_cleanup_paused(const struct tier_step *step);
// Puts a head copy above the deleted head's, as a claim would, so that a copy which uses the branch leaves
// it.
int tier__claim_deleted_head(struct tier_step *step, const struct remote_head *last);
int tier__publish(struct tier_step *step);
// ERR_FENCED if the branch is shared; a move to a new one has been proposed then.
int tier__check_branch(struct tier_step *step, struct tier_objects *head_copies);
int tier__leave_branch(struct tier_step *step, int64_t highest); // ERR_FENCED, as above
// The head's manifest. If it is gone and can be replaced, that is proposed: ERR_FENCED.
int tier__load_manifest(struct tier_step *step, struct remote_manifest *out);
// Keeps the segments that end at or below `end`.
int tier__cut_manifest(struct tier_step *step, struct remote_manifest *m, log_offset end);

// ---- tier_cut.c, tier_upload.c, tier_retention.c ----
int tier__cut(struct tier_step *step);
int tier__upload(struct tier_step *step);
int tier__expire(struct tier_step *step);

// ---- tier_garbage.c ----
void tier__discard_fresh(struct tier_step *step);
void tier__set_loss(struct tier_task *task, struct tier_loss loss);
void tier__sweep_soon(struct tier_task *task);
int tier__clean(struct tier_step *step);
int tier__delete(struct tier_step *step);

#endif
