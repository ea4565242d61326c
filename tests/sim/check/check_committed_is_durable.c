// SPDX-License-Identifier: Apache-2.0
// committed-is-durable: when a controller applies a batch, a crash of every machine at that moment would
// leave it on the disks of a majority of the voters; when a topic that flushes answers, on that of its
// broker, in a segment or in the journal.
//
// It looks at the disks themselves, so that a sync that is forgotten is seen without a crash that falls into
// the right moment.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/record/batch.h"
#include "raft/quorum_impl.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/disk_journal.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"

#define NAME "committed-is-durable"
#define UNSURE_MS 20000 // after a disk was changed, what was acknowledged by it may be gone with it

struct disks {
    struct sim *sim;
    size_t seen; // committed batches that were looked at

    struct disk_log_cursor of[SIM_NODES_MAX];
    struct disk_log_cursor partition; // of the partition that was looked at last
    struct own {
        uint64_t life;             // of the controller
        log_offset high_watermark; // that was found on its disk
        bool rotten;               // its disk has given wrong bytes
        uint64_t changed_ms;       // when it got another disk; 0: never
    } own[SIM_NODES_MAX];
};

static void *make(struct sim *s)
{
    struct disks *d = calloc(1, sizeof *d);
    MUST(d != NULL);
    d->sim = s;
    return d;
}

static uint64_t now_ms(const struct disks *d)
{
    return world_now(d->sim->world) / 1000;
}

// ---- the metadata log -----------------------------------------------------------------------------------
static struct sim_node *node_of(const struct disks *d, raft_id id, bool dynamic)
{
    for (unsigned i = 0; i < sim_cluster_count(d->sim->cluster); i++) {
        struct sim_node *n = sim_cluster_node(d->sim->cluster, i);
        if ((n->roles & SIM_CONTROLLER) && quorum_raft_id(n->id, n->dirs[0], dynamic) == id)
            return n;
    }
    return NULL;
}

static bool is_unsure(const struct disks *d, const struct sim_node *n)
{
    const struct own *own = &d->own[n->index];
    return own->rotten || (own->changed_ms && now_ms(d) <= own->changed_ms + UNSURE_MS);
}

static void check_batch(struct disks *d, const struct quorum *q, const struct reference_batch *b)
{
    const struct raft_configuration *c = &q->raft.configuration;
    unsigned voters = 0, have = 0, unknown = 0;
    for (unsigned i = 0; i < c->n; i++) {
        if (c->servers[i].role != RAFT_VOTER)
            continue;
        const struct sim_node *n = node_of(d, c->servers[i].id, q->dynamic);
        voters++;
        // A disk that is gone had it, for all that we know, and one that rotted cannot be walked.
        if (n && disk_log_holds(world_host_disk(n->host), q->dir, b->base, slice_of(b->bytes, b->size),
                                &d->of[n->index]))
            have++;
        else if (!n || is_unsure(d, n))
            unknown++;
    }
    if (have <= voters / 2 && !(have + unknown > voters / 2 && sim_excused(d->sim, EXCUSE_VOTER_DISK)))
        sim_fail(d->sim, NAME,
                 "node %d applied the batch at offset %lld, which is durable on %u of %u voters", b->by,
                 (long long)b->base, have, voters);
}

// What observers may be given is on the disk of the controller that gives it.
static void check_own(struct disks *d, const struct sim_node *n, const struct quorum *q)
{
    struct own *own = &d->own[n->index];
    if (own->life != n->life)
        *own = (struct own){.life = n->life, .rotten = own->rotten, .changed_ms = own->changed_ms};
    if (q->high_watermark <= own->high_watermark)
        return;
    own->high_watermark = q->high_watermark;
    const struct vfs_faulty *disk = world_host_disk(n->host);
    if (!slice_is_null(disk_log_find(disk, q->dir, q->high_watermark - 1, true, &d->of[n->index])))
        return;
    if (disk_log_snapshot(disk, q->dir) < q->high_watermark &&
        !(own->rotten && sim_excused(d->sim, EXCUSE_VOTER_DISK)))
        sim_fail(d->sim, NAME,
                 "node %d gives observers what is below %lld, but a crash would take some of it "
                 "from its disk",
                 n->id, (long long)q->high_watermark);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct disks *d = state;
    struct sim_reference *r = sim_checks_reference(d->sim->checks);
    const struct quorum *q = sim_node_quorum(n);
    if (q && q->dir)
        check_own(d, n, q);

    for (; d->seen < sim_reference_count(r); d->seen++) {
        const struct reference_batch *b = sim_reference_batch(r, d->seen);
        if (q && b->index && b->by == n->id && !q->raft.configuration_uncommitted_index)
            check_batch(d, q, b);
    }
}

