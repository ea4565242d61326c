// SPDX-License-Identifier: Apache-2.0
// What is told to be on disk is there after the loss of everything that was not synced: a test for each place
// that syncs.
//
// The log is driven without a quorum here: one host, one loop, one log.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "raft/checkpoint.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/cluster.h"
#include "tests/unit/test_group.h"

#define DIR "log"
#define SEGMENT_BYTES 1000

struct box {
    struct world *w;
    struct world_host *host;
    struct vfs_faulty *disk;
    struct mlog *m;         // NULL: closed
    struct mlog_base base;  // to open with
    struct errmsg why;      // of the last open
    int err;                // of it
    unsigned done;          // callbacks
    uint8_t *batches[64];   // bytes in use by the log
    unsigned batches_count; // of them
};

static int each_entry(void *data, raft_index index, const struct entry_batch *e)
{
    (void)data, (void)index, (void)e;
    return 0;
}

static void open_inside(void *data)
{
    struct box *b = data;
    struct node *n = world_host_node(b->host);
    struct mlog_opts o = {.node = n,
                          .loop = node_loop_create(n, "loop"),
                          .pool = node_pool_create(n, "log", 1),
                          .fs = world_host_fs(b->host),
                          .dir = DIR,
                          .segment_bytes = SEGMENT_BYTES};
    b->m = NULL;
    b->err = mlog_open(&o, &b->base, each_entry, NULL, &b->m, &b->why);
}

static void boot(struct box *b)
{
    world_boot(b->host);
    (void)world_call(world_host_node(b->host), open_inside, b);
}

static void opens(struct box *b)
{
    boot(b);
    if (b->err)
        fail_msg("%s", b->why.text);
}

static struct box *box_new(uint64_t seed)
{
    struct box *b = calloc(1, sizeof *b);
    b->w = world_new(seed);
    b->host = world_host_new(b->w, "h");
    b->disk = world_host_disk(b->host);
    b->base = (struct mlog_base){2, 1, 0};
    struct vfs *fs = vfs_faulty_fs(b->disk);
    assert_int_equal(fs->ops->mkdir(fs, DIR), 0);
    assert_int_equal(fs->ops->sync_fs(fs, DIR), 0);
    opens(b);
    return b;
}

static void box_free(struct box *b)
{
    world_free(b->w);
    for (unsigned i = 0; i < b->batches_count; i++)
        free(b->batches[i]);
    free(b);
}

// The process dies, and of the disk only what was synced is left.
static void lose_power(struct box *b)
{
    world_crash(b->host, false);
    vfs_faulty_crash_hard(b->disk);
    b->m = NULL;
}

static void count_done(void *data)
{
    ((struct box *)data)->done++;
}

struct append_call {
    struct box *b;
    unsigned count;
    size_t bytes;
    leader_epoch epoch;
    raft_index cut; // first entry that goes before; 0: none
};

static void append_inside(void *data)
{
    struct append_call *a = data;
    struct mlog *m = a->b->m;
    mlog_hold(m, true);
    if (a->cut)
        mlog_cut(m, a->cut);
    for (unsigned i = 0; i < a->count; i++) {
        uint8_t *value = calloc(1, a->bytes);
        struct slice v = slice_of(value, a->bytes);
        struct entry_batch e;
        struct errmsg msg;
        size_t size;
        value[0] = 1;
        uint8_t *made = entry_make_command(&v, 1, m->end, a->epoch, 1, &size);
        uint8_t *bytes = a->b->batches[a->b->batches_count++] = malloc(size);
        memcpy(bytes, made, size);
        raft_free(made);
        free(value);
        assert_int_equal(entry_batch_parse(slice_of(bytes, size), &e, &msg), 0);
        mlog_append(m, &e, NULL);
    }
    if (a->count)
        mlog_append_done(m, count_done, a->b);
    mlog_hold(m, false);
}

