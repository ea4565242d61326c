// SPDX-License-Identifier: Apache-2.0
// committed-is-replicated and replicas-are-equal: what the followers hold.
//
// Both look at the replicas themselves, so a bug shows even if no failover follows it.
#include "core/record/batch.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/replica.h"

#define REPLICATED "committed-is-replicated"
#define EQUAL "replicas-are-equal"

static void *make(struct sim *s)
{
    return s;
}

// ---- when a record is acknowledged or read ----

// A failback may empty all replicas of a tiered partition. Each then restarts at the remote end in its own
// time, and does so before it serves as the leader. So until then the store holds the records for it.
// Nothing else empties a replica that may lead, so in any other partition that is a bug.
static bool is_held_by_store(struct sim *s, const struct ledger_partition *p, const struct partition *r,
                             const struct sim_note *n)
{
    if (p->failed_back_ms == 0 || n->kind != NOTE_READ || plog_start_offset(r->log) < plog_end_offset(r->log))
        return false;
    struct remote_log remote;
    remote_log_open(&remote, s, n->topic_id, n->partition);
    bool is_held = remote.head.start <= n->offset && n->offset + n->count <= remote.head.end;
    remote_log_close(&remote);
    return is_held;
}

static void note(void *state, const struct sim_note *n)
{
    struct sim *s = state;
    bool acked = n->kind == NOTE_PRODUCE_ANSWER && n->error == 0 && n->acks == -1 && n->offset >= 0;
    if (!plan_is_replicated(s->plan) || !(acked || n->kind == NOTE_READ))
        return;
    const struct ledger_partition *p =
        sim_ledger_find(sim_checks_ledger(s->checks), n->topic_id, n->partition);
    if (sim_ledger_outdated_by(p, n))
        return;
    for (broker_id id = 1; id <= (broker_id)sim_cluster_count(s->cluster); id++) {
        const struct partition *r = sim_node_replica(sim_broker(s, id), n->topic_id, n->partition);
        // An idle log joins the ISR unread. Once it has found a loss, it refuses to lead until it is
        // refilled.
        bool resigns = r && (partition_must_report(r, REPORT_LOSS) || partition_loss_is_unrefilled(&r->loss));
        if (r && !resigns && replica_set_must_hold(&p->replicas, id) &&
            plog_end_offset(r->log) < n->offset + n->count && !is_held_by_store(s, p, r, n))
            sim_fail(s, REPLICATED,
                     "%s-%d: offset %lld was %s, but broker %d may lead and its log ends at %lld", n->topic,
                     n->partition, (long long)(n->offset + n->count - 1), acked ? "acknowledged" : "read", id,
                     (long long)plog_end_offset(r->log));
    }
}

const struct sim_checker check_committed_is_replicated = {
    .name = REPLICATED,
    .what =
        "every in-sync or eligible replica has a record by the time it is acknowledged with acks=all or read,"
        " unless a failback has emptied its log and the record was read from the store",
    .make = make,
    .note = note,
};

// ---- at the end ----
struct replica_files {
    broker_id id;                        // whose
    const struct partition_state *state; // offsets
    log_offset local_start;              // the store has what is below
    const struct vfs_faulty *disk;       // of that broker
    char dir[300];                       // of the log
    struct disk_log_cursor cursor;       // of the walk
};

static struct replica_files files_of(struct sim *s, const struct ledger_partition *p, broker_id id)
{
    const struct sim_node *n = sim_broker(s, id);
    const struct partition *r = sim_node_replica(n, p->topic_id, p->partition);
    if (!r)
        sim_fail(s, EQUAL, "%s-%d: broker %d is in the ISR and has no log", p->topic, p->partition, id);
    struct replica_files f = {.id = id,
                              .state = &r->state,
                              .local_start = plog_start_offset(r->log),
                              .disk = world_host_disk(n->host)};
    (void)snprintf(f.dir, sizeof f.dir, "%s/%s-%d", log_dir_path(plog_dir(r->log)), p->topic, p->partition);
    return f;
}

// Damage below the log start is not repaired, and may stop a walk from the beginning of the segment.
static struct slice find_batch(struct replica_files *f, const struct remote_log *remote, log_offset offset)
{
    if (offset < f->local_start)
        return remote_log_find(remote, offset);
    struct slice batch = disk_log_find(f->disk, f->dir, offset, false, &f->cursor);
    return slice_is_null(batch) ? disk_log_search(f->disk, f->dir, offset, &f->cursor) : batch;
}

// The topic of an undone removal has no records between that event's ranges.
static void compare(struct sim *s, const struct remote_log *remote, bool has_gaps,
                    struct replica_files leader, struct replica_files follower)
{
    log_offset at = leader.state->log_start;
    if (follower.state->log_start > at)
        at = follower.state->log_start;
    while (at < leader.state->high_watermark) {
        struct slice want = find_batch(&leader, remote, at);
        struct slice have = find_batch(&follower, remote, at);
        if (slice_is_null(want) ? !has_gaps || !slice_is_null(have) : !slice_equal(want, have))
            sim_fail(s, EQUAL,
                     "%s of broker %d differs from leader %d at offset %lld (batches of %zu and %zu bytes)",
                     follower.dir, follower.id, leader.id, (long long)at, have.len, want.len);
        at = slice_is_null(want) ? at + 1 : batch_next_offset(want.data);
    }
}

static void at_end(void *state)
{
    struct sim *s = state;
    struct sim_ledger *l = sim_checks_ledger(s->checks);
    const struct image *img = sim_reference_image(sim_checks_reference(s->checks));
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        const struct image_partition *ip = image_partition(img, p->topic_id, p->partition);
        // Each replica compacts by itself, and a restored log has gaps.
        if (!ip || ip->leader < 0 || sim_topic_is_compacted(s, p->topic) || sim_topic_is_restored(p->topic))
            continue;
        struct remote_log remote;
        remote_log_open(&remote, s, p->topic_id, p->partition);
        for (unsigned k = 0; k < ip->isr_count; k++)
            if (partition_isr(ip)[k] != ip->leader)
                compare(s, &remote, strcmp(p->topic, PLAN_UNTRIMMED_TOPIC_NAME) == 0,
                        files_of(s, p, ip->leader), files_of(s, p, partition_isr(ip)[k]));
        remote_log_close(&remote);
    }
}

const struct sim_checker check_replicas_are_equal = {
    .name = EQUAL,
    .what = "at the end, the segment files of all replicas agree byte for byte up to the high watermark",
    .make = make,
    .at_end = at_end,
};
