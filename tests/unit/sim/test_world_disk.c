// SPDX-License-Identifier: Apache-2.0
// Deaths on calls of the disk, stuck and slow disks, and disks as values.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "tests/unit/sim/world_pair.h"
#include "tests/unit/test_group.h"

struct script {
    struct side *side;    // whose disk
    unsigned done;        // steps that came back
    struct vfs_file *log; // open in the end
};

static void put(struct vfs_file *f, const char *text, uint64_t pos)
{
    struct iovec iov = {(void *)(uintptr_t)text, strlen(text)};
    (void)f->fs->ops->pwritev(f, &iov, 1, pos);
}

// Six calls that change something.
static void script_inside(void *data)
{
    struct script *s = data;
    struct vfs *fs = world_host_fs(s->side->host);
    struct vfs_file *f, *lock;
    void *held = mem_alloc(1000); // goes with the node
    (void)held;
    if (fs->ops->lock(fs, "lock", &lock) != 0)
        return;
    s->done++;
    if (fs->ops->open(fs, "log", VFS_WRITE | VFS_CREATE, &f, NULL) != 0)
        return;
    s->done++;
    put(f, "0123456789", 0);
    s->done++;
    (void)f->fs->ops->sync(f);
    s->done++;
    (void)fs->ops->sync_dir(fs, "/");
    s->done++;
    put(f, "abcdefghij", 10);
    s->done++;
    s->log = f;
}

static uint64_t log_size(struct side *s)
{
    return vfs_faulty_peek(world_host_disk(s->host), "log", false).len;
}

static void every_changing_call_can_be_the_last_one(void **state)
{
    (void)state;
    unsigned torn = 0, deaths[7] = {0};
    for (uint64_t seed = 0; seed < 12; seed++) {
        for (uint64_t n = 1; n <= 6; n++) {
            struct pair p;
            pair_init(&p, seed * 100 + n);
            struct script s = {.side = &p.a};
            world_crash_at_call(p.a.host, n, false);
            assert_false(world_call(world_host_node(p.a.host), script_inside, &s));
            assert_int_equal(s.done, n - 1);
            assert_null(world_host_node(p.a.host));
            assert_int_equal(world_host_death(p.a.host), WORLD_CRASHED_AT_CALL);
            assert_null(world_host_stopped(p.a.host));
            assert_int_equal(world_open_files(p.a.host), 0);
            uint64_t size = log_size(&p.a);
            torn += (size > 0 && size < 10) || (size > 10 && size < 20);
            deaths[n] += n == 3 ? size == 10 : n == 6 ? size == 20 : 0;
            side_boot(&p.a); // the lock is free, and nothing waits for another crash
            s.done = 0;
            assert_true(world_call(world_host_node(p.a.host), script_inside, &s));
            assert_int_equal(s.done, 6);
            pair_free(&p);
        }
    }
    assert_true(torn > 0);                       // in the midst of a write
    assert_true(deaths[3] > 0 && deaths[6] > 0); // after it
}

static void a_crash_on_a_call_may_be_the_machines(void **state)
{
    (void)state;
    unsigned lost = 0;
    for (uint64_t seed = 0; seed < 16; seed++) {
        struct pair p;
        pair_init(&p, seed);
        struct script s = {.side = &p.a};
        world_crash_at_call(p.a.host, 6, true);
        assert_false(world_call(world_host_node(p.a.host), script_inside, &s));
        uint64_t size = log_size(&p.a);
        assert_in_range(size, 10, 20); // what was synced is there
        lost += size == 10;
        pair_free(&p);
    }
    assert_true(lost > 0);
}

static void calls_of_the_test_do_not_count(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 1);
    struct vfs *fs = world_host_fs(p.a.host);
    world_crash_at_call(p.a.host, 1, false);
    assert_int_equal(fs->ops->mkdir(fs, "d"), 0);
    assert_int_equal(world_disk_calls(p.a.host), 0);
    world_crash_at_call(p.a.host, 0, false); // taken back
    struct script s = {.side = &p.a};
    assert_true(world_call(world_host_node(p.a.host), script_inside, &s));
    assert_int_equal(world_disk_calls(p.a.host), 6);
    pair_free(&p);
}

static int unlink_each(void *data, const char *name, bool is_dir)
{
    struct vfs *fs = world_host_fs(((struct side *)data)->host);
    return is_dir ? 0 : fs->ops->unlink(fs, name);
}

static void unlink_inside(void *data)
{
    struct vfs *fs = world_host_fs(((struct side *)data)->host);
    (void)fs->ops->list(fs, "/", unlink_each, data);
}

