// SPDX-License-Identifier: Apache-2.0
// Links and copies removed records from their segments into a new log, and makes that the kept log.
//
// A pass that meets a gap, or a file that it should not have linked, notes that and begins anew.
#include "storage/undo/rebuilt_log.h"

#include "core/base/hash.h"
#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/record/filter.h"
#include "storage/dir/log_dir.h"
#include "storage/log/log_future.h"
#include "storage/log/segment_reader.h"
#include "storage/undo/kept_room.h"

#define FUTURE_TOPIC "__kraft_undo"
#define APPEND_BYTES (1U << 20)
#define STEP_BYTES (32U << 20) // what other work of the pool waits for
#define GAPS_MAX 16            // the rebuilt log ends at a further one
#define EPOCH_MAX (1 << 30)    // no checksum covers an epoch, and the new topic goes on from the last

enum rebuild_state { REBUILD_BETWEEN_FILES, REBUILD_COPIES_FILE, REBUILD_LINKS_FILE, REBUILD_BEGINS_ANEW };

struct rebuilt_log {
    struct log_dir *dir;
    struct kept_log_name name; // owns its topic
    struct segment_files files;
    struct removed_ranges wanted;
    struct removed_ranges ranges; // those, without the gaps that were met
    unsigned gaps;
    enum rebuild_method method;

    // Of the present pass.
    enum rebuild_state state;
    struct partition_log *log;    // NULL before its first step
    struct segment_file *reading; // NULL between two files
    uint64_t reading_bytes;
    struct segment_reader reader;
    log_offset next; // the lowest offset that was not read yet
    log_offset end;  // of `log` and `batches`
    leader_epoch epoch;
    uint64_t digest, copied_bytes;
    struct hmap open;      // producer id -> first offset of its open transaction, plus one
    struct strbuf batches; // that are not appended yet
};

// The lowest offset from `from` on that a file has; RANGE_OPEN none.
static log_offset first_found(const struct segment_files *files, log_offset from)
{
    log_offset first = RANGE_OPEN;
    for (size_t i = 0; i < files->count; i++) {
        log_offset offset = files->items[i].base > from ? files->items[i].base : from;
        first = offset < files->items[i].end && offset < first ? offset : first;
    }
    return first;
}

struct rebuilt_log *rebuilt_log_create(struct log_dir *d, const struct kept_log_name *name,
                                       struct segment_files *files, const struct removed_ranges *ranges,
                                       enum rebuild_method method)
{
    struct rebuilt_log *s = mem_zalloc(sizeof *s);
    s->dir = d;
    s->name = *name;
    s->name.topic = mem_strdup(name->topic);
    s->files = *files;
    *files = (struct segment_files){0};
    s->ranges =
        removed_ranges_within(ranges, first_found(&s->files, removed_ranges_next(ranges, 0)), RANGE_OPEN);
    s->wanted = *ranges;
    s->method = method;
    hmap_init_for_peers(&s->open, HMAP_U64);
    return s;
}

static void stop_reading(struct rebuilt_log *s)
{
    segment_reader_fini(&s->reader);
    s->reading = NULL;
}

static void discard_log(struct rebuilt_log *s)
{
    stop_reading(s);
    if (s->log)
        plog_future_discard(s->log);
    s->log = NULL;
}

void rebuilt_log_destroy(struct rebuilt_log *s)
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
static int begin_log(struct rebuilt_log *s, time_ms now, struct errmsg *msg)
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
    s->state = REBUILD_BETWEEN_FILES;
    s->epoch = 0;
    s->digest = s->copied_bytes = 0;
    hmap_clear(&s->open);
    strbuf_clear(&s->batches);
    return plog_future_begin(s->log, now, msg);
}

// ---- batches ----------------------------------------------------------------------------------------------
static bool is_removed(const struct rebuilt_log *s, log_offset offset)
{
    return removed_ranges_next(&s->ranges, offset) == offset;
}

// Appends the batch without the records that are outside the ranges. It ends no later than they do.
static int add_part(struct rebuilt_log *s, const uint8_t *batch, log_offset end)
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

static log_offset first_undecided(const struct rebuilt_log *s)
{
    log_offset first = RANGE_OPEN;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->open, &at)) != NULL;)
        if ((log_offset)(uintptr_t)slot->value - 1 < first)
            first = (log_offset)(uintptr_t)slot->value - 1;
    return first;
}

// The offsets from s->next to `to` cannot be read.
static void meet_gap(struct rebuilt_log *s, log_offset to)
{
    log_offset from = hmap_count(&s->open) > 0 ? first_undecided(s) : s->next;
    if (removed_ranges_next(&s->ranges, from) >= to) {
        s->next = to;
        return;
    }
    struct removed_ranges gap = {1, {{from, ++s->gaps > GAPS_MAX ? RANGE_OPEN : to}}};
    s->ranges = removed_ranges_without(&s->ranges, &gap);
    s->state = REBUILD_BEGINS_ANEW;
}

static void copy_instead(struct rebuilt_log *s)
{
    s->reading->must_be_copied = true;
    s->state = REBUILD_BEGINS_ANEW;
}

