// SPDX-License-Identifier: Apache-2.0
// fill_remote ROOT TOPIC PARTITIONS SEGMENTS: puts a topic with one record per segment into a directory
// store.
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "core/record/builder.h"
#include "storage/store/directory_store.h"
#include "storage/tier/head_copy.h"
#include "storage/vfs.h"
#include "tests/unit/core/server/remote_log_builder.h"

static int skip_sync(struct vfs_file *f)
{
    return 0;
}

static int skip_sync_dir(struct vfs *fs, const char *path)
{
    return 0;
}

static int skip_write_back(struct vfs_file *f, uint64_t pos, uint64_t len, enum vfs_write_back mode)
{
    return 0;
}

static int fill_partition(struct remote_log_builder *log, struct slice batch, long segments, time_ms now,
                          struct errmsg *why)
{
    for (long i = 0; i < segments; i++) {
        if (log->segments_count == REMOTE_PAGE_ENTRIES)
            remote_log_end_page(log);
        remote_log_add(log, batch);
        remote_log_end_segment(log);
    }
    struct remote_head_copy head_copy = {.head = remote_log_finish(log), .written = now};
    return remote_head_copy_put(log->store, &log->place, log->partition, &head_copy, NULL, why);
}

int main(int argc, char **argv)
{
    long partitions = argc == 5 ? strtol(argv[3], NULL, 10) : 0,
         segments = argc == 5 ? strtol(argv[4], NULL, 10) : 0;
    if (partitions < 1 || partitions > INT32_MAX || segments < 1 ||
        segments > (long)BUILDER_PAGES_MAX * REMOTE_PAGE_ENTRIES) {
        (void)fputs("usage: fill_remote ROOT TOPIC PARTITIONS SEGMENTS\n", stderr);
        return 2;
    }
    struct vfs_ops unsynced = *vfs_posix()->ops;
    unsynced.sync = skip_sync;
    unsynced.sync_dir = skip_sync_dir;
    unsynced.write_back = skip_write_back;
    struct object_store *store = directory_store_open(&(struct vfs){&unsynced}, argv[1], 0, 1);
    struct remote_place place = {.cluster = "filled", .topic = {{1, 2, 3}}, .branch = 1};
    time_ms now = (time_ms)time(NULL) * 1000;
    struct builder b;
    struct slice batch;
    struct errmsg why = {""};
    builder_init(&b, &BUILDER_OPTIONS_DEFAULT);
    builder_append(&b, now, SLICE_NULL, SLICE_LIT("value"), NULL, 0);
    int err = builder_finish(&b, &batch, &why);
    for (partition_id i = 0; err == 0 && i < partitions; i++)
        err = fill_partition(&(struct remote_log_builder){.store = store, .place = place, .partition = i},
                             batch, segments, now, &why);
    struct remote_topic topic = {.id = place.topic,
                                 .name = slice_str(argv[2]),
                                 .partitions = (int32_t)partitions,
                                 .replication_factor = 1,
                                 .written = now};
    if (err == 0)
        err = remote_topic_put(store, &place, &topic, NULL, &why);
    if (err != 0)
        (void)fprintf(stderr, "fill_remote: %s\n", why.text);
    builder_fini(&b);
    store_close(store);
    return err != 0;
}
