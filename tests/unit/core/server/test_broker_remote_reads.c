// SPDX-License-Identifier: Apache-2.0
// Fetch and ListOffsets of a broker whose partitions begin in the object store.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/controller/tier/tier_store.h"
#include "core/metadata/private_state.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/record/builder.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/tier/cache/remote_cache_priv.h"
#include "storage/store/directory_store.h"
#include "storage/tier/catalog.h"
#include "storage/tier/cache_file.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/core/server/remote_log_builder.h"
#include "tests/unit/test_group.h"

#define PARTITIONS 12 // of the topic "wide"
#define KIB 1024
#define MIB (KIB * KIB)

typedef struct kp_fetch_response_partition_data fetched;
typedef struct kp_list_offsets_response_list_offsets_partition_response listed;

static struct fixture f;
static struct vfs_faulty *bucket;
static struct remote_log_builder remote;
static struct remote_head heads[PARTITIONS];
static const char *setting[2]; // key and value

static struct remote_cache_figures figures(void)
{
    return remote_cache_figures(f.broker.env.remote);
}

static void add_tiering(struct record_list *l)
{
    config_record_add(l, 2, SLICE_LIT("wide"), SLICE_LIT("remote.storage.enable"), SLICE_LIT("true"));
    config_record_add(l, 2, SLICE_LIT("wide"), SLICE_LIT("retention.ms"), SLICE_LIT("-1"));
    for (partition_id i = 0; i < PARTITIONS; i++)
        if (heads[i].id.sequence > 0)
            tier_head_set(l, remote.place.topic, i, &heads[i]);
}

static void add_setting(struct record_list *l)
{
    config_record_add(l, 4, SLICE_LIT(""), slice_str(setting[0]), slice_str(setting[1]));
}

static void set(const char *key, const char *value)
{
    setting[0] = key;
    setting[1] = value;
    fixture_change(&f, add_setting);
}

static void begin_partition(partition_id index)
{
    remote = (struct remote_log_builder){
        .store = f.store, .place = {.cluster = "old", .topic = {{[3] = 6}}, .branch = 1}, .partition = index};
}

static int setup(void **state)
{
    fixture_start(&f, 1);
    bucket = vfs_faulty_new(1);
    f.store = directory_store_open(vfs_faulty_fs(bucket), "/bucket", 1, 1);
    memset(heads, 0, sizeof heads);
    begin_partition(0);
    return 0;
}

static int teardown(void **state)
{
    struct object_store *store = f.store;
    fixture_stop_broker(&f);
    store_close(store);
    vfs_faulty_free(bucket);
    fixture_stop(&f);
    return 0;
}

// One record for each timestamp, which ends with 0.
static struct slice batch_of(size_t value_bytes, const time_ms *timestamps)
{
    static const uint8_t value[MIB];
    struct builder b;
    struct slice out;
    builder_init(&b, &BUILDER_OPTIONS_DEFAULT);
    for (; *timestamps != 0; timestamps++)
        builder_append(&b, *timestamps, SLICE_NULL, slice_of(value, value_bytes), NULL, 0);
    assert_int_equal(builder_finish(&b, &out, NULL), 0);
    out = arena_dup_slice(&f.arena, out);
    builder_fini(&b);
    return out;
}
#define BATCH(value_bytes, ...) batch_of(value_bytes, (const time_ms[]){__VA_ARGS__, 0})

static void end_partition(void)
{
    heads[remote.partition] = remote_log_finish(&remote);
}

// Segments of four chunks, each with two batches of one record.
static void fill(partition_id index, int segments, size_t value_bytes)
{
    struct slice batch = BATCH(value_bytes, 1000);
    begin_partition(index);
    for (int i = 1; i <= 8 * segments; i++) {
        remote_log_add(&remote, batch);
        if (i % 8 == 0)
            remote_log_end_segment(&remote);
        else if (i % 2 == 0)
            remote_log_end_chunk(&remote);
    }
    end_partition();
}

