// SPDX-License-Identifier: Apache-2.0
// What is written to a journal's ring, and what a scan finds there after laps, crashes and damage.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/record/batch.h"
#include "storage/journal/journal_ring.h"
#include "storage/journal/journal_scan.h"
#include "storage/layout.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define PATH "/data/" JOURNAL_NAME
#define RING_BYTES (15ULL * JOURNAL_BLOCK_BYTES)
#define SALT 0x1122334455667701ULL

static struct store s;
static struct journal_ring ring;
static struct journal_checkpoint note;
static log_offset next; // of the next batch; each has one record

static int setup(void **unused)
{
    (void)unused;
    store_init(&s, 1);
    struct vfs *fs = vfs_faulty_fs(s.disk);
    next = 0;
    note = (struct journal_checkpoint){0};
    assert_int_equal(journal_ring_create(&ring, fs, "/data", (struct journal_header){SALT, RING_BYTES}, 0),
                     0);
    vfs_faulty_write_back(s.disk);
    return 0;
}

static int teardown(void **unused)
{
    (void)unused;
    journal_ring_close(&ring);
    store_fini(&s);
    return 0;
}

static int add_entry(enum journal_entry_kind kind, struct slice batches, uint64_t spare)
{
    struct journal_entry e = {
        .kind = kind, .topic = SLICE_LIT("t"), .topic_id = s.topic_id, .batches = batches};
    uint8_t *at;
    int rc = journal_ring_reserve(&ring, journal_entry_bytes(&e), spare, &at);
    if (rc)
        return rc;
    memcpy(journal_entry_encode(&e, at), batches.data, batches.len);
    journal_ring_add(&ring, journal_entry_bytes(&e));
    return 0;
}

static int add(int value_bytes, uint64_t spare)
{
    struct slice batch = batch_make(&(struct batch_spec){.base = next, .value_bytes = value_bytes});
    int rc = add_entry(JOURNAL_BATCHES, batch, spare);
    batch_free(batch);
    next += rc == 0;
    return rc;
}

// Returns the record's position.
static uint64_t write_synced(int value_bytes, uint64_t tail)
{
    assert_int_equal(add(value_bytes, 0), 0);
    uint64_t pos = ring.open;
    assert_int_equal(journal_ring_write(&ring, tail), 0);
    return pos;
}

static void flip(uint64_t pos)
{
    assert_int_equal(vfs_faulty_corrupt(s.disk, PATH, JOURNAL_BLOCK_BYTES + pos % RING_BYTES, 1), 0);
}

struct found {
    unsigned count;
    log_offset first, last; // batches
    bool damaged;
};

static int read_part(void *data, uint64_t pos, uint8_t *buf, size_t len)
{
    memcpy(buf, vfs_faulty_peek(s.disk, PATH, true).data + pos, len);
    return 0;
}

static int count_entry(void *data, struct journal_log *log, const struct journal_entry *e, bool is_sure)
{
    struct found *f = data;
    f->last = batch_base_offset(e->batches.data);
    f->first = f->count++ == 0 ? f->last : f->first;
    return 0;
}

static struct found scan(void)
{
    struct journal_scan scanned;
    struct journal_file file = {.size = vfs_faulty_peek(s.disk, PATH, true).len, .read = read_part};
    assert_int_equal(journal_scan_init(&scanned, file, note), 0);
    struct found f = {.damaged = scanned.damage.text[0] != 0};
    assert_int_equal(journal_scan_each(&scanned, count_entry, &f), 0);
    journal_scan_fini(&scanned);
    return f;
}

static void assert_holds(log_offset first, log_offset end)
{
    struct found f = scan();
    assert_false(f.damaged);
    assert_int_equal(f.count, end - first);
    assert_int_equal(f.first, first);
    assert_int_equal(f.last, end - 1);
}

// Leaves the last two records, whatever the laps before have written.
static void go_round(unsigned records)
{
    uint64_t before = ring.head;
    for (unsigned i = 0; i < records; i++) {
        uint64_t head = ring.head;
        (void)write_synced(1 + (int)(i * 997 % 5000), before);
        before = head;
        assert_holds(next < 2 ? 0 : next - 2, next);
    }
}

static void no_record_of_an_earlier_lap_is_taken(void **unused)
{
    (void)unused;
    go_round(400);
    assert_true(ring.head > 10 * RING_BYTES);
    assert_int_equal(vfs_faulty_peek(s.disk, PATH, true).len, JOURNAL_BLOCK_BYTES + RING_BYTES);
}

static void a_record_may_end_anywhere_near_the_end_of_the_ring(void **unused)
{
    for (uint64_t left = 0; left < 200; left++) {
        uint64_t first = write_synced(30000, ring.tail);
        uint64_t overhead = ring.head - first - 30000;
        (void)write_synced(10000, ring.head);
        (void)write_synced((int)(2 * RING_BYTES - left - ring.head - overhead), ring.tail);
        assert_int_equal(ring.head, 2 * RING_BYTES - left);
        assert_int_equal(journal_ring_write(&ring, ring.tail), 0);
        (void)write_synced(10, ring.tail);
        assert_holds(1, 4);
        (void)teardown(unused);
        (void)setup(unused);
    }
}

static void an_entry_that_would_wrap_waits_for_the_open_record(void **unused)
{
    (void)unused;
    (void)write_synced(40000, ring.tail);
    assert_int_equal(journal_ring_write(&ring, ring.head), 0);
    assert_int_equal(add(15000, 0), 0);
    assert_int_equal(add(15000, 0), ERR_AGAIN);
    assert_int_equal(journal_ring_write(&ring, ring.tail), 0);
    assert_int_equal(write_synced(15000, ring.tail), 2 * RING_BYTES);
    assert_holds(1, 3);
}