static void a_walk_through_a_directory_may_end_in_death(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 2);
    struct script s = {.side = &p.a};
    assert_true(world_call(world_host_node(p.a.host), script_inside, &s));
    world_crash_at_call(p.a.host, 2, false);
    assert_false(world_call(world_host_node(p.a.host), unlink_inside, &p.a));
    pair_free(&p); // and nothing leaks, says the sanitizer
}

struct told {
    unsigned count;
    enum world_death how;
    struct world_host *host;
};

static void tell(void *data, struct world_host *h, enum world_death how)
{
    struct told *t = data;
    t->count++;
    t->how = how;
    t->host = h;
    assert_null(world_host_node(h));
}

static void stop_inside(void *data)
{
    node_stop(world_host_node(((struct side *)data)->host), "enough of %d", 3);
}

static void every_death_is_told(void **state)
{
    (void)state;
    struct pair p;
    struct told t = {0};
    pair_init(&p, 3);
    world_set_death(p.w, tell, &t);
    assert_false(world_call(world_host_node(p.a.host), stop_inside, &p.a));
    assert_int_equal(t.how, WORLD_STOPPED);
    assert_string_equal(world_host_stopped(p.a.host), "enough of 3");
    side_boot(&p.a);
    assert_null(world_host_stopped(p.a.host));
    assert_int_equal(world_host_death(p.a.host), WORLD_LIVES);
    world_crash(p.a.host, true);
    assert_int_equal(t.how, WORLD_CRASHED);
    side_boot(&p.a);
    struct script s = {.side = &p.a};
    world_crash_at_call(p.a.host, 3, false);
    assert_false(world_call(world_host_node(p.a.host), script_inside, &s));
    assert_int_equal(t.how, WORLD_CRASHED_AT_CALL);
    assert_int_equal(t.count, 3);
    assert_ptr_equal(t.host, p.a.host);
    pair_free(&p);
}

// ---- stuck and slow ---------------------------------------------------------------------------------------
struct work {
    struct node_job job;
    struct side *side;
    mono_us worked, done; // world time
};

static void work_cb(struct node_job *j)
{
    struct work *x = (struct work *)j;
    x->worked = world_now(x->side->pair->w);
}
static void done_cb(struct node_job *j)
{
    struct work *x = (struct work *)j;
    x->done = world_now(x->side->pair->w);
}
static void work_inside(void *data)
{
    struct work *x = data;
    x->job = (struct node_job){.work = work_cb, .done = done_cb, .loop = x->side->loop};
    node_pool_run(x->side->pool, &x->job);
}

static void jobs_wait_for_a_stuck_disk(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 4);
    struct work one = {.side = &p.a}, two = {.side = &p.a}, other = {.side = &p.b};
    world_disk_stick(p.a.host, true);
    assert_true(world_call(world_host_node(p.a.host), work_inside, &one));
    assert_true(world_call(world_host_node(p.a.host), work_inside, &two));
    assert_true(world_call(world_host_node(p.b.host), work_inside, &other));
    world_run(p.w, 5000);
    assert_int_equal(one.worked, 0);
    assert_true(other.done > 0);
    mono_us healed = world_now(p.w);
    world_disk_stick(p.a.host, false);
    world_run(p.w, 10);
    assert_int_equal(one.worked, healed);
    assert_true(one.done >= healed && two.done >= one.done); // in order
    pair_free(&p);
}

static void a_slow_disk_takes_its_time(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 5);
    struct work one = {.side = &p.a};
    mono_us start = world_now(p.w);
    world_host_set_disk_us(p.a.host, 300000, 300000);
    assert_true(world_call(world_host_node(p.a.host), work_inside, &one));
    world_run(p.w, 1000);
    assert_int_equal(one.worked - start, 300000);
    pair_free(&p);
}

// A job that appends ten bytes and syncs them.
struct timed_work {
    struct work work;
    struct vfs_file *log;
    mono_us took; // by the node's clock
};

static void timed_cb(struct node_job *j)
{
    struct timed_work *x = (struct timed_work *)j;
    struct node *n = world_host_node(x->work.side->host);
    mono_us began = node_clock(n);
    put(x->log, "0123456789", 0);
    (void)x->log->fs->ops->sync(x->log);
    x->took = node_clock(n) - began;
}

static void timed_inside(void *data)
{
    struct timed_work *x = data;
    struct vfs *fs = world_host_fs(x->work.side->host);
    (void)fs->ops->mkdir(fs, "/d1");
    assert_int_equal(fs->ops->open(fs, "/d1/log", VFS_WRITE | VFS_CREATE, &x->log, NULL), 0);
    x->work.job = (struct node_job){.work = timed_cb, .done = done_cb, .loop = x->work.side->loop};
    node_pool_run(x->work.side->pool, &x->work.job);
}