// Restarts the broker with the store and the heads; its empty logs continue at the remote ends.
static struct client *serve(void)
{
    f.more_topics = add_tiering;
    fixture_restart(&f, true);
    world_run(f.world, 2000);
    return fixture_connect(&f, 0);
}

struct ask {
    const log_offset *offsets; // of the first partitions of "wide"
    int32_t count;
    int32_t partition_bytes, max_bytes, wait_ms;
    bool committed;
    bool local; // t-0 too, from offset 0
};

static void send_fetch(struct client *c, struct ask ask)
{
    struct kp_fetch_request in;
    struct kp_fetch_request_fetch_partition partitions[PARTITIONS + 1];
    for (int32_t i = 0; i <= ask.count; i++) {
        kp_fetch_request_fetch_partition_init(&partitions[i]);
        partitions[i].partition = i < ask.count ? i : 0;
        partitions[i].fetch_offset = i < ask.count ? ask.offsets[i] : 0;
        partitions[i].partition_max_bytes = ask.partition_bytes > 0 ? ask.partition_bytes : MIB;
    }
    struct kp_fetch_request_fetch_topic topics[] = {
        {.topic = SLICE_LIT("wide"), .partitions = partitions, .partitions_count = ask.count},
        {.topic = SLICE_LIT("t"), .partitions = &partitions[ask.count], .partitions_count = 1}};
    kp_fetch_request_init(&in);
    in.max_bytes = ask.max_bytes > 0 ? ask.max_bytes : 50 * MIB;
    in.max_wait_ms = ask.wait_ms;
    in.min_bytes = 1;
    in.isolation_level = ask.committed ? 1 : 0;
    in.topics = topics;
    in.topics_count = 1 + ask.local;
    client_send(c, KP_API_FETCH, 12, &in);
}

static struct kp_fetch_response *fetch(struct client *c, struct ask ask)
{
    send_fetch(c, ask);
    return client_receive(c, KP_API_FETCH, 12);
}

static fetched *fetch_one(struct client *c, log_offset offset, int32_t bytes)
{
    return fetch(c, (struct ask){.offsets = &offset, .count = 1, .partition_bytes = bytes})
        ->responses->partitions;
}

// Checks that the batches are whole and go on from `offset`; returns the offset after them.
static log_offset advance(const fetched *p, log_offset offset)
{
    assert_int_equal(p->error_code, KE_NONE);
    struct batch_iter it = batch_iter_of(p->records.bytes);
    while (batch_iter_next(&it)) {
        assert_in_range(offset, batch_base_offset(it.batch), batch_last_offset(it.batch));
        assert_int_equal(batch_check_crc(it.batch, NULL), 0);
        offset = batch_next_offset(it.batch);
    }
    assert_int_equal(it.rest.len, 0);
    return offset;
}

// Reads the first partitions to their remote ends together, and returns the most that the cache held.
static int64_t read_all(struct client *c, int32_t count, int32_t max_bytes)
{
    log_offset offsets[PARTITIONS] = {0};
    int64_t peak = 0;
    for (int32_t done = 0; done < count;) {
        fetched *p = fetch(c, (struct ask){.offsets = offsets, .count = count, .max_bytes = max_bytes})
                         ->responses->partitions;
        size_t bytes = 0;
        done = 0;
        for (int32_t i = 0; i < count; i++) {
            offsets[i] = advance(&p[i], offsets[i]);
            bytes += p[i].records.bytes.len;
            done += offsets[i] == heads[i].end;
        }
        assert_true(max_bytes == 0 || bytes <= (size_t)max_bytes);
        peak = figures().bytes > peak ? figures().bytes : peak;
    }
    return peak;
}

