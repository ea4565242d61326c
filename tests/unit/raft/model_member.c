// SPDX-License-Identifier: Apache-2.0
// Whole members of a quorum that live a few lives; then something on a disk is damaged, and the next start
// must hold everything, or refuse and say why.
//
// The checks of cluster_check.c run all the while.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/record/batch.h"
#include "raft/checkpoint.h"
#include "raft/quorum_impl.h"
#include "tests/sim/log/lm_caught.h"
#include "tests/unit/raft/cluster.h"
#include "tests/unit/raft/model.h"

static struct lm_run *run; // the seed of this process

static struct vfs_faulty *disk_of(struct cluster *c, unsigned i)
{
    return world_host_disk(c->servers[i].host);
}

static void newest_name(void *data, const char *name)
{
    char *best = data;
    log_offset end;
    leader_epoch epoch;
    if (checkpoint_parse_name(name, &end, &epoch) && end > 0 && strcmp(name, best) > 0)
        (void)snprintf(best, CHECKPOINT_NAME_BYTES, "%s", name);
}

static void starts_with_everything(struct cluster *c)
{
    cluster_start(c, 0);
    if (c->servers[0].create_err)
        cluster_fail("starts-again", "%s", c->servers[0].why.text);
    if (!cluster_wait_active(c, 5000))
        cluster_fail("liveness", "the only voter does not become active");
    cluster_check_acked(c, 0);
}

static void is_refused(struct cluster *c, const char *what)
{
    cluster_start(c, 0);
    if (c->servers[0].create_err != ERR_CORRUPT)
        cluster_fail("damage-is-told", "%s: the start answers %s", what, err_text(c->servers[0].create_err));
}

static void die(struct cluster *c, unsigned i)
{
    unsigned how = (unsigned)lm_random(run, 4);
    static const char *const names[] = {"stops", "is killed", "loses power", "loses all that was not synced"};
    lm_note(run, "member %u %s", i, names[how]);
    run->told->stops++;
    if (how == 0)
        cluster_stop(c, i);
    else
        cluster_crash(c, i, how == 2);
    if (how == 3)
        vfs_faulty_crash_hard(disk_of(c, i));
}

static void work(struct cluster *c)
{
    unsigned n = 5 + (unsigned)lm_random(run, 40);
    lm_note(run, "%u proposals", n);
    if (!cluster_commit(c, n, 1000))
        cluster_fail("liveness", "proposals are not answered");
    cluster_run(c, lm_random(run, 1500));
}

// ---- damage to one voter that is down
// ------------------------------------------------------------------------------
static void damage_snapshot(struct cluster *c)
{
    char name[CHECKPOINT_NAME_BYTES] = "", path[160];
    vfs_faulty_peek_names(disk_of(c, 0), CLUSTER_DIR, true, newest_name, name);
    (void)snprintf(path, sizeof path, CLUSTER_DIR "/%s", name);
    struct slice bytes = vfs_faulty_peek(disk_of(c, 0), path, true);
    if (!*name || bytes.len == 0)
        return;
    uint64_t at = lm_random(run, bytes.len);
    if (lm_one_in(run, 2)) {
        lm_note(run, "byte %llu of %s rots", (unsigned long long)at, name);
        (void)vfs_faulty_corrupt(disk_of(c, 0), path, at, (uint8_t)(1u << lm_random(run, 8)));
        return;
    }
    uint64_t end = 0; // mostly whole batches are left
    while (end + batch_size(bytes.data + end) <= at)
        end += batch_size(bytes.data + end);
    at = lm_one_in(run, 3) ? at : end;
    lm_note(run, "%s is cut to %llu bytes", name, (unsigned long long)at);
    struct vfs *fs = vfs_faulty_fs(disk_of(c, 0));
    struct vfs_file *f;
    assert_int_equal(fs->ops->open(fs, path, VFS_WRITE, &f, NULL), 0);
    assert_int_equal(fs->ops->truncate(f, at), 0);
    assert_int_equal(fs->ops->sync(f), 0);
    vfs_file_unref(f);
}

static void forget_state(struct cluster *c)
{
    struct vfs *fs = vfs_faulty_fs(disk_of(c, 0));
    struct quorum_state s;
    struct errmsg msg = {{0}};
    if (quorum_state_read(fs, CLUSTER_DIR, &s, NULL, &msg) != 0)
        cluster_fail("terms-and-votes-are-durable", "%s", msg.text);
    if (!c->opts.dynamic || s.term < 2 || lm_one_in(run, 2)) {
        lm_note(run, "quorum-state is lost");
        assert_int_equal(fs->ops->unlink(fs, CLUSTER_DIR "/quorum-state"), 0);
        is_refused(c, "quorum-state is lost");
        return;
    }
    s = (struct quorum_state){.term = 1 + (leader_epoch)lm_random(run, (uint64_t)s.term - 1), .voted = -1};
    lm_note(run, "quorum-state is the one of term %d", (int)s.term);
    assert_int_equal(quorum_state_write(fs, CLUSTER_DIR, true, CLUSTER_ID, NULL, &s, &msg), 0);
    is_refused(c, "quorum-state is of an older term");
}

