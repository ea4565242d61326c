// SPDX-License-Identifier: Apache-2.0
// The manifests and file lists of many backup runs, without a cluster and without the files of records.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "storage/store/directory_store.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/test_group.h"
#include "tools/kraft-admin/backup/snapshot.h"

#define WEEK_RUNS 168
#define DEFAULTS 40 // configs of a topic, as a broker reports them

struct world {
    struct vfs_faulty *disk;
    struct object_store *store;
    struct series **topics;
    size_t topics_count;
    struct snapshot_name last;
    uint64_t seed;
};

static int setup(void **state)
{
    struct world *w = mem_zalloc(sizeof *w);
    w->disk = vfs_faulty_new(1);
    w->store = directory_store_open(vfs_faulty_fs(w->disk), "/backup/", 1, 1);
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    for (size_t i = 0; i < w->topics_count; i++)
        series_free(w->topics[i]);
    mem_free((void *)w->topics);
    store_close(w->store);
    vfs_faulty_free(w->disk);
    mem_free(w);
    return 0;
}

static uint32_t draw(struct world *w) // splitmix64
{
    uint64_t z = w->seed += 0x9e3779b97f4a7c15;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    return (uint32_t)(((z ^ (z >> 27)) * 0x94d049bb133111eb) >> 32);
}

static void add_topics(struct world *w, size_t count, int32_t partitions)
{
    w->topics = (struct series **)mem_calloc(count, sizeof(struct series *));
    for (; w->topics_count < count; w->topics_count++) {
        struct series *s = series_new(location_key("orders-%zu", w->topics_count).text, 1);
        for (size_t i = 0; i < sizeof s->id.b; i++) {
            s->id.b[i] = (uint8_t)draw(w);
            s->topic_id.b[i] = (uint8_t)draw(w);
        }
        s->replication_factor = 3;
        s->configs = json_object();
        s->groups = json_object();
        s->defaults = json_object();
        for (int i = 0; i < DEFAULTS; i++)
            json_object_set_new(s->defaults, location_key("some.topic.config.%d", i).text,
                                json_string("604800000"));
        series_grow(s, partitions);
        w->topics[w->topics_count] = s;
    }
}

// As a run does after an hour with up to 10,000 records, whose last batch has up to 16.
static void add_file(struct world *w, struct series_partition *p, uint32_t run)
{
    uint32_t records = 16 + draw(w) % 10000, in_last = 1 + draw(w) % 16;
    time_ms written = w->last.taken - draw(w) % 10000;
    series_add_file(p, (struct series_file){.base = p->next,
                                            .end = p->next + records,
                                            .run = run,
                                            .bytes = 100 * records + draw(w) % 1000,
                                            .crc = draw(w),
                                            .records = records});
    p->end = p->next += records;
    p->records += records;
    p->oldest = p->oldest < 0 ? written : p->oldest;
    bytes_store_be64(p->last, (uint64_t)p->end - in_last);
    bytes_store_be32(p->last + 8, 100 * in_last + draw(w) % 100); // its length
    bytes_store_be32(p->last + 17, draw(w));                      // its checksum
    bytes_store_be32(p->last + 23, in_last - 1);                  // its last offset
    bytes_store_be64(p->last + 27, (uint64_t)written);
    bytes_store_be64(p->last + 35, (uint64_t)written + draw(w) % 5);
    bytes_store_be32(p->last + 57, in_last);
}

static void begin_run(struct world *w)
{
    int64_t number = w->last.number + 1;
    w->last =
        (struct snapshot_name){.number = number, .taken = 1800000000000 + number * 3600000, .run = draw(w)};
}

static void store_snapshot(struct world *w, bool shares)
{
    struct errmsg why;
    struct snapshot s;
    struct file_list_writer writer = {.store = w->store, .run = w->last.run};
    for (size_t i = 0; shares && i < w->topics_count; i++)
        assert_int_equal(file_list_add(&writer, w->topics[i], &why), 0);
    assert_int_equal(file_list_flush(&writer, &why), 0);
    snapshot_begin(&s, w->store, &w->last,
                   json_pack("{s:[], s:[], s:[]}", "selection", "left_out", "failed"));
    for (size_t i = 0; i < w->topics_count; i++) {
        w->topics[i]->taken = w->last.taken;
        assert_int_equal(snapshot_add_topic(&s, w->topics[i], &why), 0);
    }
    assert_int_equal(snapshot_store(&s, NULL, &why), 0);
    snapshot_close(&s);
}