static listed *list(struct client *c, const char *topic, time_ms timestamp)
{
    struct kp_list_offsets_request_list_offsets_partition p = {.current_leader_epoch = -1,
                                                               .timestamp = timestamp};
    struct kp_list_offsets_request_list_offsets_topic t = {
        .name = slice_str(topic), .partitions = &p, .partitions_count = 1};
    struct kp_list_offsets_request in = {
        .replica_id = -1, .topics = &t, .topics_count = 1, .timeout_ms = 3000};
    return ((struct kp_list_offsets_response *)client_call(c, KP_API_LIST_OFFSETS, 11, &in))
        ->topics->partitions;
}

static log_offset offset_at(struct client *c, time_ms timestamp)
{
    const listed *p = list(c, "wide", timestamp);
    assert_int_equal(p->error_code, KE_NONE);
    return p->offset;
}

static void break_store(void)
{
    vfs_faulty_fail(bucket, VFS_CALL_READ, 1, ERR_IO, true, false);
}

// ---- fetch

static void every_offset_gives_its_batch_within_the_limit(void **state)
{
    for (int i = 1; i <= 120; i++) {
        remote_log_add(&remote, BATCH((size_t)(i * i * 37 % 2000 + (i % 17 == 0) * 9000), 1000, 1000));
        if (i % 40 == 0)
            remote_log_end_segment(&remote);
        else if (i % 23 == 0)
            remote_log_end_chunk(&remote);
        if (i == 80)
            remote_log_end_page(&remote);
    }
    end_partition();
    struct client *c = serve();
    assert_int_equal(client_produce(c, "wide", 0, 1, BATCH(10, 1000), NULL), KE_NONE);
    for (log_offset offset = 0; offset <= 240; offset++) {
        int32_t limit = (int32_t)(1 + offset * 331 % 30000);
        fetched *p = fetch_one(c, offset, limit);
        assert_true(advance(p, offset) > offset);
        assert_true(p->records.bytes.len <= (size_t)limit ||
                    p->records.bytes.len == batch_size(p->records.bytes.data));
        assert_int_equal(p->log_start_offset, 0);
        assert_int_equal(p->high_watermark, 241);
    }
    assert_int_equal(figures().downloaded_bytes, heads[0].bytes);
}

static void a_reader_passes_gaps_also_into_the_local_log(void **state)
{
    for (int i = 0; i < 2; i++) {
        remote.next += 5;
        remote_log_add(&remote, BATCH(10, 1000));
        remote.next += 4;
        remote_log_end_segment(&remote);
    }
    end_partition();
    struct client *c = serve();
    assert_int_equal(client_produce(c, "wide", 0, 1, BATCH(10, 1000), NULL), KE_NONE);
    for (log_offset offset = 0; offset <= 20; offset++) {
        fetched *p = fetch_one(c, offset, 0);
        assert_true(p->records.bytes.len > 0);
        assert_int_equal(batch_base_offset(p->records.bytes.data), offset <= 5 ? 5 : offset <= 15 ? 15 : 20);
    }
}

static void one_fetch_serves_many_partitions_within_its_limit(void **state)
{
    for (partition_id i = 0; i < PARTITIONS; i++)
        fill(i, 1, KIB);
    struct client *c = serve();
    (void)read_all(c, PARTITIONS, 5 * KIB);
    fetched *p = fetch(c, (struct ask){.offsets = (log_offset[PARTITIONS]){0}, .count = PARTITIONS})
                     ->responses->partitions;
    for (partition_id i = 0; i < PARTITIONS; i++)
        assert_int_equal(advance(&p[i], 0), 2);
}

static void read_committed_names_the_transactions_that_overlap_the_response(void **state)
{
    remote.aborted = (struct remote_aborted[]){{7, 0, 1}, {8, 1, 4}};
    remote.aborted_count = 2;
    for (int i = 1; i <= 6; i++) {
        remote_log_add(&remote, BATCH(10, 1000));
        if (i % 3 == 0)
            remote_log_end_segment(&remote);
    }
    end_partition();
    struct client *c = serve();
    static const int32_t counts[] = {1, 2, 1, 1, 1, 0};
    for (log_offset offset = 0; offset < 6; offset++) {
        fetched *p =
            fetch(c, (struct ask){.offsets = &offset, .count = 1, .partition_bytes = 1, .committed = true})
                ->responses->partitions;
        assert_int_equal(p->aborted_transactions_count, counts[offset]);
        if (counts[offset] > 0)
            assert_int_equal(p->aborted_transactions[0].producer_id, offset < 2 ? 7 : 8);
    }
}