static void append(struct box *b, unsigned count, size_t bytes, leader_epoch epoch, raft_index cut)
{
    struct append_call a = {b, count, bytes, epoch, cut};
    assert_true(world_call(world_host_node(b->host), append_inside, &a));
}

static void append_and_wait(struct box *b, unsigned count, size_t bytes, leader_epoch epoch, raft_index cut)
{
    unsigned done = b->done;
    append(b, count, bytes, epoch, cut);
    world_run(b->w, 100);
    assert_int_equal(b->done, done + (count ? 1 : 0));
}

static bool exists(const struct box *b, log_offset base, const char *suffix)
{
    char path[64];
    (void)snprintf(path, sizeof path, DIR "/%020lld%s", (long long)base, suffix);
    return vfs_faulty_exists(b->disk, path);
}

// ---- the log
// ---------------------------------------------------------------------------------------------------
static void appended_entries_are_there_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(1);
    append_and_wait(b, 3, 100, 1, 0);
    lose_power(b);
    opens(b);
    assert_int_equal(mlog_last_index(b->m), 5);
    box_free(b);
}

// One group over several segments: each is synced, and so are their names.
static void a_group_over_segments_is_there_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(2);
    append_and_wait(b, 8, 400, 1, 0);
    assert_true(b->m->segments_count >= 4);
    lose_power(b);
    opens(b);
    assert_int_equal(mlog_last_index(b->m), 10);
    box_free(b);
}

static void the_index_of_a_segment_is_there_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(3);
    struct vfs *fs = vfs_faulty_fs(b->disk);
    struct vfs_stat st;
    char path[64];
    append_and_wait(b, 4, 400, 1, 0);
    (void)snprintf(path, sizeof path, DIR "/%020lld.raftindex", (long long)b->m->segments[1]->base);
    lose_power(b);
    assert_int_equal(fs->ops->stat(fs, path, &st), 0);
    assert_int_equal(st.size, 32);
    box_free(b);
}

// What follows a cut in a new segment would be taken for the wrong one if the old end came back.
static void a_cut_does_not_come_back_before_a_new_segment(void **state)
{
    (void)state;
    struct box *b = box_new(4);
    append_and_wait(b, 3, 200, 1, 0);
    append_and_wait(b, 1, 600, 2, 5);
    assert_int_equal(b->m->segments_count, 2);
    lose_power(b);
    opens(b);
    assert_int_equal(mlog_last_index(b->m), 5);
    assert_int_equal(mlog_last_epoch(b->m), 2);
    box_free(b);
}

static void a_log_that_was_cut_starts_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(5);
    append_and_wait(b, 5, 100, 1, 0);
    append_and_wait(b, 0, 0, 0, 5);
    lose_power(b);
    opens(b); // the mark must not be above the log
    assert_int_equal(mlog_last_index(b->m), 4);
    box_free(b);
}

static void segments_behind_a_cut_do_not_come_back(void **state)
{
    (void)state;
    struct box *b = box_new(6);
    append_and_wait(b, 6, 400, 1, 0);
    log_offset last = b->m->segments[b->m->segments_count - 1]->base;
    append_and_wait(b, 0, 0, 0, 4);
    lose_power(b);
    assert_false(exists(b, last, ".log"));
    box_free(b);
}

static void the_mark_is_there_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(7);
    struct mark mark;
    bool found;
    append_and_wait(b, 3, 100, 1, 0);
    lose_power(b);
    assert_int_equal(mark_open(&mark, vfs_faulty_fs(b->disk), DIR "/raft-mark", &found, NULL), 0);
    assert_true(found);
    assert_int_equal(mark.end, 3);
    mark_close(&mark);
    box_free(b);
}

static void close_inside(void *data)
{
    struct box *b = data;
    mlog_close(b->m, count_done, b);
}

