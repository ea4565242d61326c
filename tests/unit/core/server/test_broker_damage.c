// SPDX-License-Identifier: Apache-2.0
// How a broker notices damage in a replica.
#include "core/protocol/gen/alter_replica_log_dirs_request.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "tests/unit/core/server/damaged_broker.h"

static void a_reader_that_gets_no_further_has_the_range_verified(void **state)
{
    char path[600];
    struct vfs *fs = f.broker.vfs;
    struct vfs_file *file;
    uint8_t wrong = good.data[2 * batch_bytes + IN_RECORDS] ^ 1; // in memory, where the bytes are trusted
    segment_path(0, path);
    assert_int_equal(fs->ops->open(fs, path, VFS_WRITE, &file, NULL), 0);
    assert_int_equal(fs->ops->pwritev(file, &(struct iovec){&wrong, 1}, 1, 2 * batch_bytes + IN_RECORDS), 0);
    vfs_file_unref(file);
    for (int i = 0; i < 10; i++) {
        (void)fetch(CONSUMER, 1);
        world_run(f.world, 500);
    }
    assert_int_equal(stats().found, 1);
    assert_int_equal(stats().damaged_replicas, 1);
    assert_int_equal(fetch(CONSUMER, 1)->records.bytes.len, batch_bytes);
    assert_int_equal(fetch(CONSUMER, 2)->error_code, KE_KAFKA_STORAGE_ERROR);
    assert_int_equal(fetch(CONSUMER, 3)->records.bytes.len, 3 * batch_bytes);
}

static void a_page_that_an_append_brings_back_is_not_trusted(void **state)
{
    char path[600], byte;
    struct vfs *fs = f.broker.vfs;
    struct vfs_file *file;
    size_t got;
    flip(2, IN_RECORDS, 0);
    world_run(f.world, 2000);
    produce();
    segment_path(0, path); // the kernel reads a page before it writes a part of it
    assert_int_equal(fs->ops->open(fs, path, VFS_WRITE, &file, NULL), 0);
    assert_int_equal(fs->ops->pread(file, &byte, 1, 0, &got), 0);
    vfs_file_unref(file);
    assert_int_equal(fetch(CONSUMER, 0)->records.bytes.len, 2 * batch_bytes);
}

static void a_partition_is_left_alone_after_a_check_that_found_nothing(void **state)
{
    partition_suspect(partition(), 0, BATCHES);
    world_run(f.world, 100);
    flip(2, IN_RECORDS, 0);
    partition_suspect(partition(), 0, BATCHES);
    world_run(f.world, 1000);
    assert_int_equal(stats().found, 0);
    partition_suspect(partition(), 0, BATCHES);
    world_run(f.world, 100);
    assert_int_equal(stats().found, 1);
}

// A follower has nothing to compare the first batch of a response with.
static void no_flipped_bit_outside_the_checksum_is_sent_first_to_a_replica(void **state)
{
    const size_t bytes[] = {0, 5, 7, 12, 15}; // of the base offset and the leader epoch
    for (size_t i = 0; i < sizeof bytes / sizeof *bytes; i++) {
        for (unsigned bit = 0; bit < 8; bit += 7) {
            flip(BATCHES - 1, bytes[i], bit);
            if (fetch_tagged(CONSUMER, BATCHES - 1, true)->records.bytes.len > 0)
                fail_msg("sent with bit %u of byte %zu flipped", bit, bytes[i]);
            (void)teardown(state);
            (void)setup(state);
        }
    }
}

// A follower or a repairer would take the offsets in front of the first batch for a compaction gap.
static void a_gap_that_a_flipped_base_offset_opens_is_not_sent_to_a_replica(void **state)
{
    static const struct {
        log_offset offset;
        unsigned bit;
        broker_id reader;
    } cases[] = {{2, 3, CONSUMER}, {2, 1, CONSUMER}, {0, 3, OTHER}}; // a read passes over a lowered batch
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (int k = 0; k < 32; k++) // so that the log no longer remembers where the batch is
            produce();
        (void)fetch(OTHER, partition()->state.log_end);
        flip(cases[i].offset, 7, cases[i].bit);
        fetched *r = fetch_tagged(cases[i].reader, cases[i].offset, cases[i].reader == CONSUMER);
        assert_int_equal(r->records.bytes.len, 0);
        world_run(f.world, 100);
        assert_int_equal(stats().found, 1);
        (void)teardown(state);
        (void)setup(state);
    }
}

