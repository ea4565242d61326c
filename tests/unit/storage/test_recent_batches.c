// SPDX-License-Identifier: Apache-2.0
// What a log knows of its producers after a restart: their recent batches, and since when they are silent.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include "tests/unit/storage/side_files_fixture.h"
#include "tests/unit/test_group.h"

static int recognized_retries(struct world *w)
{
    int count = 0;
    for (int32_t sequence = 0; sequence < w->sequence[IDEMPOTENT]; sequence++) {
        struct producer_batch b = {
            .producer_id = IDEMPOTENT - 1, .base_sequence = sequence, .last_sequence = sequence};
        struct producer_duplicate stored;
        enum producer_verdict verdict = plog_check_producer(w->log, &b, &stored);
        assert_int_not_equal(verdict, PRODUCER_OK);
        count += verdict == PRODUCER_DUPLICATE && stored.base_offset == sequence;
    }
    return count;
}

static void five_batches_are_recognized_wherever_the_segments_end(void **state)
{
    for (int run = 0; run < 2 << 6; run++) {
        struct world w;
        world_init(&w, false);
        for (int i = 1; i <= 6; i++) {
            write_as(&w, IDEMPOTENT);
            if (run >> i & 1)
                roll(&w);
        }
        for (int again = 0; again < 2; again++) {
            stop(&w, (run + again) % 2);
            start(&w);
            assert_int_equal(recognized_retries(&w), PRODUCER_BATCHES);
        }
        world_fini(&w);
    }
}

static uint64_t inode_of(struct world *w, const char *path)
{
    struct vfs *fs = vfs_faulty_fs(w->store.disk);
    struct vfs_stat st;
    assert_int_equal(fs->ops->stat(fs, path, &st), 0);
    return st.inode;
}

// Another power cut could tear the new one.
static void recovery_does_not_replace_their_file_with_an_equal_one(void **state)
{
    struct world w;
    world_init(&w, false);
    for (int i = 0; i < 6; i++)
        write_as(&w, IDEMPOTENT);
    roll(&w);
    assert_int_equal(log_dir_sync_all(w.store.dir, NULL), 0);
    uint64_t before = inode_of(&w, DIR "/producer-batches");
    plog_drop(w.log);
    store_drop_dir(&w.store);
    start(&w);
    assert_int_equal(inode_of(&w, DIR "/producer-batches"), before);
    assert_int_equal(recognized_retries(&w), PRODUCER_BATCHES);
    world_fini(&w);
}

static void without_their_file_the_batches_of_two_segments_are_recognized(void **state)
{
    for (int run = 0; run < 2 * 6; run++) {
        struct world w;
        world_init(&w, false);
        for (int i = 0; i < 6; i++) {
            write_as(&w, IDEMPOTENT);
            if (i == run / 2)
                roll(&w);
        }
        stop(&w, run % 2);
        assert_int_equal(vfs_faulty_corrupt(w.store.disk, DIR "/producer-batches", 3, 1), 0);
        start(&w);
        assert_int_equal(recognized_retries(&w), PRODUCER_BATCHES);
        world_fini(&w);
    }
}

// A quiet log rolls by time while a producer waits for its answers.
static void without_their_file_the_batches_of_several_small_segments_are_recognized(void **state)
{
    for (int clean = 0; clean < 2; clean++) {
        struct world w;
        world_init(&w, false);
        for (int i = 0; i < PRODUCER_BATCHES + 2; i++) {
            write_as(&w, i < PRODUCER_BATCHES ? IDEMPOTENT : 0);
            roll(&w);
        }
        stop(&w, clean);
        assert_int_equal(vfs_faulty_corrupt(w.store.disk, DIR "/producer-batches", 3, 1), 0);
        start(&w);
        assert_int_equal(recognized_retries(&w), PRODUCER_BATCHES);
        world_fini(&w);
    }
}