// The next process finds it in the page cache, where it is as it should be, and syncs it all the same.
static void the_mark_that_a_killed_process_left_is_there_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(14);
    struct mark mark;
    bool found;
    append_and_wait(b, 3, 100, 1, 0);
    append_and_wait(b, 2, 100, 1, 0); // written, and not synced so soon
    world_crash(b->host, false);
    opens(b);
    assert_true(world_call(world_host_node(b->host), close_inside, b));
    world_run(b->w, 100);
    lose_power(b);
    assert_int_equal(mark_open(&mark, vfs_faulty_fs(b->disk), DIR "/raft-mark", &found, NULL), 0);
    assert_int_equal(mark.end, 5);
    mark_close(&mark);
    box_free(b);
}

// Entries that are cut while they are being written are not counted when the write is done.
static void what_was_cut_meanwhile_is_not_counted_as_synced(void **state)
{
    (void)state;
    struct box *b = box_new(8);
    append_and_wait(b, 2, 100, 1, 0);
    world_host_set_disk_us(b->host, 50000, 50000);
    append(b, 3, 100, 1, 0);
    world_run(b->w, 10);
    append(b, 3, 100, 2, 5);
    world_run(b->w, 50); // the first write is done, the second is not
    assert_int_equal(b->done, 2);
    assert_true(b->m->synced_index <= 4);
    world_run(b->w, 200);
    assert_int_equal(b->m->synced_index, 7);
    box_free(b);
}

// A sync fails and the process with it; the next one reads what the page cache kept, and counts it. Then the
// power goes.
static void what_a_start_reads_is_there_after_a_power_cut(void **state)
{
    (void)state;
    unsigned kept = 0; // runs in which the kernel did not throw the pages away
    for (uint64_t seed = 9; seed < 17; seed++) {
        struct box *b = box_new(seed);
        append_and_wait(b, 2, 100, 1, 0);
        vfs_faulty_fail_path(b->disk, ".log");
        vfs_faulty_fail(b->disk, VFS_CALL_SYNC, 1, ERR_IO, true, false);
        append(b, 2, 100, 1, 0);
        world_run(b->w, 100);
        assert_non_null(world_host_stopped(b->host));
        world_host_forget_stop(b->host);
        vfs_faulty_heal(b->disk);
        opens(b);
        raft_index last = b->m->synced_index;
        assert_in_range(last, 4, 6);
        kept += last == 6;
        lose_power(b);
        opens(b);
        assert_int_equal(mlog_last_index(b->m), last);
        box_free(b);
    }
    assert_true(kept > 0);
}

static void an_emptied_log_does_not_come_back(void **state)
{
    (void)state;
    struct box *b = box_new(10);
    append_and_wait(b, 3, 100, 1, 0);
    world_crash(b->host, false);
    b->base = (struct mlog_base){20, 1, 50};
    opens(b); // it ends before the snapshot
    assert_int_equal(b->m->end, 50);
    lose_power(b);
    assert_false(exists(b, 0, ".log"));
    opens(b);
    box_free(b);
}

// ... and its mark is not above the snapshot that it begins at.
static void an_emptied_log_starts_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(13);
    append_and_wait(b, 5, 100, 1, 0);
    world_crash(b->host, false);
    b->base = (struct mlog_base){4, 9, 2};
    opens(b); // it disagrees with the snapshot
    assert_int_equal(b->m->end, 2);
    lose_power(b);
    opens(b);
    assert_int_equal(mlog_last_index(b->m), 4);
    box_free(b);
}

static void prune_inside(void *data)
{
    struct box *b = data;
    assert_true(mlog_prune(b->m, b->m->end, 0, 0) > 0);
}

static void pruned_segments_do_not_come_back(void **state)
{
    (void)state;
    struct box *b = box_new(11);
    append_and_wait(b, 6, 400, 1, 0);
    assert_true(world_call(world_host_node(b->host), prune_inside, b));
    world_run(b->w, 100);
    lose_power(b);
    assert_false(exists(b, 0, ".log"));
    box_free(b);
}

static void reset_inside(void *data)
{
    struct box *b = data;
    b->base = (struct mlog_base){20, 1, 50};
    mlog_reset(b->m, &b->base, count_done, b);
}