// Follows a batch as the rebuilt log has it. `first` is the lowest of its offsets in the ranges.
static void note_batch(struct rebuilt_log *s, const uint8_t *b, log_offset first)
{
    uint64_t producer = (uint64_t)batch_producer_id(b);
    if (batch_leader_epoch(b) < s->epoch || batch_leader_epoch(b) > EPOCH_MAX) {
        s->method = REBUILD_RENUMBERING;
        s->state = REBUILD_BEGINS_ANEW;
    }
    s->epoch = batch_leader_epoch(b);
    s->end = batch_next_offset(b);
    s->digest = hash_pair(b, BATCH_HEADER_BYTES, s->digest);
    if (batch_is_control(b))
        (void)hmap_remove_u64(&s->open, producer);
    else if (batch_is_transactional(b) && batch_count(b) > 0 && !hmap_get_u64(&s->open, producer))
        (void)hmap_put_u64(&s->open, producer, (void *)(uintptr_t)(first + 1));
}

static void copy_batch(struct rebuilt_log *s, struct slice batch)
{
    const uint8_t *b = batch.data;
    log_offset base = batch_base_offset(b), end = batch_next_offset(b);
    struct removed_ranges part = removed_ranges_within(&s->ranges, base, end);
    bool ends_transaction = batch_is_control(b) && hmap_get_u64(&s->open, (uint64_t)batch_producer_id(b));
    size_t start = s->batches.len;
    if (part.count == 0 && !ends_transaction)
        return;
    if (part.count == 0 || removed_ranges_size(&part) == end - base) {
        strbuf_add_slice(&s->batches, batch);
    } else if (add_part(s, b, removed_ranges_end(&part)) != 0) {
        meet_gap(s, end);
        return;
    }
    uint8_t *added = (uint8_t *)s->batches.data + start;
    if (part.count == 0)
        batch_set_base_offset(added, s->end);
    if (s->method == REBUILD_RENUMBERING)
        batch_set_leader_epoch(added, 0);
    note_batch(s, added, part.items[0].from);
}

static int link_batch(struct rebuilt_log *s, struct slice batch, struct errmsg *msg)
{
    note_batch(s, batch.data, batch_base_offset(batch.data));
    return s->state == REBUILD_LINKS_FILE ? plog_future_note_linked(s->log, batch, msg) : 0;
}

// ---- files ------------------------------------------------------------------------------------------------

// Whether offsets up to `to` may be absent. Compaction may since have removed a marker from a live segment.
static bool may_skip(const struct rebuilt_log *s, log_offset to)
{
    if (hmap_count(&s->open) > 0)
        return s->reading->is_sparse &&
               (!s->reading->is_live || removed_ranges_next(&s->ranges, to - 1) == to - 1);
    return s->reading->is_sparse || removed_ranges_next(&s->ranges, s->next) >= to;
}

static void skip_to(struct rebuilt_log *s, log_offset to)
{
    if (to > s->next && may_skip(s, to))
        s->next = to;
    else if (to > s->next)
        meet_gap(s, to);
}

// Adds the bytes that it has read to *bytes.
static int read_batch(struct rebuilt_log *s, size_t *bytes, struct errmsg *msg)
{
    struct slice b = {0};
    int found = segment_reader_next(&s->reader, &b), rc = 0;
    log_offset end = s->reading->end;
    *bytes += b.len;
    if (s->state == REBUILD_LINKS_FILE && (found == ERR_CORRUPT || s->reader.next > end)) {
        copy_instead(s);
    } else if (found == ERR_CORRUPT) {
        log_offset to = s->reader.damage.to < 0 || s->reader.damage.to > end ? end : s->reader.damage.to;
        if (to > s->next)
            meet_gap(s, to);
    } else if (found != 0 || batch_base_offset(b.data) >= end) {
        skip_to(s, end);
    } else if (s->reader.next > s->next) {
        skip_to(s, batch_base_offset(b.data));
        if (s->state == REBUILD_COPIES_FILE)
            copy_batch(s, b);
        else if (s->state == REBUILD_LINKS_FILE)
            rc = link_batch(s, b, msg);
        s->next = s->reader.next;
    }
    return rc;
}

static int append(struct rebuilt_log *s, time_ms now, struct errmsg *msg)
{
    if (s->batches.len > 0 && !kept_logs_admit(s->dir, s->copied_bytes, s->batches.len))
        return err_set(msg, ERR_NOSPACE, "%s is nearly full", log_dir_path(s->dir));
    int rc = plog_future_extend(s->log, strbuf_slice(&s->batches), s->ranges.items[0].from, now, msg);
    s->copied_bytes += s->batches.len;
    strbuf_clear(&s->batches);
    return rc;
}

static bool may_link(const struct rebuilt_log *s, const struct segment_file *f)
{
    struct removed_ranges part = removed_ranges_within(&s->ranges, f->base, f->end);
    return s->method == REBUILD_LINKING && !f->must_be_copied && s->reading_bytes > 0 && s->next == f->base &&
           removed_ranges_size(&part) == f->end - f->base && f->end - s->end <= INT32_MAX;
}

