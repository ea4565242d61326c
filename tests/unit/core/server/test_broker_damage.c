// SPDX-License-Identifier: Apache-2.0
// A broker with a damaged replica, with the test playing its readers and the other replicas.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/protocol/gen/alter_replica_log_dirs_request.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_follow.h"
#include "core/server/replicas/replica_internal.h"
#include "core/server/replication/repair_attempt.h"
#include "tests/unit/core/locked.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define TOPIC "copied" // replicas 1 and 2
#define TOPIC_ID ((struct uuid){{[3] = 50}})
#define OTHER 2
#define CONSUMER (-1)
#define BATCHES 6 // of one record each
#define IN_RECORDS (BATCH_HEADER_BYTES + 2)

typedef struct kp_fetch_response_partition_data fetched;

static struct fixture f;
static struct client *client;
static struct slice good; // the log before the damage
static size_t batch_bytes;
static struct repair_history history;
static struct repair_attempt *attempt;
static unsigned proposals;
static unsigned waits, errors; // lines of the repairer
static bool expects_copy;      // its last error says that another replica may have one

static void configure(struct record_list *l, const char *name, const char *value)
{
    struct kp_config_record *c = &record_list_add(l, METADATA_CONFIG, 0)->body.config;
    c->resource_type = CONFIG_RESOURCE_TOPIC;
    c->resource_name = SLICE_LIT(TOPIC);
    c->name = slice_str(name);
    c->value = slice_str(value);
}

static void add_topic(struct record_list *l)
{
    static int32_t replicas[] = {1, OTHER};
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT(TOPIC);
    t->topic_id = TOPIC_ID;
    struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
    p->topic_id = TOPIC_ID;
    p->partition_id = 0;
    p->replicas = p->isr = replicas;
    p->replicas_count = p->isr_count = 2;
    p->leader = 1;
    p->leader_epoch = p->partition_epoch = 0;
    configure(l, "index.interval.bytes", "0"); // each batch is an extent
}

static void elect(struct record_list *l, broker_id leader)
{
    struct kp_partition_change_record *p =
        &record_list_add(l, METADATA_PARTITION_CHANGE, 0)->body.partition_change;
    p->topic_id = TOPIC_ID;
    p->partition_id = 0;
    p->leader = leader;
}

static void lead_again(struct record_list *l)
{
    elect(l, 1);
}

static void follow(struct record_list *l)
{
    elect(l, OTHER);
}

static void compact(struct record_list *l)
{
    configure(l, "cleanup.policy", "compact");
}

static void shrink_segments(struct record_list *l)
{
    configure(l, "internal.segment.bytes", "100"); // the second batch fills one
}

static void remove_topic(struct record_list *l)
{
    record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = TOPIC_ID;
}

static struct partition *partition(void)
{
    return replica_table_get(&f.broker.replicas->topics, TOPIC_ID, 0);
}

static fetched *fetch_with(broker_id replica, log_offset offset, struct kp_unknown_tags tags)
{
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_fetch_partition_init(&p);
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    struct kp_fetch_request_fetch_topic t = {.topic_id = TOPIC_ID, .partitions = &p, .partitions_count = 1};
    struct kp_fetch_request in;
    kp_fetch_request_init(&in);
    in.replica_state.replica_id = replica;
    in.max_wait_ms = 100;
    in.min_bytes = 1;
    in.topics = &t;
    in.topics_count = 1;
    in.unknown_tags = tags;
    struct kp_fetch_response *out = client_call(client, KP_API_FETCH, 17, &in);
    return out->responses[0].partitions;
}

static fetched *fetch_tagged(broker_id replica, log_offset offset, bool repair)
{
    struct kp_unknown_tags tags = {0};
    if (repair)
        kp_tag_add(&tags, KP_TAG_REPAIR, SLICE_LIT("\1"), &f.arena);
    return fetch_with(replica, offset, tags);
}

static fetched *fetch(broker_id replica, log_offset offset)
{
    return fetch_tagged(replica, offset, false);
}