static void a_log_that_was_reset_starts_at_the_snapshot_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(12);
    append_and_wait(b, 6, 400, 1, 0);
    assert_true(world_call(world_host_node(b->host), reset_inside, b));
    world_run(b->w, 100);
    append_and_wait(b, 1, 100, 2, 0);
    lose_power(b);
    assert_false(exists(b, 0, ".log"));
    opens(b);
    assert_int_equal(mlog_last_index(b->m), 21);
    assert_int_equal(b->m->end, 51);
    box_free(b);
}

// ---- files beside it
// -------------------------------------------------------------------------------------------
static void term_and_vote_are_there_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(20);
    struct vfs *fs = vfs_faulty_fs(b->disk);
    struct errmsg msg = {{0}};
    for (leader_epoch term = 1; term < 4; term++) {
        struct quorum_state s = {.term = term, .voted = 7}, got;
        s.voted_directory.b[3] = (uint8_t)term;
        assert_int_equal(quorum_state_write(fs, DIR, true, "cluster", NULL, &s, &msg), 0);
        lose_power(b);
        assert_int_equal(quorum_state_read(fs, DIR, &got, NULL, &msg), 0);
        assert_int_equal(got.term, term);
        assert_int_equal(got.voted, 7);
        assert_true(uuid_equal(got.voted_directory, s.voted_directory));
        world_boot(b->host);
    }
    box_free(b);
}

// One wrong bit anywhere in quorum-state is told, or changes neither term nor vote.
static void a_rotten_quorum_state_gives_no_other_vote(void **state)
{
    (void)state;
    struct box *b = box_new(31);
    struct vfs *fs = vfs_faulty_fs(b->disk);
    struct errmsg msg = {{0}};
    struct quorum_state s = {.term = 12, .voted = 3}, got;
    s.voted_directory.b[3] = 9;
    for (int dynamic = 0; dynamic < 2; dynamic++) {
        assert_int_equal(quorum_state_write(fs, DIR, dynamic, "cluster", NULL, &s, &msg), 0);
        char *text = NULL;
        assert_int_equal(quorum_file_read(fs, DIR, "quorum-state", 4096, &text, &msg), 0);
        size_t len = strlen(text);
        unsigned told = 0;
        for (size_t bit = 0; bit < len * 8; bit++) {
            text[bit / 8] ^= (char)(1 << bit % 8);
            struct slice wrong = slice_of((uint8_t *)text, len);
            assert_int_equal(quorum_file_replace(fs, DIR, "quorum-state", wrong, &msg), 0);
            text[bit / 8] ^= (char)(1 << bit % 8);
            if (quorum_state_read(fs, DIR, &got, NULL, &msg) != 0) {
                told++;
                continue;
            }
            assert_int_equal(got.term, 12);
            assert_int_equal(got.voted, 3);
            assert_true(!dynamic || uuid_equal(got.voted_directory, s.voted_directory));
        }
        assert_true(told > len * 6);
        mem_free(text);
    }
    box_free(b);
}

static void a_snapshot_is_there_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(21);
    struct vfs *fs = vfs_faulty_fs(b->disk);
    struct errmsg msg = {{0}};
    struct checkpoint_info info = {.end_offset = 9, .epoch = 2, .index = 11, .term = 2, .conf_index = 2}, got;
    static const uint8_t value[] = {1, 20, 0, 0}; // a NoOpRecord
    struct slice values = slice_of(value, sizeof value);
    info.dynamic = true;
    assert_int_equal(checkpoint_write(fs, DIR, &info, NULL, &values, 1, &msg), 0);
    lose_power(b);
    int err = checkpoint_read(fs, DIR "/00000000000000000009-0000000002.checkpoint", &got, NULL, NULL, &msg);
    if (err)
        fail_msg("%s", msg.text);
    assert_int_equal(got.index, 11);
    box_free(b);
}

