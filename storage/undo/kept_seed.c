// SPDX-License-Identifier: Apache-2.0
// Copies removed records from their segments into a new log, and makes that the kept log.
#include "storage/undo/kept_seed.h"

#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/record/filter.h"
#include "storage/dir/log_dir.h"
#include "storage/log/log_future.h"
#include "storage/log/segment_reader.h"

#define FUTURE_TOPIC "__kraft_undo"
#define APPEND_BYTES (1U << 20)
#define STEP_BYTES (32U << 20) // what other work of the pool waits for

struct kept_seed {
    struct log_dir *dir;
    struct kept_log_name name; // owns its topic
    struct segment_files files;
    struct removed_ranges ranges;       // lose their end when the seed begins anew
    struct partition_log *log;          // NULL before the first step
    const struct segment_file *reading; // NULL between two files
    struct segment_reader reader;
    log_offset next;       // the lowest offset that was not read yet
    log_offset end;        // of `log` and `batches`
    bool has_ended;        // nothing more can be read
    struct hmap open;      // producer id -> first offset of its open transaction, plus one
    struct strbuf batches; // that are not appended yet
};

// The lowest offset of the ranges that a file has; RANGE_OPEN none.
static log_offset first_found(const struct segment_files *files, const struct removed_ranges *ranges)
{
    log_offset first = RANGE_OPEN;
    for (size_t i = 0; i < files->count; i++) {
        log_offset offset = removed_ranges_next(ranges, files->items[i].base);
        first = offset < files->items[i].end && offset < first ? offset : first;
    }
    return first;
}

struct kept_seed *kept_seed_create(struct log_dir *d, const struct kept_log_name *name,
                                   struct segment_files *files, const struct removed_ranges *ranges)
{
    struct kept_seed *s = mem_zalloc(sizeof *s);
    s->dir = d;
    s->name = *name;
    s->name.topic = mem_strdup(name->topic);
    s->files = *files;
    *files = (struct segment_files){0};
    s->ranges = removed_ranges_within(ranges, first_found(&s->files, ranges), RANGE_OPEN);
    hmap_init_for_peers(&s->open, HMAP_U64);
    return s;
}

static void stop_reading(struct kept_seed *s)
{
    segment_reader_fini(&s->reader);
    s->reading = NULL;
}

static void discard_log(struct kept_seed *s)
{
    stop_reading(s);
    if (s->log)
        plog_future_discard(s->log);
    s->log = NULL;
}

void kept_seed_destroy(struct kept_seed *s)
{
    if (!s)
        return;
    discard_log(s);
    segment_files_fini(&s->files);
    hmap_fini(&s->open);
    strbuf_fini(&s->batches);
    mem_free((void *)(uintptr_t)s->name.topic);
    mem_free(s);
}

// Under the id of the old topic, a start would take what is left of it for a move of that topic's replica.
static int begin_log(struct kept_seed *s, time_ms now, struct errmsg *msg)
{
    struct log_config defaults;
    log_config_defaults(&defaults);
    struct plog_open_args args = {.topic = FUTURE_TOPIC,
                                  .partition = s->name.partition,
                                  .topic_id = s->name.topic_id,
                                  .config = log_config_new(&defaults)};
    args.topic_id.b[0] ^= 0xff;
    s->log = plog_future_open(s->dir, &args);
    log_config_unref(args.config);
    s->next = s->end = s->ranges.items[0].from;
    s->has_ended = false;
    hmap_clear(&s->open);
    strbuf_clear(&s->batches);
    return plog_future_begin(s->log, now, msg);
}

// ---- batches ----------------------------------------------------------------------------------------------
static bool is_removed(const struct kept_seed *s, log_offset offset)
{
    return removed_ranges_next(&s->ranges, offset) == offset;
}

// Appends the batch without the records that are outside the ranges. It ends no later than they do.
static int add_part(struct kept_seed *s, const uint8_t *batch, log_offset end)
{
    struct strbuf deltas = {0};
    struct record_iter it;
    struct record r;
    int rc;
    record_iter_init(&it, batch, NULL, NULL);
    while ((rc = record_iter_next(&it, &r, NULL)) == 0)
        if (is_removed(s, r.offset))
            strbuf_add(&deltas, &r.offset_delta, sizeof r.offset_delta);
    record_iter_fini(&it);
    struct batch_filter filter = {(const int32_t *)(void *)deltas.data,
                                  (int32_t)(deltas.len / sizeof(int32_t)), -1};
    size_t start = s->batches.len;
    rc = rc == ERR_NOTFOUND ? batch_filter(batch, &filter, NULL, &s->batches) : rc;
    strbuf_fini(&deltas);
    if (rc) {
        s->batches.len = start;
        return rc;
    }
    uint8_t *part = (uint8_t *)s->batches.data + start;
    batch_set_last_offset_delta(part, (int32_t)(end - 1 - batch_base_offset(batch)));
    batch_seal(part);
    return 0;
}