static void produce(void)
{
    assert_int_equal(client_produce(client, TOPIC, 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
}

static void segment_path(log_offset segment, char path[600])
{
    char dir[512];
    plog_path(partition()->log, dir, sizeof dir);
    (void)snprintf(path, 600, "%s/%020lld.log", dir, (long long)segment);
}

static void flip_in(log_offset segment, uint64_t pos, unsigned bit)
{
    char path[600];
    segment_path(segment, path);
    assert_int_equal(vfs_faulty_corrupt(world_host_disk(f.host), path, pos, (uint8_t)(1U << bit)), 0);
}

static void flip(log_offset offset, size_t byte, unsigned bit)
{
    flip_in(0, (uint64_t)offset * batch_bytes + byte, bit);
}

static void damage(log_offset offset)
{
    flip(offset, IN_RECORDS, 0);
    partition_suspect(partition(), offset, offset + 1);
    world_run(f.world, 2000);
    assert_true(plog_is_damaged(partition()->log));
}

static struct damage_stats stats(void)
{
    return damage_stats(&f.broker.env);
}

static struct repair_command begin_attempt(void)
{
    if (attempt != NULL)
        repair_attempt_free(attempt);
    attempt = repair_attempt_new(partition(), &history);
    return repair_attempt_step(attempt, NULL);
}

// What an intact replica answers.
static struct repair_response batches(log_offset from, log_offset to)
{
    return (struct repair_response){
        .high_watermark = BATCHES,
        .records = slice_of(good.data + (size_t)from * batch_bytes, (size_t)(to - from) * batch_bytes)};
}

struct step {
    struct repair_response response;
    struct repair_command command;
};

static void take_step(void *data)
{
    struct step *s = data;
    s->command = repair_attempt_step(attempt, &s->response);
}

static struct repair_command answer(struct repair_response response)
{
    struct step s = {.response = response};
    (void)world_call_bare(world_host_node(f.host), take_step, &s);
    return s.command;
}

static void count_proposal(struct broker *b, struct partition *p)
{
    proposals++;
}

static void note_line(struct log_sink *sink, const struct log_line *line)
{
    waits += strstr(line->message, "waiting for another replica") != NULL;
    errors += strstr(line->message, "cannot repair the log") != NULL;
    if (strstr(line->message, "cannot repair the log") != NULL)
        expects_copy = strstr(line->message, "delete nothing") != NULL;
}

// Appends a committed batch as the follower in epoch 1. Returns what an intact replica answers for it.
static struct repair_response copy_batch(log_offset base, leader_epoch epoch)
{
    uint8_t *batch = arena_dup(&f.arena, good.data, batch_bytes);
    batch_set_base_offset(batch, base);
    batch_set_leader_epoch(batch, epoch);
    struct follower_position at = {.epoch = 1, .log_end = partition()->state.log_end};
    struct follower_action append = {
        .step = FOLLOWER_APPEND, .records = slice_of(batch, batch_bytes), .high_watermark = base + 1};
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_follow_blocking(partition(), &at, &append, 0, &wl, NULL), FOLLOW_READY);
    wake_list_send(&wl);
    return (struct repair_response){.high_watermark = base + 1, .records = append.records};
}

static int setup(void **state)
{
    static struct log_sink sink = {.write = note_line, .level = LOG_LEVEL_INFO};
    fixture_start_with(&f, 1, 2);
    f.broker.log = f.broker.env.log = &sink;
    f.ops.propose_isr = count_proposal;
    fixture_change(&f, add_topic);
    client = fixture_connect(&f, 0);
    for (int i = 0; i < BATCHES; i++)
        produce();
    (void)fetch(OTHER, BATCHES);
    good = fetch(CONSUMER, 0)->records.bytes;
    batch_bytes = good.len / BATCHES;
    history = (struct repair_history){0};
    proposals = waits = errors = 0;
    return 0;
}

static int teardown(void **state)
{
    if (attempt != NULL)
        repair_attempt_free(attempt);
    attempt = NULL;
    fixture_stop(&f);
    return 0;
}

// ---- noticing -------------------------------------------------------------------------------------------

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

// ---- repairing ------------------------------------------------------------------------------------------

static void a_leader_hands_over_once_and_patches_every_range(void **state)
{
    damage(1);
    damage(4);
    struct repair_command c = begin_attempt();
    assert_true(c.kind == REPAIR_FETCH && c.source == OTHER && c.offset == 1 && c.max_bytes == 1);
    assert_int_equal(answer(batches(1, 2)).offset, 4);
    assert_int_equal(answer(batches(4, 5)).kind, REPAIR_DONE);
    assert_int_equal(proposals, 1);
    assert_int_equal(partition()->state.pending_isr[0], OTHER);
    assert_true(slice_equal(fetch(CONSUMER, 0)->records.bytes, good));
    assert_int_equal(stats().repairs, 2);
    assert_int_equal(stats().bytes_copied, 2 * batch_bytes);
    assert_int_equal(stats().damaged_replicas, 0);
}

static void a_leader_does_not_hand_over_to_a_damaged_replica_but_patches_from_it(void **state)
{
    damage(1);
    (void)begin_attempt();
    struct repair_response r = batches(1, 2);
    r.state.damaged = true;
    assert_int_equal(answer(r).kind, REPAIR_DONE);
    assert_int_equal(proposals, 0);
}

static void a_source_that_lacks_the_epoch_of_the_range_is_asked_for_the_one_behind_it(void **state)
{
    fixture_change(&f, compact); // there, a divergence alone calls for a whole copy
    fixture_change(&f, lead_again);
    produce();
    fixture_change(&f, follow);
    damage(BATCHES - 1);
    struct repair_response diverged = {.diverged = true, .high_watermark = BATCHES};
    assert_int_equal(begin_attempt().last_epoch, 0);
    struct repair_command c = answer(diverged);
    assert_true(c.kind == REPAIR_FETCH && c.offset == BATCHES - 1 && c.last_epoch == 1);
    assert_int_equal(answer(diverged).offset, 0); // the survey
    (void)begin_attempt();
    (void)answer(diverged);
    assert_int_equal(answer(batches(BATCHES - 1, BATCHES)).kind, REPAIR_DONE);
}

// A repeated attempt reads the range again. The patch must not take the new part for a compaction gap.
static void a_range_that_grows_before_its_patch_begins_is_fetched_from_its_new_start(void **state)
{
    fixture_change(&f, compact);
    damage(2);
    flip(1, IN_RECORDS, 0);
    history.failures = 1;
    struct repair_command c = begin_attempt();
    while (c.kind == REPAIR_FETCH)
        c = answer(batches(c.offset, c.offset + 1));
    assert_int_equal(c.kind, REPAIR_DONE);
    assert_true(slice_equal(fetch(CONSUMER, 0)->records.bytes, good));
}

static void a_log_with_gaps_is_patched_although_its_topic_is_no_longer_compacted(void **state)
{
    fixture_change(&f, follow);
    struct repair_response original = copy_batch(BATCHES + 1, 1);
    damage(BATCHES);
    assert_int_equal(begin_attempt().offset, BATCHES);
    assert_int_equal(answer(original).kind, REPAIR_DONE);
}

static void a_log_that_has_purged_takes_the_bytes_that_it_had(void **state)
{
    fixture_change(&f, compact);
    fixture_change(&f, follow);
    struct repair_response original = copy_batch(BATCHES + 1, 1);
    original.state.purged_below = BATCHES + 2;
    damage(BATCHES);
    (void)begin_attempt();
    assert_int_equal(answer(original).kind, REPAIR_DONE);
}

static void a_source_that_is_damaged_in_the_range_is_asked_for_its_remains(void **state)
{
    damage(1);
    assert_false(begin_attempt().unverified);
    struct repair_command c = answer((struct repair_response){
        .error = KE_KAFKA_STORAGE_ERROR, .high_watermark = -1, .state.damaged = true});
    assert_true(c.kind == REPAIR_FETCH && c.unverified && c.offset == 1);
    assert_int_equal(answer(batches(0, 3)).kind, REPAIR_DONE);
    assert_true(slice_equal(fetch(CONSUMER, 0)->records.bytes, good));
}

static void a_source_that_is_restarting_is_an_error_only_after_half_a_minute(void **state)
{
    damage(1);
    (void)begin_attempt();
    (void)repair_attempt_step(attempt, NULL);
    world_run(f.world, 10000);
    (void)begin_attempt();
    (void)answer((struct repair_response){.error = KE_NOT_LEADER_OR_FOLLOWER, .high_watermark = -1});
    world_run(f.world, 10000);
    (void)begin_attempt();
    (void)answer((struct repair_response){.high_watermark = 1});
    assert_true(waits == 1 && errors == 0);
    world_run(f.world, 10000);
    (void)begin_attempt();
    (void)repair_attempt_step(attempt, NULL);
    assert_true(waits == 1 && errors == 1 && expects_copy);
}

static void a_source_without_a_good_copy_is_an_error_at_once(void **state)
{
    const struct repair_response lacking[] = {
        {.error = KE_KAFKA_STORAGE_ERROR, .high_watermark = -1, .state.damaged = true},
        {.error = KE_CORRUPT_MESSAGE, .high_watermark = -1},
        {.error = KE_TOPIC_AUTHORIZATION_FAILED, .high_watermark = -1},
        {.error = KE_OFFSET_OUT_OF_RANGE, .high_watermark = -1, .state.first_stored = 2},
        {.diverged = true, .high_watermark = BATCHES},
        {.high_watermark = BATCHES}};
    fixture_change(&f, follow);
    damage(1);
    for (unsigned i = 0; i < sizeof lacking / sizeof *lacking; i++) {
        history = (struct repair_history){0};
        (void)begin_attempt();
        if (answer(lacking[i]).unverified)
            (void)answer(lacking[i]);
        assert_true(waits == 0 && errors == i + 1 && !expects_copy);
    }
}

static void an_attempt_that_patches_something_is_repeated_soon(void **state)
{
    damage(1);
    damage(4);
    history.failures = 9;
    (void)begin_attempt();
    (void)answer(batches(1, 2));
    assert_int_equal(answer(batches(0, 0)).kind, REPAIR_WAIT);
    assert_int_equal(history.failures, 1);
}

static void readers_get_corrupt_message_once_an_attempt_has_failed(void **state)
{
    damage(1);
    (void)begin_attempt();
    assert_int_equal(repair_attempt_step(attempt, NULL).kind, REPAIR_WAIT);
    assert_int_equal(proposals, 0);
    assert_int_equal(stats().unrepairable, 1);
    assert_int_equal(fetch(CONSUMER, 1)->error_code, KE_CORRUPT_MESSAGE);
    produce();
    (void)begin_attempt();
    assert_int_equal(answer(batches(1, 2)).kind, REPAIR_DONE);
    assert_int_equal(stats().unrepairable, 0);
}

static void a_retry_waits_for_the_repair_of_the_batch_that_it_may_repeat(void **state)
{
    struct slice first = fixture_batch(&f, 1, 7, 0);
    assert_int_equal(client_produce(client, TOPIC, 0, 1, first, NULL), KE_NONE);
    produce();
    damage(BATCHES);
    f.more_topics = add_topic;
    fixture_restart(&f, false);
    client = fixture_connect(&f, 0);
    assert_int_equal(client_produce(client, TOPIC, 0, 1, fixture_batch(&f, 1, 7, 0), NULL),
                     KE_KAFKA_STORAGE_ERROR);
    produce();
}

static void an_attempt_ends_when_its_topic_is_deleted(void **state)
{
    damage(1);
    struct partition *p = partition_ref(partition());
    (void)begin_attempt();
    fixture_change(&f, remove_topic);
    assert_int_equal(answer(batches(1, 2)).kind, REPAIR_DONE);
    assert_int_equal(stats().repairs, 0);
    assert_int_equal(stats().damaged_replicas, 0);
    partition_unref(p);
}

static void a_leader_hands_over_damage_that_stays_uncommitted(void **state)
{
    produce();
    damage(BATCHES);
    assert_int_equal(begin_attempt().kind, REPAIR_WAIT);
    assert_int_equal(begin_attempt().kind, REPAIR_WAIT);
    assert_int_equal(begin_attempt().kind, REPAIR_FETCH);
    assert_int_equal(answer(batches(0, 0)).kind, REPAIR_WAIT);
    assert_int_equal(proposals, 1);
}

// Nothing shows that a source which lacks the range's last epoch has the same uncommitted records.
static void a_leader_mends_uncommitted_records_only_from_a_source_with_their_last_epoch(void **state)
{
    produce();
    struct repair_response remains = {.high_watermark = BATCHES,
                                      .records = fetch_tagged(CONSUMER, BATCHES, true)->records.bytes};
    fixture_change(&f, lead_again);
    produce();
    flip(BATCHES + 1, IN_RECORDS, 0);
    damage(BATCHES);
    history.failures = 3;
    assert_int_equal(begin_attempt().last_epoch, 1);
    struct repair_command c = answer((struct repair_response){.diverged = true, .state.damaged = true});
    assert_true(c.kind == REPAIR_FETCH && c.unverified && c.last_epoch == 0);
    assert_int_equal(answer(remains).kind, REPAIR_WAIT);
    assert_int_equal(stats().repairs, 0);
}

static int16_t delete_records(log_offset before)
{
    struct kp_delete_records_request_delete_records_partition p = {.offset = before};
    struct kp_delete_records_request_delete_records_topic t = {
        .name = SLICE_LIT(TOPIC), .partitions = &p, .partitions_count = 1};
    struct kp_delete_records_request in = {.topics = &t, .topics_count = 1, .timeout_ms = 10};
    struct kp_delete_records_response *out = client_call(client, KP_API_DELETE_RECORDS, 2, &in);
    return out->topics[0].partitions[0].error_code;
}

static void offsets_below_the_log_start_do_not_count_as_damaged(void **state)
{
    damage(1);
    damage(2);
    damage(4);
    assert_int_equal(WITH_LOCK(partition(), partition_damaged_offsets_locked(partition())), 3);
    (void)delete_records(2);
    assert_int_equal(WITH_LOCK(partition(), partition_damaged_offsets_locked(partition())), 2);
}

static void a_lost_range_above_the_high_watermark_can_be_given_up(void **state)
{
    produce();
    produce();
    damage(BATCHES);
    assert_int_equal(delete_records(BATCHES + 1), KE_OFFSET_OUT_OF_RANGE);
    for (int left = 10; stats().unrepairable == 0; left--) {
        assert_true(left > 0);
        if (begin_attempt().kind == REPAIR_FETCH)
            (void)repair_attempt_step(attempt, NULL);
    }
    assert_int_equal(delete_records(BATCHES + 2), KE_OFFSET_OUT_OF_RANGE);
    (void)delete_records(BATCHES + 1); // times out, because the follower does not fetch
    assert_int_equal(partition()->state.log_start, BATCHES + 1);
    assert_false(plog_is_damaged(partition()->log));
}

// Its predecessor may have committed the range, and this log may have the only good copy of later records.
static void a_follower_does_not_cut_an_older_epoch_on_the_word_of_a_new_leader(void **state)
{
    produce();
    fixture_change(&f, follow);
    damage(BATCHES);
    history.failures = 2;
    assert_int_equal(begin_attempt().kind, REPAIR_FETCH);
    assert_int_equal(answer(batches(0, 0)).kind, REPAIR_WAIT);
}

static void a_follower_cuts_damage_that_its_leader_has_not_committed(void **state)
{
    fixture_change(&f, follow);
    uint8_t *batch = arena_dup(&f.arena, good.data, batch_bytes);
    batch_set_base_offset(batch, BATCHES);
    batch_set_leader_epoch(batch, 1);
    struct follower_position at = {.epoch = 1, .log_end = BATCHES};
    struct follower_action append = {
        .step = FOLLOWER_APPEND, .records = slice_of(batch, batch_bytes), .high_watermark = BATCHES};
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_follow(partition(), &at, &append, 0, &wl, NULL), FOLLOW_READY);
    wake_list_send(&wl);
    damage(BATCHES);
    history.failures = 2;
    (void)begin_attempt();
    struct repair_command c = answer(batches(0, 0));
    assert_true(c.kind == REPAIR_CUT && c.cut.step == FOLLOWER_TRUNCATE && c.cut.offset == BATCHES);
}