static void a_true_gap_is_sent_to_a_repairer(void **state)
{
    fixture_change(&f, follow);
    (void)copy_batch(BATCHES + 1, 0);
    (void)copy_batch(BATCHES + 2, 0);
    assert_int_equal(fetch_tagged(CONSUMER, BATCHES, true)->records.bytes.len, 2 * batch_bytes);
}

static void a_consumer_gets_no_damaged_byte_and_the_damage_is_reported_at_once(void **state)
{
    flip(2, IN_RECORDS, 0);
    fetched *r = fetch(CONSUMER, 0);
    assert_true(r->records.bytes.len <= 2 * batch_bytes);
    assert_memory_equal(r->records.bytes.data, good.data, r->records.bytes.len);
    assert_int_equal(stats().found, 1);
    assert_int_equal(fetch(CONSUMER, 2)->error_code, KE_KAFKA_STORAGE_ERROR);
}

static void a_bad_sector_under_the_first_header_is_damage(void **state)
{
    char path[600];
    segment_path(0, path);
    assert_int_equal(vfs_faulty_lose_block(world_host_disk(f.host), path, 0), 0);
    assert_int_equal(fetch(OTHER, 0)->error_code, KE_KAFKA_STORAGE_ERROR);
    assert_int_equal(stats().found, 1);
}

static uint64_t reads_of_a_fetch(void)
{
    uint64_t before = vfs_faulty_calls(world_host_disk(f.host), VFS_CALL_READ);
    assert_true(slice_equal(fetch(CONSUMER, 0)->records.bytes, good));
    return vfs_faulty_calls(world_host_disk(f.host), VFS_CALL_READ) - before;
}

static void bytes_are_verified_only_once_their_trust_has_ended(void **state)
{
    assert_int_equal(reads_of_a_fetch(), 1); // the copy into the response
    world_run(f.world, FILE_TRUST_MS);
    assert_true(reads_of_a_fetch() > 1);
    world_run(f.world, 100); // the third fetch of one offset has raised a suspicion
    assert_int_equal(reads_of_a_fetch(), 1);
}

static void bytes_that_another_reader_brings_back_are_not_trusted(void **state)
{
    vfs_faulty_set_cached(world_host_disk(f.host), false);
    struct plog_read_args args = {.bound = 1, .max_bytes = 1 << 20};
    struct plog_range range;
    assert_int_equal(plog_read(partition()->log, &args, &range, NULL), 0);
    assert_int_equal(plog_range_readahead(&range), 0);
    assert_true(range.file->fs->ops->cached(range.file, range.pos, range.len));
    plog_range_release(&range);
    assert_true(reads_of_a_fetch() > 1);
}

static void a_damaged_replica_serves_its_intact_ranges_and_says_that_it_is_damaged(void **state)
{
    fixture_change(&f, follow);
    damage(1);
    fetched *r = fetch_tagged(CONSUMER, 4, true);
    assert_int_equal(r->records.bytes.len, 2 * batch_bytes);
    assert_true(repair_source_state_read(&r->unknown_tags).damaged);
}

static void a_search_by_time_that_fails_has_the_log_verified(void **state)
{
    struct kp_list_offsets_request_list_offsets_partition p;
    kp_list_offsets_request_list_offsets_partition_init(&p);
    struct kp_list_offsets_request_list_offsets_topic t = {
        .name = SLICE_LIT(TOPIC), .partitions = &p, .partitions_count = 1};
    struct kp_list_offsets_request in = {.replica_id = CONSUMER, .topics = &t, .topics_count = 1};
    flip(0, 16, 3); // the magic
    struct kp_list_offsets_response *out = client_call(client, KP_API_LIST_OFFSETS, 9, &in);
    assert_int_equal(out->topics[0].partitions[0].error_code, KE_KAFKA_STORAGE_ERROR);
    world_run(f.world, 100);
    assert_int_equal(stats().found, 1);
}