static void the_nodes_clock_shows_the_rate_of_its_disk(void **state)
{
    struct pair p;
    pair_init(&p, 5);
    world_set_disks(p.w, WORLD_CALLS_WAIT);
    world_host_set_disk_rate(p.a.host, 20);
    world_disk_stick_dir(p.a.host, "/d"); // another one
    struct timed_work x = {.work.side = &p.a};
    mono_us start = world_now(p.w);
    assert_true(world_call(world_host_node(p.a.host), timed_inside, &x));
    world_run(p.w, 1000);
    assert_int_equal(x.took, 501000);
    assert_in_range(x.work.done - start, 501000, 502000);
    pair_free(&p);
}

static void an_append_blocks_until_its_directory_answers(void **state)
{
    struct pair p;
    pair_init(&p, 5);
    world_set_disks(p.w, WORLD_APPENDS_BLOCK);
    world_disk_stick_dir(p.a.host, "/d1");
    struct timed_work x = {.work.side = &p.a};
    assert_true(world_call(world_host_node(p.a.host), timed_inside, &x));
    world_run(p.w, 5000);
    assert_int_equal(x.work.done, 0);
    assert_in_range(world_disk_call_age(p.a.host, WORLD_APPEND, "/d1"), 4999000, 5000000);
    world_heal(p.w);
    world_run(p.w, 10);
    assert_true(x.work.done > 0);
    assert_int_equal(world_disk_call_age(p.a.host, WORLD_APPEND, "/d1"), 0);
    pair_free(&p);
}

// On the loop: a sync, then an answer.
struct sync_call {
    struct node_task task;
    struct side *side;
    struct vfs_file *log;
    int again; // more syncs before it
};

static void sync_and_say(struct node_task *t)
{
    struct sync_call *x = (struct sync_call *)t;
    struct rope r;
    for (int i = 0; i <= x->again; i++)
        (void)x->log->fs->ops->sync(x->log);
    rope_init(&r);
    rope_write(&r, "\0\0\0\4done", 8);
    node_conn_send(x->side->conn, &r);
}

static void post_inside(void *data)
{
    struct sync_call *x = data;
    x->task.run = sync_and_say;
    node_loop_post(x->side->loop, &x->task);
}

static void a_loop_that_syncs_on_a_slow_disk_is_late(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 6);
    pair_connect(&p);
    struct script s = {.side = &p.b};
    assert_true(world_call(world_host_node(p.b.host), script_inside, &s));
    world_run(p.w, 100);
    world_host_set_disk_us(p.b.host, 300000, 300000);
    struct sync_call x = {.side = &p.b, .log = s.log};
    mono_us start = world_now(p.w);
    assert_true(world_call(world_host_node(p.b.host), post_inside, &x));
    side_say(&p.a, "meanwhile");
    world_run(p.w, 200);
    assert_int_equal(p.b.frames, 0);
    assert_int_equal(p.a.frames, 0);
    world_run(p.w, 200);
    assert_string_equal(p.b.got, "meanwhile ");
    assert_in_range(p.b.last - start, 300000, 301000);
    assert_string_equal(p.a.got, "done ");
    assert_in_range(p.a.last - start, 301000, 303000);
    pair_free(&p);
}

// All its syncs are calls of one moment.
static void a_loop_that_syncs_often_is_slow_only_until_the_disk_heals(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 9);
    pair_connect(&p);
    struct script s = {.side = &p.b};
    assert_true(world_call(world_host_node(p.b.host), script_inside, &s));
    world_run(p.w, 100);
    mono_us start = world_now(p.w);
    world_host_set_disk_us(p.b.host, 300000, 300000);
    world_host_disk_heals_at(p.b.host, start + 500000);
    struct sync_call x = {.side = &p.b, .log = s.log, .again = 9};
    assert_true(world_call(world_host_node(p.b.host), post_inside, &x));
    world_run(p.w, 2000);
    assert_string_equal(p.a.got, "done ");
    assert_in_range(p.a.last - start, 600000, 650000); // two slow ones
    pair_free(&p);
}