// The leader has compacted the damaged batch away, and may have removed a tombstone with it.
static void begin_survey(void)
{
    fixture_change(&f, compact);
    fixture_change(&f, follow);
    damage(1);
    (void)begin_attempt();
    struct repair_response r = batches(2, 3);
    r.state.purged_below = 2;
    assert_int_equal(answer(r).kind, REPAIR_FETCH);
    assert_int_equal(answer(batches(0, 1)).offset, 0);
    assert_int_equal(answer(batches(0, 3)).offset, 3);
}

static void a_compacted_log_starts_over_after_reading_the_leaders_whole_log(void **state)
{
    begin_survey();
    struct repair_command c = answer(batches(3, BATCHES));
    assert_true(c.kind == REPAIR_CUT && c.cut.start_over != NULL && c.cut.offset == 0);
}

static void a_compacted_log_is_kept_if_the_leaders_is_damaged_too(void **state)
{
    begin_survey();
    struct repair_response r = batches(3, BATCHES);
    uint8_t *bytes = arena_dup(&f.arena, r.records.data, r.records.len);
    bytes[IN_RECORDS] ^= 1;
    r.records.data = bytes;
    assert_int_equal(answer(r).kind, REPAIR_WAIT);
    assert_int_equal(fetch(CONSUMER, 2)->records.bytes.len, 4 * batch_bytes);
}