// ---- a slow or broken store

static void a_download_outlives_its_fetches_and_delays_no_local_partition(void **state)
{
    fill(0, 1, KIB);
    struct client *c = serve();
    assert_int_equal(client_produce(c, "t", 0, 1, BATCH(10, 1000), NULL), KE_NONE);
    world_host_set_job_us(f.host, 3000000, 3000000);
    mono_us begun = world_now(f.world);
    struct kp_fetch_response *both =
        fetch(c, (struct ask){.offsets = &(log_offset){0}, .count = 1, .wait_ms = 500, .local = true});
    assert_true(world_now(f.world) - begun < 50000);
    assert_int_equal(advance(both->responses[0].partitions, 0), 0);
    assert_int_equal(advance(both->responses[1].partitions, 0), 1);
    int empty = 0;
    while (advance(fetch_one(c, 0, 1), 0) == 0)
        assert_true(++empty < 30); // each waits for remote.fetch.max.wait.ms
    assert_true(empty > 2);
    assert_int_equal(figures().misses, 1);
    world_host_set_job_us(f.host, 10, 10);
}

static void an_outage_is_a_retriable_error_that_makes_no_consumer_spin(void **state)
{
    fill(0, 1, KIB);
    struct client *c = serve();
    break_store();
    mono_us begun = world_now(f.world);
    for (int i = 0; i < 10; i++) {
        fetched *p = fetch_one(c, 0, 0);
        assert_true(p->error_code == KE_KAFKA_STORAGE_ERROR || (i > 0 && p->error_code == KE_NONE));
        assert_int_equal(p->records.bytes.len, 0);
    }
    assert_true(world_now(f.world) - begun >= 5000000);
    assert_in_range(figures().errors, 2, 7);
    assert_int_equal(list(c, "wide", 0)->error_code, KE_KAFKA_STORAGE_ERROR);
    assert_int_equal(offset_at(c, -2), 0);
    vfs_faulty_heal(bucket);
    world_run(f.world, 1000);
    (void)read_all(c, 1, 0);
}

static int tier_lines;

static void count_line(struct log_sink *sink, const struct log_line *line)
{
    tier_lines += strcmp(line->component, "tier") == 0;
}

static void an_outage_does_not_flood_the_log(void **state)
{
    static struct log_sink sink = {.write = count_line, .level = LOG_LEVEL_WARN};
    fill(0, 1, KIB);
    struct client *c = serve();
    f.broker.env.remote->opts.log = &sink;
    break_store();
    for (int i = 0; i < 60; i++)
        (void)fetch_one(c, 0, 0);
    assert_true(figures().errors > 15);
    assert_int_equal(tier_lines, 10);
}

// Each flipped bit is in the chunk, the footer or the manifest.
static void damage_is_never_served_or_skipped(void **state)
{
    fill(0, 2, 10);
    for (int i = 0; i < 3; i++) {
        char key[REMOTE_KEY_BYTES], path[2 * REMOTE_KEY_BYTES];
        const struct remote_entry *first = &remote.segments[0];
        (void)snprintf(path, sizeof path, "/bucket/%s",
                       remote_key(i < 2 ? &first->ref : &heads[0].manifest, 0,
                                  i < 2 ? REMOTE_SEGMENT : REMOTE_MANIFEST, key));
        uint64_t pos = i == 0 ? 7 : i == 1 ? (uint64_t)first->bytes + 40 : 40; // 7 is outside the batch's CRC
        struct client *c = serve();
        assert_int_equal(vfs_faulty_corrupt(bucket, path, pos, 1), 0);
        fetched *p = fetch_one(c, 0, 0);
        assert_int_equal(p->error_code, KE_KAFKA_STORAGE_ERROR);
        assert_int_equal(p->records.bytes.len, 0);
        assert_int_equal(vfs_faulty_corrupt(bucket, path, pos, 1), 0);
        world_run(f.world, 5000);
        (void)read_all(c, 1, 0);
    }
}