static void a_loop_that_syncs_on_a_stuck_disk_hangs_with_what_it_would_send(void **state)
{
    (void)state;
    for (int crash = 0; crash < 2; crash++) {
        struct pair p;
        pair_init(&p, 7);
        pair_connect(&p);
        struct script s = {.side = &p.b};
        assert_true(world_call(world_host_node(p.b.host), script_inside, &s));
        world_run(p.w, 100);
        world_disk_stick(p.b.host, true);
        struct sync_call x = {.side = &p.b, .log = s.log};
        assert_true(world_call(world_host_node(p.b.host), post_inside, &x));
        world_run(p.w, 10);
        side_say(&p.a, "meanwhile");
        world_run(p.w, 5000);
        assert_int_equal(p.a.frames, 0);
        assert_int_equal(p.b.frames, 0);
        if (crash)
            world_crash(p.b.host, false);
        else
            world_heal(p.w);
        world_run(p.w, 100);
        assert_string_equal(p.a.got, crash ? "" : "done ");
        assert_string_equal(p.b.got, crash ? "" : "meanwhile ");
        assert_int_equal(p.a.closed, crash);
        pair_free(&p);
    }
}

static void what_a_busy_loop_has_not_sent_yet_dies_with_it(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 8);
    pair_connect(&p);
    struct script s = {.side = &p.b};
    assert_true(world_call(world_host_node(p.b.host), script_inside, &s));
    world_run(p.w, 100);
    world_host_set_disk_us(p.b.host, 300000, 300000);
    struct sync_call x = {.side = &p.b, .log = s.log};
    assert_true(world_call(world_host_node(p.b.host), post_inside, &x));
    world_run(p.w, 100);
    world_crash(p.b.host, true);
    world_run(p.w, 1000);
    assert_string_equal(p.a.got, "");
    assert_true(p.a.closed);
    pair_free(&p);
}

// ---- values -----------------------------------------------------------------------------------------------
static void a_disk_can_be_saved_and_given_to_another_host(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 8);
    struct script s = {.side = &p.a};
    assert_true(world_call(world_host_node(p.a.host), script_inside, &s));
    struct world_disk *d = world_disk_save(p.a.host); // ten bytes are durable
    world_crash(p.a.host, false);
    world_crash(p.b.host, false);
    world_disk_wipe(p.a.host);
    assert_false(vfs_faulty_exists(world_host_disk(p.a.host), "log"));
    world_disk_restore(p.b.host, d);
    assert_int_equal(log_size(&p.b), 10);
    vfs_faulty_crash_hard(world_host_disk(p.b.host));
    assert_int_equal(log_size(&p.b), 10);
    world_disk_restore(p.a.host, d); // as often as one likes
    assert_int_equal(log_size(&p.a), 10);
    world_disk_free(p.w, d);
    world_disk_wipe(p.b.host);
    world_disk_copy(p.a.host, p.b.host);
    assert_int_equal(log_size(&p.b), 10);
    side_boot(&p.b);
    s = (struct script){.side = &p.b};
    assert_true(world_call(world_host_node(p.b.host), script_inside, &s));
    assert_int_equal(log_size(&p.b), 20);
    assert_int_equal(log_size(&p.a), 10);
    pair_free(&p);
}

static void open_files_are_counted(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 9);
    struct script s = {.side = &p.a};
    assert_true(world_call(world_host_node(p.a.host), script_inside, &s));
    assert_int_equal(world_open_files(p.a.host), 2);
    world_crash(p.a.host, false);
    assert_int_equal(world_open_files(p.a.host), 0);
    pair_free(&p);
}

TEST_GROUP("world_disk")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_changing_call_can_be_the_last_one),
        cmocka_unit_test(a_crash_on_a_call_may_be_the_machines),
        cmocka_unit_test(calls_of_the_test_do_not_count),
        cmocka_unit_test(a_walk_through_a_directory_may_end_in_death),
        cmocka_unit_test(every_death_is_told),
        cmocka_unit_test(jobs_wait_for_a_stuck_disk),
        cmocka_unit_test(a_slow_disk_takes_its_time),
        cmocka_unit_test(the_nodes_clock_shows_the_rate_of_its_disk),
        cmocka_unit_test(an_append_blocks_until_its_directory_answers),
        cmocka_unit_test(a_loop_that_syncs_on_a_slow_disk_is_late),
        cmocka_unit_test(a_loop_that_syncs_often_is_slow_only_until_the_disk_heals),
        cmocka_unit_test(a_loop_that_syncs_on_a_stuck_disk_hangs_with_what_it_would_send),
        cmocka_unit_test(what_a_busy_loop_has_not_sent_yet_dies_with_it),
        cmocka_unit_test(a_disk_can_be_saved_and_given_to_another_host),
        cmocka_unit_test(open_files_are_counted),
    };
    return cmocka_run_group_tests_name("world disk", tests, NULL, NULL);
}