static void assert_same_files(const struct series_partition *read, const struct series_partition *written)
{
    assert_int_equal(read->files_count, written->files_count);
    for (size_t i = 0; i < read->files_count; i++) {
        const struct series_file *x = &read->files[i], *y = &written->files[i];
        assert_true(x->base == y->base && x->end == y->end && x->run == y->run && x->bytes == y->bytes &&
                    x->crc == y->crc && x->records == y->records);
    }
}

// Goes on with what the newest snapshot says, as the next run would. Returns the bytes of that snapshot.
static uint64_t read_back(struct world *w)
{
    struct errmsg why;
    struct snapshot_list list;
    struct snapshot s;
    assert_int_equal(snapshot_list(w->store, &list, &why), 0);
    assert_int_equal(snapshot_open(&s, w->store, list.names, &why), 0);
    for (size_t i = 0; i < w->topics_count; i++) {
        struct series *read;
        assert_int_equal(snapshot_read_topic(&s, w->topics[i]->topic, &read, &why), 0);
        assert_null(read->damage);
        assert_in_range(json_array_size(read->lists), 0, 12);
        for (int32_t k = 0; k < read->partitions_count; k++)
            assert_same_files(&read->partitions[k], &w->topics[i]->partitions[k]);
        series_free(w->topics[i]);
        w->topics[i] = read;
    }
    snapshot_close(&s);
    mem_free(list.names);
    return s.name.bytes;
}

static int add_bytes_cb(void *sum, const struct store_entry *e)
{
    *(uint64_t *)sum += e->bytes;
    return 0;
}

static void a_week_of_3000_partitions_takes_under_100_mb(void **state)
{
    struct world *w = *state;
    add_topics(w, 100, 30);
    uint64_t second = 0, total = 0;
    for (int run = 1; run <= WEEK_RUNS; run++) {
        begin_run(w);
        for (size_t i = 0; i < w->topics_count; i++)
            for (int32_t k = 0; k < w->topics[i]->partitions_count; k++)
                add_file(w, &w->topics[i]->partitions[k], w->last.run);
        store_snapshot(w, true);
        second = run == 2 ? read_back(w) : second;
    }
    uint64_t last = read_back(w);
    assert_int_equal(store_list(w->store, "", STORE_ALL, add_bytes_cb, &total, NULL, NULL), 0);
    print_message(
        "%zu topics: the second snapshot has %llu bytes, the last %llu, and all with their lists %llu\n",
        w->topics_count, (unsigned long long)second, (unsigned long long)last, (unsigned long long)total);
    assert_in_range(last, 1, second + second / 4); // its numbers have more digits
    assert_in_range(total, 1, 100000000);
}

// Each run may write to a partition, trim it, empty it for a new copy, add one, or share no list.
static void a_snapshot_has_the_files_that_its_run_had(void **state)
{
    struct world *w = *state;
    add_topics(w, 4, 2);
    for (int run = 0; run < 400; run++) {
        begin_run(w);
        for (size_t i = 0; i < w->topics_count; i++) {
            struct series *s = w->topics[i];
            series_grow(s, s->partitions_count + (draw(w) % 100 == 0));
            for (struct series_partition *p = s->partitions; p < s->partitions + s->partitions_count; p++) {
                if (p->files_count > 0 && draw(w) % 20 == 0)
                    p->live_start = p->files[draw(w) % p->files_count].base;
                series_trim(p);
                series_shed(p, i == 0);
                for (uint32_t count = draw(w) % (2 + (uint32_t)i); count > 0; count--)
                    add_file(w, p, w->last.run);
            }
        }
        store_snapshot(w, draw(w) % 3 > 0);
        (void)read_back(w);
    }
}

TEST_GROUP("backup_manifests")
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_week_of_3000_partitions_takes_under_100_mb),
        TEST(a_snapshot_has_the_files_that_its_run_had),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