static void a_full_ring_keeps_the_spare_room_and_can_be_freed(void **unused)
{
    (void)unused;
    while (add(500, 5000) == 0)
        assert_int_equal(journal_ring_write(&ring, ring.tail), 0);
    assert_int_equal(add(500, 5000), ERR_NOSPACE);
    (void)write_synced(4000, ring.tail);
    assert_holds(0, next);
    assert_int_equal(journal_ring_write(&ring, ring.head), 0);
    (void)write_synced(20000, ring.tail);
    assert_holds(next - 1, next);
}

static void a_torn_last_record_is_no_damage(void **unused)
{
    for (unsigned seed = 1; seed <= 60; seed++) {
        go_round(seed);
        log_offset acked = next;
        assert_int_equal(add(12000, 0), 0);
        vfs_faulty_fail(s.disk, VFS_CALL_SYNC, 1, ERR_NOSPACE, true, false);
        assert_int_not_equal(journal_ring_write(&ring, ring.tail), 0);
        vfs_faulty_crash(s.disk, seed);
        assert_holds(acked < 2 ? 0 : acked - 2, scan().last == acked ? acked + 1 : acked);
        (void)teardown(unused);
        (void)setup(unused);
    }
}

static void any_bad_byte_in_front_of_a_good_record_is_damage(void **unused)
{
    (void)unused;
    uint64_t first = write_synced(10, ring.tail);
    (void)write_synced(10, ring.tail);
    uint64_t last = write_synced(10, ring.tail);
    for (uint64_t pos = first; pos < last; pos++) {
        flip(pos);
        struct found f = scan();
        assert_true(f.damaged);
        assert_int_equal(f.count, 2);
        flip(pos);
    }
}

static void a_bad_last_record_is_damage_once_it_is_noted(void **unused)
{
    (void)unused;
    (void)write_synced(10, ring.tail);
    uint64_t last = write_synced(10, ring.tail);
    flip(last + 50);
    assert_holds(0, 1);
    note = (struct journal_checkpoint){.salt = SALT, .head = ring.head};
    assert_true(scan().damaged);
}

static void a_bad_header_or_another_size_is_damage(void **unused)
{
    (void)unused;
    (void)write_synced(10, ring.tail);
    assert_int_equal(vfs_faulty_corrupt(s.disk, PATH, 9, 1), 0);
    assert_true(scan().damaged);
    assert_int_equal(vfs_faulty_corrupt(s.disk, PATH, 9, 1), 0);
    vfs_faulty_replace(s.disk, PATH, slice_of(vfs_faulty_peek(s.disk, PATH, true).data, RING_BYTES));
    assert_true(scan().damaged);
    assert_int_equal(scan().count, 1);
}

// Puts a record that would void the log inside one that no longer counts, as a client's value would lie.
static void imitate(uint64_t salt, uint64_t pos, uint64_t claimed_pos)
{
    uint8_t bytes[JOURNAL_RECORD_HEADER_BYTES + JOURNAL_ENTRY_HEADER_BYTES + 1];
    struct journal_entry end = {
        .kind = JOURNAL_INVALIDATION, .topic = SLICE_LIT("t"), .topic_id = s.topic_id};
    uint8_t *entries = bytes + JOURNAL_RECORD_HEADER_BYTES;
    (void)journal_entry_encode(&end, entries);
    struct journal_record r = {claimed_pos, ring.head, ring.tail,
                               slice_of(entries, journal_entry_bytes(&end))};
    journal_record_seal(&r, salt, bytes);
    uint64_t at = JOURNAL_BLOCK_BYTES + pos % RING_BYTES;
    assert_int_equal(vfs_faulty_overwrite(s.disk, PATH, at, slice_of(bytes, sizeof bytes)), 0);
}

static void bytes_pass_for_a_record_only_with_the_salt_and_in_their_place(void **unused)
{
    (void)unused;
    (void)write_synced(10, ring.tail);
    uint64_t pos = ring.head + 200;
    imitate(SALT + 2, pos, pos);
    assert_holds(0, 1);
    imitate(SALT, pos, pos + 1);
    assert_holds(0, 1);
    imitate(SALT, pos, pos);
    assert_int_equal(scan().count, 0);
}

static void an_end_or_another_topic_id_voids_the_entries_before(void **unused)
{
    (void)unused;
    (void)write_synced(10, ring.tail);
    assert_int_equal(add_entry(JOURNAL_INVALIDATION, SLICE_LIT(""), 0), 0);
    (void)write_synced(10, ring.tail);
    assert_holds(1, 2);
    s.topic_id.b[0]++;
    (void)write_synced(10, ring.tail);
    assert_holds(2, 3);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

TEST_GROUP("journal_ring")
{
    const struct CMUnitTest tests[] = {
        TEST(no_record_of_an_earlier_lap_is_taken),
        TEST(a_record_may_end_anywhere_near_the_end_of_the_ring),
        TEST(an_entry_that_would_wrap_waits_for_the_open_record),
        TEST(a_full_ring_keeps_the_spare_room_and_can_be_freed),
        TEST(a_torn_last_record_is_no_damage),
        TEST(any_bad_byte_in_front_of_a_good_record_is_damage),
        TEST(a_bad_last_record_is_damage_once_it_is_noted),
        TEST(a_bad_header_or_another_size_is_damage),
        TEST(bytes_pass_for_a_record_only_with_the_salt_and_in_their_place),
        TEST(an_end_or_another_topic_id_voids_the_entries_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