static void a_follower_appends_a_response_across_a_roll(void **state)
{
    fixture_change(&f, follow);
    uint8_t *two = arena_dup(&f.arena, good.data, 2 * batch_bytes), *second = two + batch_bytes;
    batch_set_base_offset(two, BATCHES);
    batch_set_base_offset(second, BATCHES + 1);
    batch_set_max_timestamp(second, batch_max_timestamp(second) + 30 * 24 * 3600000LL);
    batch_seal(second);
    struct follower_position at = {.epoch = 1, .log_end = BATCHES};
    struct follower_action append = {.step = FOLLOWER_APPEND, .records = slice_of(two, 2 * batch_bytes)};
    struct wake_list wl = {.count = 0};
    (void)partition_follow_blocking(partition(), &at, &append, 0, &wl, NULL);
    wake_list_send(&wl);
    assert_int_equal(plog_active_base(partition()->log), BATCHES + 1);
    assert_int_equal(at.log_end, BATCHES + 2);
}

static void a_new_replica_syncs_a_first_response_that_restarts_its_log(void **state)
{
    fixture_change(&f, follow);
    partition()->copying = true;
    struct follower_position at = {.epoch = 1, .log_end = BATCHES};
    struct follower_action restart = {.step = FOLLOWER_RESTART, .records = good, .high_watermark = BATCHES};
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_follow_blocking(partition(), &at, &restart, 0, &wl, NULL), FOLLOW_UNFLUSHED);
    wake_list_send(&wl);
}