// ---- partitions -----------------------------------------------------------------------------------------
static bool is_durable(const struct vfs_faulty *disk, const char *dir, const char *name)
{
    char path[400];
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    struct slice is = vfs_faulty_peek(disk, path, false);
    return slice_is_null(is) || slice_equal(is, vfs_faulty_peek(disk, path, true));
}

static void check_replica(struct disks *d, const struct sim_note *n, const struct sim_node *node)
{
    for (unsigned i = 0; i < node->dirs_count; i++) {
        const struct vfs_faulty *disk = world_host_disk(node->host);
        char dir[300];
        struct disk_log_cursor now = d->partition, durable = d->partition;
        (void)snprintf(dir, sizeof dir, "%s/%s-%d", format_dir_path(i), n->topic, n->partition);
        struct slice is = disk_log_find(disk, dir, n->offset, false, &now);
        if (slice_is_null(is))
            continue; // in another directory, or deleted since
        struct slice kept = disk_log_find(disk, dir, n->offset, true, &durable);
        bool has_id = is_durable(disk, dir, "partition.metadata");
        if (!slice_equal(is, kept) || !has_id) {
            struct disk_journal_log log = {n->topic, n->partition, n->topic_id};
            struct disk_journal_find j = disk_journal_find(disk, format_dir_path(i), log, n->offset);
            if (!slice_is_null(j.batch) && disk_log_is_durable_below(disk, dir, j.from))
                kept = j.batch;
            has_id |= j.founds_log;
        }
        if (slice_is_null(kept) || !slice_equal(is, kept))
            sim_fail(
                d->sim, NAME,
                "%s-%d flushes before it answers, but a crash of node %d would lose offset %lld, which was "
                "acknowledged",
                n->topic, n->partition, node->id, (long long)n->offset);
        d->partition = durable;
        if (!has_id)
            sim_fail(d->sim, NAME,
                     "%s-%d flushes before it answers, but a crash of node %d would lose its topic id",
                     n->topic, n->partition, node->id);
        return;
    }
}

// The autopilot may be moving even a single replica, and the new one is not waited for until it is in sync.
static void check_answer(struct disks *d, const struct sim_note *n)
{
    const struct ledger_partition *p =
        sim_ledger_find(sim_checks_ledger(d->sim->checks), n->topic_id, n->partition);
    const struct image *img = sim_reference_image(sim_checks_reference(d->sim->checks));
    const struct image_partition *ip = image_partition(img, n->topic_id, n->partition);
    bool replicated = plan_is_replicated(d->sim->plan);
    if (!p || !ip || (replicated && (!d->sim->plan->syncs || n->acks != -1)))
        return;
    // The answer may come from before a loss.
    const struct ledger_loss *loss = sim_ledger_loss_since(p, n->offset, n->asked_us / 1000);
    if ((loss && ledger_loss_takes_synced(loss) && sim_excused(d->sim, loss->why)) ||
        (ledger_has_rotted(p) && sim_excused(d->sim, EXCUSE_ONLY_DISK_ROTS)))
        return;
    for (unsigned i = 0; i < sim_cluster_count(d->sim->cluster); i++) {
        const struct sim_node *node = sim_cluster_node(d->sim->cluster, i);
        if (replicated && !replica_set_must_hold(&p->replicas, node->id))
            continue;
        if (ip->replicas_count == 1 ? node->id == partition_preferred(ip) : partition_in_isr(ip, node->id))
            check_replica(d, n, node);
    }
}

static void note(void *state, const struct sim_note *n)
{
    struct disks *d = state;
    if (n->kind == NOTE_DISK_CHANGED && n->cause != CAUSE_ROTTED)
        d->own[n->node->index].changed_ms = now_ms(d);
    if (n->kind == NOTE_WRONG_READ && strstr(n->text, "__cluster_metadata"))
        d->own[n->node->index].rotten = true;
    if (n->kind == NOTE_DISK_CHANGED && n->cause == CAUSE_WIPED)
        d->own[n->node->index].rotten = false;
    if (n->kind == NOTE_PRODUCE_ANSWER && n->error == 0 && n->flushed && n->acks != 0 && n->offset >= 0)
        check_answer(d, n);
}

const struct sim_checker check_committed_is_durable = {
    .name = NAME,
    .what =
        "what is applied is durable on a majority, what a flushing topic acknowledged on its broker's disk",
    .make = make,
    .note = note,
    .changed = changed,
    .drop = free,
};