static void a_formatted_directory_is_there_after_a_power_cut(void **state)
{
    (void)state;
    struct box *b = box_new(22);
    struct vfs *fs = vfs_faulty_fs(b->disk);
    struct errmsg msg = {{0}};
    assert_int_equal(
        raft_format_write(fs, DIR "/new", &(struct raft_format){.dynamic = true, .now = 1}, &msg), 0);
    lose_power(b);
    assert_true(raft_format_exists(fs, DIR "/new"));
    box_free(b);
}

static void newest_checkpoint(void *data, const char *name)
{
    char *newest = data;
    log_offset end;
    leader_epoch epoch;
    if (checkpoint_parse_name(name, &end, &epoch) && strcmp(name, newest) > 0)
        (void)snprintf(newest, CHECKPOINT_NAME_BYTES, "%s", name);
}

// A static quorum makes its directory itself at its first start. A vote that is forgotten would be given
// twice.
static void a_directory_that_a_start_made_is_there_after_a_power_cut(void **state)
{
    (void)state;
    struct cluster *c = cluster_new(25, &(struct cluster_opts){.voters = 3});
    for (unsigned i = 0; i < 3; i++) {
        struct vfs *fs = vfs_faulty_fs(world_host_disk(c->servers[i].host));
        assert_int_equal(fs->ops->mkdir(fs, "data"), 0);
        assert_int_equal(fs->ops->sync_fs(fs, "data"), 0);
        c->servers[i].formatted = true; // there is nothing to format
        c->servers[i].kept.voted = -1;
    }
    cluster_start_all(c);
    assert_true(cluster_wait_active(c, 10000));
    assert_true(cluster_commit(c, 5, 1000));
    for (unsigned i = 0; i < 3; i++) {
        cluster_crash(c, i, false);
        vfs_faulty_crash_hard(world_host_disk(c->servers[i].host));
    }
    cluster_start_all(c);
    cluster_settle(c, 20000);
    cluster_free(c);
}

// A member that installs a snapshot removes its old log only once the snapshot has its name for good.
static void the_old_log_stays_until_a_fetched_snapshot_has_its_name(void **state)
{
    (void)state;
    struct cluster *c =
        cluster_new(23, &(struct cluster_opts){.voters = 3, .dynamic = true, .snapshot_bytes = 20000});
    char name[CHECKPOINT_NAME_BYTES] = "", path[256];
    cluster_start_all(c);
    assert_true(cluster_wait_active(c, 10000));
    assert_true(cluster_commit(c, 10, 2000));
    unsigned down = (unsigned)(cluster_active(c) + 1) % 3;
    struct server *s = &c->servers[down];
    struct vfs_faulty *disk = world_host_disk(s->host);
    cluster_crash(c, down, false);
    for (int i = 0; i < 140; i++) { // beyond the bytes that are kept for members that lag a little
        assert_int_equal(cluster_propose_bytes(c, 30000), 0);
        cluster_run(c, 20);
    }
    cluster_run(c, 2000);
    vfs_faulty_fail_path(disk, ".log");
    vfs_faulty_fail(disk, VFS_CALL_UNLINK, 1, ERR_IO, true, false);
    cluster_start(c, down);
    for (int i = 0; i < 5000 && !world_host_stopped(s->host); i++)
        world_run(c->w, 1);
    assert_non_null(world_host_stopped(s->host)); // it could not remove the log
    s->q = NULL;
    world_host_forget_stop(s->host);
    vfs_faulty_peek_names(disk, CLUSTER_DIR, false, newest_checkpoint, name);
    vfs_faulty_crash_hard(disk);
    vfs_faulty_heal(disk);
    (void)snprintf(path, sizeof path, CLUSTER_DIR "/%s", name);
    assert_true(vfs_faulty_exists(disk, path));
    cluster_start(c, down);
    assert_int_equal(s->create_err, 0);
    cluster_settle(c, 20000);
    cluster_free(c);
}