static void a_search_that_waits_for_the_store_times_out(void **state)
{
    fill(0, 1, KIB);
    struct client *c = serve();
    world_host_set_job_us(f.host, 2000000, 2000000);
    assert_int_equal(list(c, "wide", 0)->error_code, KE_REQUEST_TIMED_OUT);
    world_host_set_job_us(f.host, 10, 10);
    assert_int_equal(offset_at(c, 0), 0);
}

// ---- the cache

static void only_a_reader_that_goes_on_is_prefetched_for(void **state)
{
    fill(0, 4, 100 * KIB);
    struct client *c = serve();
    int64_t chunk = heads[0].bytes / 16;
    assert_int_equal(advance(fetch_one(c, 0, 1), 0), 1);
    world_run(f.world, 100);
    assert_int_equal(figures().downloaded_bytes, chunk);
    for (log_offset offset = 1; offset < heads[0].end; world_run(f.world, 100))
        offset = advance(fetch_one(c, offset, 1), offset);
    assert_int_equal(figures().misses, 1);
    assert_int_equal(figures().downloaded_bytes, heads[0].bytes);
}

static void more_readers_than_room_share_the_cache_and_download_nothing_twice(void **state)
{
    for (partition_id i = 0; i < PARTITIONS; i++)
        fill(i, 1, 100 * KIB);
    struct client *c = serve();
    set("kraft.remote.cache.bytes", "1048576");
    assert_in_range(read_all(c, PARTITIONS, 350 * KIB), 1, MIB);
    assert_int_equal(figures().downloaded_bytes, PARTITIONS * heads[0].bytes);
    world_run(f.world, 302000);
    assert_int_equal(figures().bytes + figures().table_bytes, 0);
}

static void a_long_scan_takes_a_part_of_the_cache_and_keeps_its_beginning(void **state)
{
    fill(0, 8, 100 * KIB);
    struct client *c = serve();
    set("kraft.remote.cache.bytes", "8388608");
    (void)read_all(c, 1, 0);
    assert_in_range(figures().bytes, MIB, 2 * MIB + heads[0].bytes / 32); // two eighths and a chunk
    assert_int_equal(advance(fetch_one(c, 0, 1), 0), 1);
    assert_int_equal(figures().downloaded_bytes, heads[0].bytes);
}

static void downloads_keep_to_the_fetch_rate(void **state)
{
    fill(0, 4, 50 * KIB);
    struct client *c = serve();
    set("remote.log.manager.fetch.max.bytes.per.second", "200000");
    mono_us begun = world_now(f.world);
    (void)read_all(c, 1, 0);
    assert_in_range(world_now(f.world) - begun, 7000000, 9000000);
}

static void the_cache_leaves_a_filling_disk_and_reads_go_on(void **state)
{
    fill(0, 2, 100 * KIB);
    struct client *c = serve();
    struct vfs_faulty *disk = world_host_disk(f.host);
    unsigned files = vfs_faulty_open_files(disk);
    (void)read_all(c, 1, 0);
    assert_int_equal(vfs_faulty_open_files(disk), files + 8);
    assert_false(vfs_faulty_exists(disk, "/data/.kraft-cache"));
    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + (uint64_t)20 * MIB);
    world_run(f.world, REMOTE_CACHE_REVIEW_MS + 100);
    assert_int_equal(vfs_faulty_open_files(disk), files);
    (void)read_all(c, 1, 0);
    assert_int_equal(vfs_faulty_open_files(disk), files);
}

