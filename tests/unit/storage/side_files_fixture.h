// SPDX-License-Identifier: Apache-2.0
// One log with three producers, which tests stop and start around faults of its side files. After cmocka.h.
#ifndef KRAFT_TESTS_UNIT_STORAGE_SIDE_FILES_FIXTURE_H
#define KRAFT_TESTS_UNIT_STORAGE_SIDE_FILES_FIXTURE_H

#include "storage/small_file.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/storage/fixture.h"

#define DIR "/data/t-0"
#define RETENTION_MS 1000
enum { IDEMPOTENT = 1, TRANSACTIONAL, OTHER }; // batch_spec.producer

struct world {
    struct store store;
    struct partition_log *log;
    leader_epoch epoch;
    int32_t sequence[OTHER + 1]; // the next of each producer
};

static inline void world_init(struct world *w, bool compact)
{
    *w = (struct world){0};
    store_init(&w->store, 1);
    w->store.config.segment_bytes = 1200;
    w->store.config.index_interval_bytes = 150;
    w->store.config.cleanup_compact = compact;
    w->store.config.delete_retention_ms = RETENTION_MS;
    w->store.config.min_cleanable_ratio = 0;
    w->log = store_create(&w->store, "t");
}

static inline void world_fini(struct world *w)
{
    if (w->log)
        plog_drop(w->log);
    store_fini(&w->store);
}

static inline void append(struct world *w, struct batch_spec spec)
{
    spec.base = plog_end_offset(w->log);
    spec.epoch = w->epoch;
    spec.transactional = spec.producer > IDEMPOTENT;
    spec.sequence = spec.marker ? 0 : w->sequence[spec.producer]++;
    store_append_ok(&w->store, w->log, &spec);
    plog_set_high_watermark(w->log, plog_end_offset(w->log));
}

static inline void write_as(struct world *w, int producer)
{
    append(w, (struct batch_spec){.producer = producer});
}

static inline void end_transaction(struct world *w, int producer, bool commit)
{
    append(w, (struct batch_spec){.producer = producer, .marker = true, .commit = commit});
}

static inline void roll(struct world *w)
{
    assert_int_equal(plog_roll(w->log, w->store.now, NULL), 0);
}

static inline void stop(struct world *w, bool clean)
{
    assert_int_equal(plog_flush_all(w->log, NULL), 0);
    assert_int_equal(log_dir_checkpoint(w->store.dir, NULL), 0);
    if (clean) {
        assert_int_equal(plog_close(w->log, NULL), 0);
        store_close_dir(&w->store);
    } else {
        plog_drop(w->log);
        store_drop_dir(&w->store);
    }
    w->log = NULL;
}

static inline void start(struct world *w)
{
    store_open_dir(&w->store);
    w->log = store_reopen(&w->store, "t", log_dir_was_clean(w->store.dir), NULL);
    assert_int_equal(plog_load(w->log, NULL), 0);
}

static inline void remove_file(struct world *w, const char *path)
{
    assert_int_equal(small_file_remove(vfs_faulty_fs(w->store.disk), path, NULL), 0);
}

static inline void put_file(struct world *w, const char *path, struct slice bytes)
{
    assert_int_equal(small_file_replace(vfs_faulty_fs(w->store.disk), path, bytes, false, NULL), 0);
}

static inline struct slice copy_file(struct world *w, const char *path)
{
    char *data = NULL;
    size_t len = 0;
    (void)small_file_read(vfs_faulty_fs(w->store.disk), path, &data, &len, NULL);
    return slice_of(data, len);
}

#endif