// Its own log is intact, and may be the leader's only source.
static void a_follower_that_cannot_go_on_starts_over_only_once_the_leaders_log_is_intact(void **state)
{
    fixture_change(&f, follow);
    struct follower_action request = follower_start_over(0, "purged");
    partition_request_start_over(partition(), 1, &request);
    assert_int_equal(begin_attempt().offset, 0);
    assert_int_equal(answer(batches(0, 1)).kind, REPAIR_FETCH);
    assert_int_equal(answer((struct repair_response){.error = KE_KAFKA_STORAGE_ERROR}).kind, REPAIR_WAIT);

    (void)begin_attempt();
    struct repair_response longer = batches(0, BATCHES);
    longer.high_watermark = 100;
    assert_int_equal(answer(longer).kind, REPAIR_FETCH);
    struct repair_command c = answer(longer);
    assert_true(c.kind == REPAIR_CUT && c.cut.step == FOLLOWER_RESTART &&
                c.cut.start_over == request.start_over);

    (void)begin_attempt();
    assert_int_equal(answer((struct repair_response){.error = KE_TOPIC_AUTHORIZATION_FAILED}).kind,
                     REPAIR_CUT);
}

static void a_failed_survey_resumes_where_it_stopped_under_the_same_leader(void **state)
{
    struct follower_action request = follower_start_over(0, "purged");
    for (leader_epoch epoch = 1; epoch <= 2; epoch++) {
        fixture_change(&f, follow);
        partition_request_start_over(partition(), epoch, &request);
        for (log_offset next = 0; next < 4; next += 2) {
            (void)begin_attempt();
            assert_int_equal(answer(batches(0, 1)).offset, next);
            assert_int_equal(answer(batches(next, next + 2)).offset, next + 2);
            assert_int_equal(answer((struct repair_response){.error = KE_REQUEST_TIMED_OUT}).kind,
                             REPAIR_WAIT);
        }
    }
}

