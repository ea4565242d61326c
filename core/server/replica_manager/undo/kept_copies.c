// SPDX-License-Identifier: Apache-2.0
// Finds the copies in kept logs, and those in the front of live logs.
#include "core/server/replica_manager/undo/kept_copies.h"

#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/controller/undo/removal.h"
#include "core/protocol/gen/manage_set_aside_response.h"
#include "core/server/partition/partition_query.h"
#include "core/server/replica_manager/replica_applying.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "storage/log/segment_list.h"
#include "storage/undo/kept_segments.h"

typedef struct kp_manage_set_aside_response_kept_copy kept_copy;

static void add_copy(struct replica_manager *m, struct kept_size size, struct removed_ranges held,
                     struct arena *arena, struct strbuf *copies)
{
    int64_t *bounds = arena_alloc(arena, (2 * (size_t)held.count + 1) * sizeof *bounds), *next = bounds;
    for (int32_t i = 0; i < held.count; i++) {
        *next++ = held.items[i].from;
        *next++ = held.items[i].to;
    }
    kept_copy copy = {.id = size.event,
                      .partition_index = size.partition,
                      .directory = slice_str(replica_manager_dir_path(m, size.dir)),
                      .is_cordoned = replica_manager_dir_is_cordoned(m, size.dir),
                      .bytes = (int64_t)size.bytes,
                      .ranges = bounds,
                      .ranges_count = 2 * held.count};
    strbuf_add(copies, &copy, sizeof copy);
}

// From the files, since an idle log does not know its segments. RANGE_OPEN: it has none.
static log_offset first_base(struct log_dir *dir, struct slice topic, partition_id index, struct arena *arena)
{
    struct segment_list list;
    const char *folder = arena_printf(arena, "%s/%.*s-%d", log_dir_path(dir), SLICE_ARG(topic), index);
    bool has_segment = segment_list_read(log_dir_fs(dir), folder, &list) == 0 && list.count > 0;
    log_offset base = has_segment ? list.bases[0] : RANGE_OPEN;
    segment_list_fini(&list);
    return base;
}

// The first offset of the replica's segments if it is in this directory, and otherwise RANGE_OPEN.
static log_offset live_base(struct replica_manager *m, const struct event *e, struct kept_size size,
                            struct arena *arena)
{
    struct partition *p = replica_manager_find(m, &e->topic_id, size.partition);
    bool is_here = p != NULL && partition_log_dir(p) == m->dirs[size.dir].dir;
    partition_unref(p);
    return is_here ? first_base(m->dirs[size.dir].dir, e->subject, size.partition, arena) : RANGE_OPEN;
}

static void add_within(struct removed_ranges *held, const struct removed_ranges *ranges, log_offset from,
                       log_offset to)
{
    struct removed_ranges part = removed_ranges_within(ranges, from, to);
    for (int32_t i = 0; i < part.count; i++)
        removed_ranges_add(held, part.items[i].from, part.items[i].to);
}

// The replicas follow an open range at their own pace, so what a live log still has counts too. A directory
// that the replica has left gets nothing more.
static struct removed_ranges kept_offsets(struct replica_manager *m, const struct image *image,
                                          struct kept_size size, struct arena *arena)
{
    struct removed_ranges held = {0};
    struct event e;
    if (!event_find(image, size.event, &e) || e.type != EVENT_RECORDS_REMOVED ||
        !replica_manager_dir_is_online(m, size.dir))
        return held;
    char topic[KEPT_TOPIC_BYTES];
    struct kept_log_name name = replica_kept_name(&e, size.partition, topic);
    struct removed_ranges ranges = removal_of_partition(image, e.id, size.partition).ranges;
    log_offset live = removed_ranges_are_open(&ranges) ? live_base(m, &e, size, arena) : RANGE_OPEN;
    struct segment_files files = {0};
    (void)segment_files_kept(m->dirs[size.dir].dir, &name, &files);
    for (const struct segment_file *s = files.items; s && s < files.items + files.count; s++)
        add_within(&held, &ranges, s->base, s->end);
    add_within(&held, &ranges, live, RANGE_OPEN);
    segment_files_fini(&files);
    return held;
}

// Removed records that share a segment with later ones stay in the live log. A replica that was copied after
// the removal begins behind them.
static void add_live_copy(struct replica_manager *m, const struct image *image, const struct event *e,
                          partition_id index, struct arena *arena, struct strbuf *copies)
{
    struct removed_ranges ranges = removal_of_partition(image, e->id, index).ranges;
    struct partition *p = ranges.count > 0 ? replica_manager_find(m, &e->topic_id, index) : NULL;
    struct log_dir *dir = p != NULL ? partition_log_dir(p) : NULL;
    if (dir != NULL && !log_dir_is_offline(dir)) {
        log_offset start = partition_snapshot(p).log_start, end = removed_ranges_end(&ranges);
        log_offset base = first_base(dir, e->subject, index, arena);
        if (base < (start < end ? start : end))
            add_copy(m, (struct kept_size){e->id, index, replica_find_dir(m, log_dir_id(dir)), 0},
                     removed_ranges_within(&ranges, base, RANGE_OPEN), arena, copies);
    }
    partition_unref(p);
}

void kept_copies_list(struct replica_manager *m, const struct image *image, struct arena *arena,
                      struct kp_manage_set_aside_response *out)
{
    struct strbuf copies = {0};
    size_t count = 0;
    struct kept_size *sizes = replica_kept_sizes(m, &count, &out->kept_up_to);
    for (size_t i = 0; i < count; i++)
        if (sizes[i].bytes > 0)
            add_copy(m, sizes[i], kept_offsets(m, image, sizes[i], arena), arena, &copies);
    mem_free(sizes);
    int32_t events_count = 0;
    const struct event *events = events_list(image, arena, &events_count);
    for (const struct event *e = events; e < events + events_count; e++) {
        if (!removal_keeps(image, e) || removal_is_routine(image, e))
            continue;
        for (partition_id i = 0, partitions = removal_partition_count(image, e); i < partitions; i++)
            add_live_copy(m, image, e, i, arena, &copies);
    }
    out->has_copies = true;
    out->copies_count = (int32_t)(copies.len / sizeof *out->copies);
    out->copies = arena_dup(arena, strbuf_text(&copies), copies.len + 1);
    strbuf_fini(&copies);
}