static void a_cached_chunk_that_left_the_page_cache_is_read_on_a_pool(void **state)
{
    fill(0, 1, 20 * KIB);
    struct client *c = serve();
    vfs_faulty_set_cached(world_host_disk(f.host), false);
    fetched *p = fetch(c, (struct ask){.offsets = &(log_offset){1}, .count = 1, .committed = true})
                     ->responses->partitions;
    assert_int_equal(advance(p, 1), 2);
}

static const struct vfs_ops *sound_ops;
static struct vfs_file *bad_file; // the first chunk that is read; counted

static int misread(struct vfs_file *file, void *buf, size_t len, uint64_t pos, size_t *got)
{
    int err = sound_ops->pread(file, buf, len, pos, got);
    if (file == bad_file || (bad_file == NULL && strstr(vfs_faulty_path(file), CACHE_FILE_NAME))) {
        if (bad_file == NULL)
            vfs_file_ref(bad_file = file);
        if (err == 0 && pos <= 1000 && pos + *got > 1000)
            ((uint8_t *)buf)[1000 - pos] ^= 1;
    }
    return err;
}

static void a_chunk_that_the_disk_has_damaged_is_downloaded_again(void **state)
{
    fill(0, 1, 5 * KIB);
    struct client *c = serve();
    struct slice good = fetch_one(c, 0, 1000)->records.bytes;
    assert_true(good.len > 1000);
    struct vfs *fs = vfs_faulty_fs(world_host_disk(f.host));
    sound_ops = fs->ops;
    struct vfs_ops ops = *sound_ops;
    ops.pread = misread;
    fs->ops = &ops;
    vfs_faulty_set_cached(world_host_disk(f.host), false);
    struct slice again = fetch_one(c, 0, 1000)->records.bytes;
    fs->ops = sound_ops;
    assert_non_null(bad_file);
    vfs_file_unref(bad_file);
    assert_true(slice_equal(again, good));
}

// ---- offsets

static void the_places_of_a_tiered_log_are_listed(void **state)
{
    fill(0, 2, 10);
    heads[0].start = 3;
    struct client *c = serve();
    assert_int_equal(client_produce(c, "wide", 0, 1, BATCH(10, 1000), NULL), KE_NONE);
    assert_int_equal(offset_at(c, -1), 17);
    assert_int_equal(offset_at(c, -2), 3);
    assert_int_equal(offset_at(c, -4), 16);
    assert_int_equal(offset_at(c, -5), 15);
    assert_int_equal(offset_at(c, -6), 16);
    assert_int_equal(fetch_one(c, 2, 0)->error_code, KE_OFFSET_OUT_OF_RANGE);
    assert_int_equal(list(c, "t", -5)->offset, -1);
    assert_int_equal(list(c, "t", -6)->offset, -1);
}

// As after the restore of a partition whose records had all expired.
static void an_empty_tier_keeps_its_offset(void **state)
{
    heads[0] = (struct remote_head){.id = {1, 1}, .branch = 1, .last_epoch = -1, .start = 50, .end = 50};
    struct client *c = serve();
    log_offset base;
    assert_int_equal(offset_at(c, -2), 50);
    assert_int_equal(offset_at(c, -5), -1);
    assert_int_equal(offset_at(c, -6), 50);
    assert_int_equal(client_produce(c, "wide", 0, 1, BATCH(10, 1000), &base), KE_NONE);
    assert_int_equal(base, 50);
}