static void a_new_replica_skips_the_survey_only_while_the_leader_has_another_copy(void **state)
{
    struct follower_action request = follower_start_over(0, "purged");
    fixture_change(&f, follow);
    partition()->copying = true;
    partition_request_start_over(partition(), 1, &request);
    for (int32_t in_sync = 1; in_sync <= 2; in_sync++) {
        partition()->state.isr_count = in_sync;
        (void)begin_attempt();
        assert_int_equal(answer(batches(0, 1)).kind, in_sync == 1 ? REPAIR_FETCH : REPAIR_CUT);
    }
}

static void a_repair_fetch_is_told_whether_the_log_has_more(void **state)
{
    for (log_offset offset = BATCHES - 1; offset <= BATCHES; offset++) {
        const fetched *r = fetch_tagged(CONSUMER, offset, true);
        assert_int_equal(repair_source_state_read(&r->unknown_tags).rest,
                         offset < BATCHES ? REPAIR_REST_POSSIBLE : REPAIR_REST_NONE);
    }
}

static void the_replica_id_and_the_tags_decide_what_a_reader_is_told(void **state)
{
    static const struct {
        broker_id replica;
        bool repair, mirror;             // tags of the request
        size_t batches;                  // in the response
        size_t state_bytes, purge_bytes; // of its tags
    } readers[] = {
        {CONSUMER, false, false, 1, 0, 0},                                  // consumer
        {CONSUMER, false, true, 1, 0, 20},                                  // mirror
        {CONSUMER, true, false, 2, 18, 0},                                  // repair
        {CONSUMER, true, true, 2, 18, 20}, {OTHER, false, false, 2, 0, 12}, // follower
        {OTHER, false, true, 2, 0, 20},    {OTHER, true, false, 2, 0, 12},  {OTHER, true, true, 2, 0, 20},
    };
    produce(); // above the high watermark
    fixture_change(&f, compact);
    for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
        struct kp_unknown_tags tags = {0};
        if (readers[i].mirror)
            kp_tag_add_flag(&tags, KP_TAG_MIRROR, &f.arena);
        if (readers[i].repair)
            kp_tag_add(&tags, KP_TAG_REPAIR, SLICE_LIT("\1"), &f.arena);
        const fetched *r = fetch_with(readers[i].replica, BATCHES - 1, tags);
        assert_int_equal(r->records.bytes.len, readers[i].batches * batch_bytes);
        assert_int_equal(kp_tag_get(&r->unknown_tags, KP_TAG_REPAIR_SOURCE).len, readers[i].state_bytes);
        assert_int_equal(kp_tag_get(&r->unknown_tags, KP_TAG_PURGED).len, readers[i].purge_bytes);
    }
}