static void the_batches_are_recognized_if_a_power_cut_has_torn_their_file_and_the_checksums(void **state)
{
    struct world w;
    world_init(&w, false);
    for (int i = 0; i < 6; i++)
        write_as(&w, IDEMPOTENT);
    roll(&w);
    stop(&w, false);
    put_file(&w, DIR "/producer-batches", SLICE_LIT(""));
    put_file(&w, DIR "/checksums", SLICE_LIT(""));
    start(&w);
    assert_int_equal(recognized_retries(&w), PRODUCER_BATCHES);
    world_fini(&w);
}

static void the_batches_are_recognized_if_a_full_disk_has_left_their_file_outdated(void **state)
{
    for (int run = 0; run < 2 * 5; run++) {
        struct world w;
        world_init(&w, false);
        for (int i = 0; i < 6; i++) {
            write_as(&w, IDEMPOTENT);
            roll(&w);
            if (i == run / 2) {
                vfs_faulty_fail_path(w.store.disk, "producer-batches");
                vfs_faulty_fail(w.store.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, true, false);
            }
        }
        stop(&w, run % 2);
        start(&w);
        assert_int_equal(recognized_retries(&w), PRODUCER_BATCHES);
        world_fini(&w);
    }
}

static void the_batches_are_recognized_if_a_full_disk_has_also_cost_the_checksums(void **state)
{
    struct world w;
    world_init(&w, false);
    for (int i = 0; i < 6; i++) {
        write_as(&w, IDEMPOTENT);
        if (i == 5) {
            vfs_faulty_fail_path(w.store.disk, "producer-batches");
            vfs_faulty_fail(w.store.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, true, false);
        }
        roll(&w);
    }
    stop(&w, false);
    remove_file(&w, DIR "/checksums");
    start(&w);
    assert_int_equal(recognized_retries(&w), PRODUCER_BATCHES);
    world_fini(&w);
}

// ---- silent producers -------------------------------------------------------------------------------------
static void restart_after(struct world *w, int64_t ms, bool clean)
{
    stop(w, clean);
    w->store.now += ms;
    vfs_faulty_set_time(w->store.disk, w->store.now);
    start(w);
}

// The records of these tests are decades old.
static void a_load_keeps_a_producer_whatever_its_timestamps(void **state)
{
    for (int clean = 0; clean < 2; clean++) {
        struct world w;
        world_init(&w, false);
        write_as(&w, IDEMPOTENT);
        roll(&w);
        restart_after(&w, w.store.config.producer_expiration_ms - 1, clean);
        assert_int_equal(plog_expire_producers(w.log, w.store.now), 0);
        assert_int_equal(recognized_retries(&w), 1);
        world_fini(&w);
    }
}

static void restarts_do_not_prolong_the_life_of_a_silent_producer(void **state)
{
    for (int run = 0; run < 4; run++) {
        bool is_clean = run % 2, is_busy = run / 2;
        struct world w;
        world_init(&w, false);
        write_as(&w, IDEMPOTENT);
        for (int quarter = 0; quarter < 4; quarter++) {
            assert_int_equal(plog_expire_producers(w.log, w.store.now), 0);
            if (is_busy) {
                append(&w, (struct batch_spec){0});
                roll(&w);
                append(&w, (struct batch_spec){0});
            }
            restart_after(&w, w.store.config.producer_expiration_ms / 4, is_clean);
        }
        assert_int_equal(plog_expire_producers(w.log, w.store.now), 1);
        world_fini(&w);
    }
}

TEST_GROUP("recent_batches")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(five_batches_are_recognized_wherever_the_segments_end),
        cmocka_unit_test(recovery_does_not_replace_their_file_with_an_equal_one),
        cmocka_unit_test(without_their_file_the_batches_of_two_segments_are_recognized),
        cmocka_unit_test(without_their_file_the_batches_of_several_small_segments_are_recognized),
        cmocka_unit_test(the_batches_are_recognized_if_a_power_cut_has_torn_their_file_and_the_checksums),
        cmocka_unit_test(the_batches_are_recognized_if_a_full_disk_has_left_their_file_outdated),
        cmocka_unit_test(the_batches_are_recognized_if_a_full_disk_has_also_cost_the_checksums),
        cmocka_unit_test(a_load_keeps_a_producer_whatever_its_timestamps),
        cmocka_unit_test(restarts_do_not_prolong_the_life_of_a_silent_producer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