// A byte of the log rots while the member runs: observers are told, and a snapshot takes its place.
static void rot_while_running(struct cluster *c)
{
    struct quorum *q = c->servers[0].q;
    raft_index first = mlog_first_index(q->log_store), last = mlog_last_index(q->log_store);
    if (last < first)
        return;
    raft_index index = first + lm_random(run, last - first + 1);
    const struct mlog_entry *e = mlog_entry_at(q->log_store, index);
    if (!e || e->offset + e->offsets > c->servers[0].high_watermark)
        return;
    log_offset offset = e->offset;
    char path[160];
    struct rope r;
    rope_init(&r);
    (void)snprintf(path, sizeof path, CLUSTER_DIR "/%020lld.log", (long long)e->segment->base);
    lm_note(run, "a byte of entry %llu rots", (unsigned long long)index);
    if (vfs_faulty_corrupt(disk_of(c, 0), path, e->pos + lm_random(run, e->bytes),
                           (uint8_t)(1u << lm_random(run, 8))) != 0)
        return; // the table still has it, the disk no more
    if (quorum_read(q, offset, 1u << 20, &r) != ERR_CORRUPT)
        cluster_fail("committed-is-readable", "a batch is given out that rotted");
    rope_clear(&r);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(cluster_propose(c), 0);
        world_run(c->w, 300);
    }
    if (quorum_log_start(q) <= offset)
        cluster_fail("committed-is-readable", "the damaged log stays in its place");
}

// ---- lives
// -------------------------------------------------------------------------------------------------
// A static quorum makes its directories itself at its first start.
static void make_no_directory(struct cluster *c)
{
    for (unsigned i = 0; i < c->count; i++) {
        struct vfs *fs = vfs_faulty_fs(disk_of(c, i));
        assert_int_equal(fs->ops->mkdir(fs, "data"), 0);
        assert_int_equal(fs->ops->sync_fs(fs, "data"), 0);
        c->servers[i].formatted = true;
        c->servers[i].kept.voted = -1;
    }
}

static void one_voter(uint64_t seed)
{
    struct cluster_opts o = {.voters = 1,
                             .dynamic = !lm_one_in(run, 4),
                             .snapshot_bytes = lm_one_in(run, 4) ? 0 : 1000 + (uint32_t)lm_random(run, 3000),
                             .segment_bytes = 700 + (uint32_t)lm_random(run, 3000),
                             .retention_bytes = lm_one_in(run, 3) ? 0 : 1};
    struct cluster *c = cluster_new(seed, &o);
    if (!o.dynamic)
        make_no_directory(c);
    bool rots = false; // one damage at a time
    unsigned lives = 1 + (unsigned)lm_random(run, 4);
    for (unsigned i = 0; i < lives; i++) {
        run->told->step++;
        starts_with_everything(c);
        work(c);
        rots = i + 1 == lives && lm_one_in(run, 4);
        if (rots)
            rot_while_running(c);
        die(c, 0);
    }
    uint64_t what = lm_random(run, 4);
    if (what == 0) {
        forget_state(c);
    } else {
        if (what < 3 && !rots)
            damage_snapshot(c);
        starts_with_everything(c);
        work(c);
    }
    cluster_free(c);
}

// A voter of a static quorum comes back with an empty disk: those that have met it refuse it, in later lives
// too.
static void wiped_voter(uint64_t seed)
{
    struct cluster *c = cluster_new(seed, &(struct cluster_opts){.voters = 3});
    if (lm_one_in(run, 2))
        make_no_directory(c);
    cluster_start_all(c);
    if (!cluster_wait_active(c, 10000))
        cluster_fail("liveness", "no voter becomes active");
    work(c);
    cluster_run(c, 1000);
    unsigned wiped = (unsigned)lm_random(run, 3);
    for (unsigned i = 0; i < 3; i++)
        die(c, i);
    struct server *s = &c->servers[wiped];
    lm_note(run, "the disk of member %u is replaced", wiped);
    world_disk_wipe(s->host);
    s->formatted = false;
    s->directory.b[0] ^= 0x55;
    s->term = 0;
    cluster_start_all(c);
    world_run(c->w, 3000);
    const char *why = world_host_stopped(s->host);
    if (!why || !strstr(why, "is on record"))
        cluster_fail("only-members-are-let-in", "a voter that has forgotten its vote takes part");
    s->q = NULL;
    world_host_forget_stop(s->host);
    cluster_free(c);
}

// ---- a seed
// ------------------------------------------------------------------------------------------------
static void lives(void **state)
{
    (void)state;
    uint64_t seed = 1 + lm_random(run, UINT32_MAX);
    if (lm_one_in(run, 5))
        wiped_voter(seed);
    else
        one_voter(seed);
}

static void run_member(struct lm_run *r)
{
    run = r;
    lm_run_caught(r, lives);
}

const struct lm_model model_member = {"member", run_member};