static void an_append_or_a_new_epoch_withdraws_the_request_to_start_over(void **state)
{
    fixture_change(&f, follow);
    struct follower_action request = follower_start_over(0, "purged");
    partition_request_start_over(partition(), 1, &request);
    (void)copy_batch(BATCHES, 1);
    assert_int_equal(begin_attempt().kind, REPAIR_DONE);
    partition_request_start_over(partition(), 1, &request);
    fixture_change(&f, follow);
    assert_int_equal(begin_attempt().kind, REPAIR_DONE);
}

TEST_GROUP("broker_damage")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_reader_that_gets_no_further_has_the_range_verified, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_page_that_an_append_brings_back_is_not_trusted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_partition_is_left_alone_after_a_check_that_found_nothing, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(no_flipped_bit_outside_the_checksum_is_sent_first_to_a_replica, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_gap_that_a_flipped_base_offset_opens_is_not_sent_to_a_replica,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_true_gap_is_sent_to_a_repairer, setup, teardown),
        cmocka_unit_test_setup_teardown(a_consumer_gets_no_damaged_byte_and_the_damage_is_reported_at_once,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_bad_sector_under_the_first_header_is_damage, setup, teardown),
        cmocka_unit_test_setup_teardown(bytes_are_verified_only_once_their_trust_has_ended, setup, teardown),
        cmocka_unit_test_setup_teardown(bytes_that_another_reader_brings_back_are_not_trusted, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            a_damaged_replica_serves_its_intact_ranges_and_says_that_it_is_damaged, setup, teardown),
        cmocka_unit_test_setup_teardown(a_search_by_time_that_fails_has_the_log_verified, setup, teardown),
        cmocka_unit_test_setup_teardown(a_move_verifies_each_piece_to_its_end, setup, teardown),
        cmocka_unit_test_setup_teardown(a_move_verifies_the_segment_behind_a_gap, setup, teardown),
        cmocka_unit_test_setup_teardown(a_move_finds_damage_and_waits_for_the_repair, setup, teardown),
        cmocka_unit_test_setup_teardown(a_leader_hands_over_once_and_patches_every_range, setup, teardown),
        cmocka_unit_test_setup_teardown(a_leader_does_not_hand_over_to_a_damaged_replica_but_patches_from_it,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_source_that_lacks_the_epoch_of_the_range_is_asked_for_the_one_behind_it, setup, teardown),
        cmocka_unit_test_setup_teardown(an_attempt_that_patches_something_is_repeated_soon, setup, teardown),
        cmocka_unit_test_setup_teardown(readers_get_corrupt_message_once_an_attempt_has_failed, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_retry_waits_for_the_repair_of_the_batch_that_it_may_repeat, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_attempt_ends_when_its_topic_is_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_leader_hands_over_damage_that_stays_uncommitted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_lost_range_above_the_high_watermark_can_be_given_up, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_follower_does_not_cut_an_older_epoch_on_the_word_of_a_new_leader,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_follower_cuts_damage_that_its_leader_has_not_committed, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_compacted_log_starts_over_after_reading_the_leaders_whole_log,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_follower_that_cannot_go_on_starts_over_only_once_the_leaders_log_is_intact, setup, teardown),
        cmocka_unit_test_setup_teardown(a_failed_survey_resumes_where_it_stopped_under_the_same_leader, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_new_replica_skips_the_survey_only_while_the_leader_has_another_copy,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_repair_fetch_is_told_whether_the_log_has_more, setup, teardown),
        cmocka_unit_test_setup_teardown(the_replica_id_and_the_tags_decide_what_a_reader_is_told, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_append_or_a_new_epoch_withdraws_the_request_to_start_over, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_follower_appends_a_response_across_a_roll, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_replica_syncs_a_first_response_that_restarts_its_log, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_compacted_log_is_kept_if_the_leaders_is_damaged_too, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            a_range_that_grows_before_its_patch_begins_is_fetched_from_its_new_start, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_with_gaps_is_patched_although_its_topic_is_no_longer_compacted,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_has_purged_takes_the_bytes_that_it_had, setup, teardown),
        cmocka_unit_test_setup_teardown(a_source_that_is_damaged_in_the_range_is_asked_for_its_remains, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_source_that_is_restarting_is_an_error_only_after_half_a_minute,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_source_without_a_good_copy_is_an_error_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_leader_mends_uncommitted_records_only_from_a_source_with_their_last_epoch, setup, teardown),
        cmocka_unit_test_setup_teardown(offsets_below_the_log_start_do_not_count_as_damaged, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