// False: its records cannot be read.
static bool add_batch(struct kept_seed *s, struct slice batch)
{
    const uint8_t *b = batch.data;
    log_offset base = batch_base_offset(b), end = batch_next_offset(b);
    struct removed_ranges part = removed_ranges_within(&s->ranges, base, end);
    uint64_t producer = (uint64_t)batch_producer_id(b);
    bool ends_transaction = batch_is_control(b) && hmap_remove_u64(&s->open, producer) != NULL;
    size_t start = s->batches.len;
    if (part.count == 0 && !ends_transaction)
        return true;
    if (part.count == 0 || removed_ranges_size(&part) == end - base)
        strbuf_add_slice(&s->batches, batch);
    else if (add_part(s, b, removed_ranges_end(&part)) != 0)
        return false;
    uint8_t *added = (uint8_t *)s->batches.data + start;
    if (part.count == 0)
        batch_set_base_offset(added, s->end);
    batch_set_leader_epoch(added, 0);
    s->end = batch_next_offset(added);
    if (batch_is_transactional(b) && !batch_is_control(b) && batch_count(added) > 0 &&
        !hmap_get_u64(&s->open, producer))
        (void)hmap_put_u64(&s->open, producer, (void *)(uintptr_t)(part.items[0].from + 1));
    return true;
}

// Whether offsets up to `to` may be absent. Compaction may since have removed a marker from a live segment.
static bool may_skip(const struct kept_seed *s, log_offset to)
{
    if (hmap_count(&s->open) > 0)
        return s->reading->is_sparse &&
               (!s->reading->is_live || removed_ranges_next(&s->ranges, to - 1) == to - 1);
    return s->reading->is_sparse || removed_ranges_next(&s->ranges, s->next) >= to;
}

static void skip_to(struct kept_seed *s, log_offset to)
{
    if (to > s->next && may_skip(s, to))
        s->next = to;
    s->has_ended = to > s->next;
}

// Returns the bytes that it has read.
static size_t read_batch(struct kept_seed *s)
{
    struct slice b = {0};
    int rc = segment_reader_next(&s->reader, &b);
    if (rc == ERR_CORRUPT) {
        s->has_ended = s->reader.hole.to < 0 || s->reader.hole.to > s->next;
    } else if (rc != 0 || s->reader.next > s->reading->end) {
        skip_to(s, s->reading->end);
    } else if (s->reader.next > s->next) {
        skip_to(s, batch_base_offset(b.data));
        s->has_ended = s->has_ended || !add_batch(s, b);
        s->next = s->has_ended ? s->next : s->reader.next;
    }
    if (s->next >= s->reading->end)
        stop_reading(s);
    return rc == 0 ? b.len : 0;
}

static int open_next(struct kept_seed *s, struct errmsg *msg)
{
    struct vfs *fs = log_dir_fs(s->dir);
    struct vfs_file *file = NULL;
    if (hmap_count(&s->open) == 0)
        s->next = removed_ranges_next(&s->ranges, s->next);
    const struct segment_file *found = segment_files_find(&s->files, s->next);
    s->has_ended = !found;
    int rc = found ? fs->ops->open(fs, found->path, VFS_READ | VFS_BACKGROUND, &file, msg) : 0;
    if (!found || rc)
        return rc;
    rc = segment_file_read(found, file, &s->reader);
    vfs_file_unref(file);
    s->reading = rc == 0 ? found : NULL;
    return rc;
}

// ---- steps ------------------------------------------------------------------------------------------------
static bool is_over(const struct kept_seed *s)
{
    return s->has_ended || (hmap_count(&s->open) == 0 && s->next >= removed_ranges_end(&s->ranges));
}

static int append(struct kept_seed *s, time_ms now, struct errmsg *msg)
{
    int rc = plog_future_extend(s->log, strbuf_slice(&s->batches), s->ranges.items[0].from, now, msg);
    strbuf_clear(&s->batches);
    return rc;
}

static int copy_some(struct kept_seed *s, time_ms now, struct errmsg *msg)
{
    int rc = 0;
    for (size_t bytes = 0; rc == 0 && bytes < STEP_BYTES && !is_over(s);) {
        if (!s->reading)
            rc = open_next(s, msg);
        else
            bytes += read_batch(s);
        if (rc == 0 && s->batches.len >= APPEND_BYTES)
            rc = append(s, now, msg);
    }
    if (rc == 0 && (s->batches.len > 0 || is_over(s)))
        rc = append(s, now, msg);
    return rc ? rc : plog_flush_all(s->log, msg);
}

static log_offset first_undecided(const struct kept_seed *s)
{
    log_offset first = RANGE_OPEN;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->open, &at)) != NULL;)
        if ((log_offset)(uintptr_t)slot->value - 1 < first)
            first = (log_offset)(uintptr_t)slot->value - 1;
    return first;
}

int kept_seed_step(struct kept_seed *s, uint64_t process, time_ms now, struct seed_offsets *out,
                   struct errmsg *msg)
{
    *out = (struct seed_offsets){0};
    if (s->ranges.count == 0)
        return 0;
    if (kept_logs_crowd(s->dir))
        return err_set(msg, ERR_NOSPACE, "%s is nearly full", log_dir_path(s->dir));
    int rc = s->log ? 0 : begin_log(s, now, msg);
    if (rc == 0)
        rc = copy_some(s, now, msg);
    if (rc || !is_over(s))
        return rc ? rc : ERR_AGAIN;
    if (hmap_count(&s->open) > 0) { // the markers of the other transactions must move down too
        s->ranges = removed_ranges_within(&s->ranges, 0, first_undecided(s));
        discard_log(s);
        return ERR_AGAIN;
    }
    log_offset first = s->ranges.items[0].from, to = removed_ranges_end(&s->ranges);
    if (s->next <= first)
        return 0;
    *out = (struct seed_offsets){first, s->next < to ? s->next : to, plog_end_offset(s->log)};
    return kept_log_fill(s->log, &s->name, kept_segment_has_name, process, msg);
}