// All voters of a static quorum were stopped since they met: the memory of who they are is on disk.
static void the_identity_of_the_others_is_there_after_a_restart(void **state)
{
    (void)state;
    struct cluster *c = cluster_new(24, &(struct cluster_opts){.voters = 3});
    cluster_start_all(c);
    assert_true(cluster_wait_active(c, 10000));
    assert_true(cluster_commit(c, 5, 1000));
    cluster_run(c, 1000);
    for (unsigned i = 0; i < 3; i++) {
        cluster_crash(c, i, false);
        vfs_faulty_crash_hard(world_host_disk(c->servers[i].host));
    }
    struct server *wiped = &c->servers[2];
    struct vfs *fs = vfs_faulty_fs(world_host_disk(wiped->host));
    assert_int_equal(fs->ops->rename(fs, "data", "old"), 0);
    wiped->formatted = false;
    wiped->directory.b[0] ^= 0x55;
    wiped->term = 0;
    cluster_start_all(c);
    world_run(c->w, 3000);
    const char *why = world_host_stopped(wiped->host);
    assert_non_null(why);
    assert_non_null(strstr(why, "is on record"));
    wiped->q = NULL;
    world_host_forget_stop(wiped->host);
    cluster_free(c);
}

static void a_voter_memory_that_was_cut_inside_a_line_stops_nobody(void **state)
{
    (void)state;
    struct cluster *c = cluster_new(25, &(struct cluster_opts){.voters = 3});
    cluster_start_all(c);
    assert_true(cluster_wait_active(c, 10000));
    cluster_crash(c, 0, false);
    vfs_faulty_replace(world_host_disk(c->servers[0].host), CLUSTER_DIR "/raft-voter-memory",
                       SLICE_LIT("0 AAAA"));
    cluster_start(c, 0);
    cluster_run(c, 3000);
    cluster_crash(c, 0, false);
    cluster_start(c, 0);
    assert_int_equal(c->servers[0].create_err, 0);
    cluster_settle(c, 20000);
    cluster_free(c);
}

TEST_GROUP("durable")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(appended_entries_are_there_after_a_power_cut),
        cmocka_unit_test(a_group_over_segments_is_there_after_a_power_cut),
        cmocka_unit_test(the_index_of_a_segment_is_there_after_a_power_cut),
        cmocka_unit_test(a_cut_does_not_come_back_before_a_new_segment),
        cmocka_unit_test(a_log_that_was_cut_starts_after_a_power_cut),
        cmocka_unit_test(segments_behind_a_cut_do_not_come_back),
        cmocka_unit_test(the_mark_is_there_after_a_power_cut),
        cmocka_unit_test(the_mark_that_a_killed_process_left_is_there_after_a_power_cut),
        cmocka_unit_test(what_was_cut_meanwhile_is_not_counted_as_synced),
        cmocka_unit_test(what_a_start_reads_is_there_after_a_power_cut),
        cmocka_unit_test(an_emptied_log_does_not_come_back),
        cmocka_unit_test(an_emptied_log_starts_after_a_power_cut),
        cmocka_unit_test(pruned_segments_do_not_come_back),
        cmocka_unit_test(a_log_that_was_reset_starts_at_the_snapshot_after_a_power_cut),
        cmocka_unit_test(term_and_vote_are_there_after_a_power_cut),
        cmocka_unit_test(a_rotten_quorum_state_gives_no_other_vote),
        cmocka_unit_test(a_snapshot_is_there_after_a_power_cut),
        cmocka_unit_test(a_formatted_directory_is_there_after_a_power_cut),
        cmocka_unit_test(a_directory_that_a_start_made_is_there_after_a_power_cut),
        cmocka_unit_test(the_old_log_stays_until_a_fetched_snapshot_has_its_name),
        cmocka_unit_test(the_identity_of_the_others_is_there_after_a_restart),
        cmocka_unit_test(a_voter_memory_that_was_cut_inside_a_line_stops_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