// Returns the directory that the replica stays in.
static struct log_dir *move_into_damage(void)
{
    int32_t index = 0;
    struct log_dir *from = partition()->dir;
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {
        .name = SLICE_LIT(TOPIC), .partitions = &index, .partitions_count = 1};
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir dir = {
        .path = slice_str(strcmp(log_dir_path(from), "/data") == 0 ? "/more" : "/data"),
        .topics = &topic,
        .topics_count = 1};
    (void)client_call(client, KP_API_ALTER_REPLICA_LOG_DIRS, 2,
                      &(struct kp_alter_replica_log_dirs_request){.dirs = &dir, .dirs_count = 1});
    world_run(f.world, 3000);
    assert_true(partition()->dir == from);
    assert_int_equal(stats().found, 1);
    return from;
}

static void a_move_verifies_each_piece_to_its_end(void **state)
{
    struct slice large = fixture_batch(&f, 1 << 15, -1, -1);
    assert_in_range(large.len, 1 << 19, 1 << 20); // a piece holds one
    for (int i = 0; i < 3; i++) {
        if (i == 2)
            produce();
        assert_int_equal(client_produce(client, TOPIC, 0, 1, large, NULL), KE_NONE);
    }
    flip_in(0, good.len + 2 * large.len + 6, 7); // raises the small batch to the last offset
    (void)move_into_damage();
}

static void a_move_verifies_the_segment_behind_a_gap(void **state)
{
    fixture_change(&f, shrink_segments);
    fixture_change(&f, follow);
    log_offset far = (log_offset)1 << 32; // begins a segment
    for (int i = 0; i < 3; i++)
        (void)copy_batch(far + i, 1);
    flip_in(far, 7, 0); // raises the batch to the offset of the next one
    (void)move_into_damage();
}

static void a_move_finds_damage_and_waits_for_the_repair(void **state)
{
    flip(BATCHES - 1, 6, 0); // the base offset
    struct log_dir *from = move_into_damage();
    (void)begin_attempt();
    assert_int_equal(answer(batches(BATCHES - 1, BATCHES)).kind, REPAIR_DONE);
    world_run(f.world, 3000);
    assert_true(partition()->dir != from);
    assert_true(slice_equal(fetch(CONSUMER, 0)->records.bytes, good));
}

TEST_GROUP("broker_damage")
{
    const struct CMUnitTest tests[] = {
        DAMAGE_TEST(a_reader_that_gets_no_further_has_the_range_verified),
        DAMAGE_TEST(a_page_that_an_append_brings_back_is_not_trusted),
        DAMAGE_TEST(a_partition_is_left_alone_after_a_check_that_found_nothing),
        DAMAGE_TEST(no_flipped_bit_outside_the_checksum_is_sent_first_to_a_replica),
        DAMAGE_TEST(a_gap_that_a_flipped_base_offset_opens_is_not_sent_to_a_replica),
        DAMAGE_TEST(a_true_gap_is_sent_to_a_repairer),
        DAMAGE_TEST(a_consumer_gets_no_damaged_byte_and_the_damage_is_reported_at_once),
        DAMAGE_TEST(a_bad_sector_under_the_first_header_is_damage),
        DAMAGE_TEST(bytes_are_verified_only_once_their_trust_has_ended),
        DAMAGE_TEST(bytes_that_another_reader_brings_back_are_not_trusted),
        DAMAGE_TEST(a_damaged_replica_serves_its_intact_ranges_and_says_that_it_is_damaged),
        DAMAGE_TEST(a_search_by_time_that_fails_has_the_log_verified),
        DAMAGE_TEST(a_move_verifies_each_piece_to_its_end),
        DAMAGE_TEST(a_move_verifies_the_segment_behind_a_gap),
        DAMAGE_TEST(a_move_finds_damage_and_waits_for_the_repair),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