static void searches_by_time_agree_with_a_scan_from_any_log_start(void **state)
{
    static const time_ms times[] = {90, 20, 30, 10, 80, 40, 15, 70, 50, 70, 25, 60, 35, 60, 5, 45, 55, 12};
    enum { REMOTE = 16, ALL = 18 };
    for (int i = 2; i <= REMOTE; i += 2) {
        remote_log_add(&remote, BATCH(10, times[i - 2], times[i - 1]));
        (i % 4 == 0 ? remote_log_end_segment : remote_log_end_chunk)(&remote);
        if (i == 8)
            remote_log_end_page(&remote);
    }
    end_partition();
    struct client *c = serve();
    assert_int_equal(client_produce(c, "wide", 0, 1, BATCH(10, times[16], times[17]), NULL), KE_NONE);
    for (log_offset start = 0; start < REMOTE; start++) {
        heads[0].start = start;
        heads[0].id.sequence++;
        fixture_change(&f, add_tiering);
        log_offset largest = start;
        for (log_offset i = start; i < ALL; i++)
            largest = times[i] > times[largest] ? i : largest;
        assert_int_equal(offset_at(c, -3), largest);
        for (time_ms wanted = 0; wanted <= 95; wanted += 5) {
            log_offset first = start;
            while (first < ALL && times[first] < wanted)
                first++;
            assert_int_equal(offset_at(c, wanted), first < ALL ? first : -1);
        }
    }
}

// ---- the catalog

static void the_topics_of_all_clusters_are_listed_in_pages(void **state)
{
    enum { TOPICS = 2 * CATALOG_PAGE_TOPICS + 1 };
    for (int i = 0; i < TOPICS; i++) {
        struct remote_place at = {.cluster = {(char)('a' + i % 3)},
                                  .topic = {{(uint8_t)(i * 7), (uint8_t)(i >> 8), 1}}};
        struct remote_topic topic = {
            .id = at.topic, .name = SLICE_LIT("t"), .partitions = 1, .replication_factor = 1};
        assert_int_equal(remote_topic_put(f.store, &at, &topic, NULL, NULL), 0);
    }
    assert_int_equal(store_put_bytes(f.store, "other/not-a-topic/object", SLICE_LIT("x"), NULL, NULL), 0);
    static struct catalog_page page;
    char after[CATALOG_CURSOR_BYTES] = "";
    unsigned count = 0;
    do {
        assert_int_equal(catalog_list(f.store, slice_str(after), &page, NULL), 0);
        for (unsigned i = 0; i < page.count; i++, count++) {
            assert_true(strcmp(page.topics[i].cursor, after) > 0);
            memcpy(after, page.topics[i].cursor, sizeof after);
        }
    } while (page.more);
    assert_int_equal(count, TOPICS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("broker_remote_reads")
{
    const struct CMUnitTest tests[] = {
        TEST(every_offset_gives_its_batch_within_the_limit),
        TEST(a_reader_passes_gaps_also_into_the_local_log),
        TEST(one_fetch_serves_many_partitions_within_its_limit),
        TEST(read_committed_names_the_transactions_that_overlap_the_response),
        TEST(a_download_outlives_its_fetches_and_delays_no_local_partition),
        TEST(an_outage_is_a_retriable_error_that_makes_no_consumer_spin),
        TEST(an_outage_does_not_flood_the_log),
        TEST(damage_is_never_served_or_skipped),
        TEST(a_search_that_waits_for_the_store_times_out),
        TEST(only_a_reader_that_goes_on_is_prefetched_for),
        TEST(more_readers_than_room_share_the_cache_and_download_nothing_twice),
        TEST(a_long_scan_takes_a_part_of_the_cache_and_keeps_its_beginning),
        TEST(downloads_keep_to_the_fetch_rate),
        TEST(the_cache_leaves_a_filling_disk_and_reads_go_on),
        TEST(a_cached_chunk_that_left_the_page_cache_is_read_on_a_pool),
        TEST(a_chunk_that_the_disk_has_damaged_is_downloaded_again),
        TEST(the_places_of_a_tiered_log_are_listed),
        TEST(an_empty_tier_keeps_its_offset),
        TEST(searches_by_time_agree_with_a_scan_from_any_log_start),
        TEST(the_topics_of_all_clusters_are_listed_in_pages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