// Compaction may give a live segment's name to another file at any time, so the link is what is read.
static int link_file(struct rebuilt_log *s, char linked[LAYOUT_PATH_BYTES], time_ms now, struct errmsg *msg)
{
    int rc = append(s, now, msg);
    rc = rc ? rc : plog_future_link(s->log, s->reading->path, linked, now, msg);
    s->state = rc == 0 ? REBUILD_LINKS_FILE : REBUILD_BEGINS_ANEW;
    s->method = rc == ERR_UNSUPPORTED ? REBUILD_COPYING : s->method;
    return rc == ERR_UNSUPPORTED ? 0 : rc;
}

static int open_reader(struct rebuilt_log *s, const char *path, struct errmsg *msg)
{
    struct vfs *fs = log_dir_fs(s->dir);
    struct vfs_file *file = NULL;
    int rc = fs->ops->open(fs, path, VFS_READ | VFS_BACKGROUND, &file, msg);
    if (rc)
        return rc;
    segment_reader_fini(&s->reader);
    rc = fs->ops->size(file, &s->reading_bytes);
    rc = rc ? rc : segment_file_read(s->reading, file, &s->reader);
    vfs_file_unref(file);
    return rc;
}

static int begin_file(struct rebuilt_log *s, time_ms now, struct errmsg *msg)
{
    if (hmap_count(&s->open) == 0)
        s->next = removed_ranges_next(&s->ranges, s->next);
    const struct segment_file *found = segment_files_find(&s->files, s->next);
    if (!found) {
        meet_gap(s, first_found(&s->files, s->next));
        return 0;
    }
    char linked[LAYOUT_PATH_BYTES];
    s->reading = &s->files.items[found - s->files.items];
    s->state = REBUILD_COPIES_FILE;
    int rc = open_reader(s, found->path, msg);
    if (rc == 0 && may_link(s, found))
        rc = link_file(s, linked, now, msg);
    return rc == 0 && s->state == REBUILD_LINKS_FILE ? open_reader(s, linked, msg) : rc;
}

static int end_file(struct rebuilt_log *s, time_ms now, struct errmsg *msg)
{
    bool is_linked = s->state == REBUILD_LINKS_FILE;
    if (is_linked && (s->reading_bytes == 0 || segment_reader_at(&s->reader) != s->reading_bytes)) {
        copy_instead(s);
        return 0;
    }
    stop_reading(s);
    s->state = REBUILD_BETWEEN_FILES;
    return is_linked ? plog_roll(s->log, now, msg) : 0;
}

// ---- steps ------------------------------------------------------------------------------------------------

static bool is_over(const struct rebuilt_log *s)
{
    return s->state == REBUILD_BEGINS_ANEW || (s->state != REBUILD_LINKS_FILE && hmap_count(&s->open) == 0 &&
                                               s->next >= removed_ranges_end(&s->ranges));
}

static int build_some(struct rebuilt_log *s, time_ms now, struct errmsg *msg)
{
    int rc = 0;
    for (size_t bytes = 0; rc == 0 && bytes < STEP_BYTES && !is_over(s);) {
        if (s->batches.len >= APPEND_BYTES)
            rc = append(s, now, msg);
        else if (s->state == REBUILD_BETWEEN_FILES)
            rc = begin_file(s, now, msg);
        else if (s->next >= s->reading->end)
            rc = end_file(s, now, msg);
        else
            rc = read_batch(s, &bytes, msg);
    }
    if (rc || s->state == REBUILD_BEGINS_ANEW)
        return rc;
    if (s->batches.len > 0 || is_over(s))
        rc = append(s, now, msg);
    return rc ? rc : plog_flush_all(s->log, msg);
}

static struct rebuilt_offsets offsets_of(const struct rebuilt_log *s)
{
    struct removed_ranges lacks = removed_ranges_without(&s->wanted, &s->ranges);
    log_offset first = s->ranges.items[0].from, reach = removed_ranges_next(&lacks, first);
    return (struct rebuilt_offsets){.runs = s->ranges,
                                    .first = first,
                                    .reach = reach != RANGE_OPEN ? reach : removed_ranges_end(&s->ranges),
                                    .end = plog_end_offset(s->log),
                                    .epoch = s->epoch,
                                    .digest = (int64_t)((s->digest >> 1) | 1)};
}

int rebuilt_log_step(struct rebuilt_log *s, uint64_t process, time_ms now, struct rebuilt_offsets *out,
                     struct errmsg *msg)
{
    *out = (struct rebuilt_offsets){0};
    if (s->ranges.count == 0)
        return 0;
    int rc = s->log ? 0 : begin_log(s, now, msg);
    if (rc == 0)
        rc = build_some(s, now, msg);
    if (rc == 0 && s->state == REBUILD_BEGINS_ANEW)
        discard_log(s);
    if (rc || !s->log || !is_over(s))
        return rc ? rc : ERR_AGAIN;
    *out = offsets_of(s);
    return kept_log_fill(s->log, &s->name, process, msg);
}
