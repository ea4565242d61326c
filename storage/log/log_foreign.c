// SPDX-License-Identifier: Apache-2.0
// Finds out who used a log directory last, and looks for what Kraft would misread.
//
// Reading every segment could take hours, so the inspection reads the start of each segment and the tail of
// the last. Those show every change of the message format that was not undone within one segment.
#include "storage/log/log_foreign.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "core/record/legacy_message.h"
#include "storage/format/batch_scan.h"
#include "storage/format/checkpoint.h"
#include "storage/format/clean_mark.h"
#include "storage/format/epoch_cache.h"
#include "storage/format/foreign.h"
#include "storage/format/partition_metadata.h"
#include "storage/format/text_scan.h"
#include "storage/log/log_dir_impl.h"
#include "storage/small_file.h"

#define SEGMENT_HEAD_BYTES (64u << 10)       // inspected of every segment
#define UNKNOWN_BATCH_BYTES_MAX (128u << 20) // a longer one is taken for damage
#define INDEX_ENTRY_BYTES 8
#define TIERING_CACHE_NAME "remote-log-index-cache"

// ---- who used the directory last
enum origin {
    ORIGIN_KRAFT,
    ORIGIN_UNCLEAR, // Kraft with damaged files, or other software after it
    ORIGIN_OTHER,   // Kafka killed, or Kafka after Kraft; also Kraft's first release
    ORIGIN_KAFKA,   // stopped cleanly, and never Kraft's: a version number is believed without a checksum
};

static bool exists(struct vfs *fs, const char *dir, const char *name)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    return layout_join(path, dir, name) && fs->ops->stat(fs, path, &st) == 0;
}

// NULL if it cannot be read; the caller frees it.
static char *read_file(struct vfs *fs, const char *dir, const char *name, size_t *len)
{
    char path[LAYOUT_PATH_BYTES], *text = NULL;
    *len = 0;
    return layout_join(path, dir, name) && small_file_read(fs, path, &text, len, NULL) == 0 ? text : NULL;
}

static uint32_t file_sum(struct vfs *fs, const char *dir, const char *name)
{
    size_t len;
    char *text = read_file(fs, dir, name, &len);
    uint32_t sum = text ? crc32c(text, len) : 0;
    mem_free(text);
    return sum;
}

static int skip_manifest_entry(void *data, const struct manifest_entry *e)
{
    return 0;
}

static bool manifest_is_current(struct vfs *fs, const char *dir)
{
    struct manifest_sums sums = {.recovery = file_sum(fs, dir, CHECKPOINT_RECOVERY_POINT),
                                 .watermark = file_sum(fs, dir, CHECKPOINT_HIGH_WATERMARK),
                                 .start = file_sum(fs, dir, CHECKPOINT_LOG_START)};
    size_t len;
    char *text = read_file(fs, dir, MANIFEST_NAME, &len);
    bool current = text && manifest_parse(slice_of(text, len), &sums, skip_manifest_entry, NULL, NULL) == 0;
    mem_free(text);
    return current;
}

static int skip_checkpoint_entry(void *data, const struct checkpoint_entry *e)
{
    return 0;
}

static bool is_checkpoint(struct slice text)
{
    return checkpoint_parse(text, skip_checkpoint_entry, NULL, NULL) == 0;
}

// Kafka rewrites this checkpoint every few seconds, without Kraft's checksum.
static bool has_foreign_checkpoint(struct vfs *fs, const char *dir)
{
    size_t len;
    char *text = read_file(fs, dir, CHECKPOINT_HIGH_WATERMARK, &len);
    bool foreign =
        text && checkpoint_lacks_checksum(slice_of(text, len)) && is_checkpoint(slice_of(text, len));
    mem_free(text);
    return foreign;
}

// Kraft writes the manifest and the mark at a clean stop, and removes both at its start. Kafka does so with
// the mark alone.
static enum origin origin_of(struct vfs *fs, const char *dir)
{
    bool manifest = exists(fs, dir, MANIFEST_NAME), clean = exists(fs, dir, CLEAN_MARK_NAME);
    if (manifest && manifest_is_current(fs, dir))
        return ORIGIN_KRAFT;
    if (!manifest && !exists(fs, dir, LOG_DIR_RESERVE_NAME) && !exists(fs, dir, LOG_DIR_DOUBT_NAME))
        return clean ? ORIGIN_KAFKA : ORIGIN_OTHER;
    if (has_foreign_checkpoint(fs, dir))
        return ORIGIN_OTHER;
    return manifest || clean ? ORIGIN_UNCLEAR : ORIGIN_KRAFT;
}

struct inspection {
    struct vfs *fs;
    const char *dir;    // the log directory, or a partition's
    enum origin origin; // of the log directory
    bool converting;    // old messages and wide segments pass
    struct errmsg *msg; // takes the first finding
    log_offset *bases;  // of a partition's segments
    unsigned count, cap;
};

static int found(const struct inspection *in, enum foreign_kind kind, const char *name)
{
    char path[LAYOUT_PATH_BYTES];
    return foreign_error(in->msg, kind, layout_join(path, in->dir, name) ? path : name);
}

// ---- versions of small files
static bool is_epoch_file(struct slice text)
{
    struct epoch_cache epochs;
    epoch_cache_init(&epochs);
    bool good = epoch_cache_parse(&epochs, text, NULL) == 0;
    epoch_cache_fini(&epochs);
    return good;
}

static bool is_partition_metadata(struct slice text)
{
    struct uuid id;
    return partition_metadata_parse(text, &id, NULL) == 0;
}

// The first line is `prefix` and a digit. If a 0 there makes the file good, a bit may have flipped instead.
static int check_text_version(const struct inspection *in, const char *name, const char *prefix,
                              bool (*is_good)(struct slice text))
{
    size_t len, at = strlen(prefix);
    char *text = read_file(in->fs, in->dir, name, &len);
    bool newer = text && len > at + 1 && memcmp(text, prefix, at) == 0 && text[at] >= '1' &&
                 text[at] <= '9' && (text[at + 1] == '\n' || text[at + 1] == '\r');
    if (newer && in->origin != ORIGIN_KAFKA) {
        text[at] = '0';
        newer = !is_good(slice_of(text, len));
    }
    mem_free(text);
    return newer ? found(in, FOREIGN_NEWER_FORMAT, name) : 0;
}

// Reads `len` bytes from the start of a file, or from its end.
static bool read_edge(struct vfs *fs, const char *path, bool from_end, uint8_t *out, size_t len)
{
    struct vfs_file *file;
    if (fs->ops->open(fs, path, VFS_READ, &file, NULL) != 0)
        return false;
    uint64_t size = 0;
    size_t got = 0;
    bool ok = fs->ops->size(file, &size) == 0 && size >= len &&
              fs->ops->pread(file, out, len, from_end ? size - len : 0, &got) == 0 && got == len;
    vfs_file_unref(file);
    return ok;
}

// Producer snapshots and transaction indexes start with a version that no checksum covers.
static int check_binary_version(const struct inspection *in, const char *name, uint16_t known)
{
    char path[LAYOUT_PATH_BYTES];
    uint8_t version[2];
    bool newer = in->origin == ORIGIN_KAFKA && layout_join(path, in->dir, name) &&
                 read_edge(in->fs, path, false, version, sizeof version) && bytes_load_be16(version) > known;
    return newer ? found(in, FOREIGN_NEWER_FORMAT, name) : 0;
}

// ---- segments
struct segment_view {
    char path[LAYOUT_PATH_BYTES];
    struct vfs_file *file;
    uint64_t size;
    log_offset base, next_base; // next_base is INT64_MAX for the last segment
};

static bool read_at(const struct segment_view *s, uint8_t *out, size_t len, uint64_t pos)
{
    size_t got = 0;
    return s->file->fs->ops->pread(s->file, out, len, pos, &got) == 0 && got == len;
}

// A frame that fits its place, with a magic above 2. The checksum of v2 does not cover the magic, so if that
// checksum is right a bit has flipped.
static bool is_newer_batch(const struct inspection *in, const struct segment_view *s, uint64_t pos,
                           log_offset next)
{
    uint8_t head[LEGACY_HEAD_BYTES];
    if (!read_at(s, head, sizeof head, pos) || (int8_t)batch_magic(head) <= BATCH_MAGIC ||
        batch_length(head) < LEGACY_HEAD_BYTES)
        return false;
    size_t size = batch_size(head);
    if (size > s->size - pos || size > UNKNOWN_BATCH_BYTES_MAX || batch_base_offset(head) < next ||
        batch_base_offset(head) >= s->next_base || batch_base_offset(head) - s->base > INT32_MAX)
        return false;
    if (in->origin == ORIGIN_KAFKA || size < BATCH_HEADER_BYTES)
        return true;
    uint8_t *batch = mem_alloc(size);
    bool newer = read_at(s, batch, size, pos) && batch_check_crc(batch, NULL) != 0;
    mem_free(batch);
    return newer;
}

// Walks the batches that start in [from, to).
static int walk(const struct inspection *in, const struct segment_view *s, uint64_t from, uint64_t to)
{
    struct batch_scan scan;
    batch_scan_init(&scan, s->file, from, s->size, NULL, SEGMENT_HEAD_BYTES);
    const uint8_t *b;
    size_t len;
    log_offset next = s->base;
    unsigned wide = 0; // batches that an index cannot hold
    int rc = 0;
    while (scan.pos < to && (rc = batch_scan_header(&scan, &b, &len)) == 0) {
        if (batch_base_offset(b) < next ||
            batch_base_offset(b) >= s->next_base - batch_last_offset_delta(b)) {
            wide = 0; // offsets out of order are damage
            break;
        }
        wide += batch_last_offset(b) - s->base > INT32_MAX || scan.pos > INT32_MAX;
        next = batch_next_offset(b);
        batch_scan_skip(&scan, len);
    }
    uint64_t pos = scan.pos;
    batch_scan_fini(&scan);
    bool unreadable = rc == ERR_CORRUPT || rc == ERR_AGAIN;
    if (unreadable && foreign_old_message_at(s->file, pos, s->size) > 0)
        return in->converting ? 0 : foreign_error(in->msg, FOREIGN_OLD_MESSAGES, s->path);
    if (unreadable && is_newer_batch(in, s, pos, next))
        return foreign_error(in->msg, FOREIGN_NEWER_FORMAT, s->path);
    // No checksum covers a base offset, so where Kraft may have written last, a single wide batch needs a
    // witness: the next segment's name.
    if (wide > 1 || (wide == 1 && (s->next_base < INT64_MAX || in->origin != ORIGIN_UNCLEAR)))
        return in->converting ? 0 : foreign_error(in->msg, FOREIGN_WIDE_SEGMENT, s->path);
    return 0;
}

// The position in the last entry of the offset index; 0 if there is none, or the index is not trimmed.
static uint64_t tail_position(const struct inspection *in, const struct segment_view *s)
{
    char path[LAYOUT_PATH_BYTES];
    uint8_t entry[INDEX_ENTRY_BYTES];
    if (!layout_path(path, in->dir, s->base, LAYOUT_INDEX, LAYOUT_PLAIN) ||
        !read_edge(in->fs, path, true, entry, sizeof entry))
        return 0;
    uint64_t pos = bytes_load_be32(entry + 4);
    return pos < s->size ? pos : 0;
}

static int check_segment(const struct inspection *in, unsigned i)
{
    bool last = i + 1 == in->count;
    struct segment_view s = {.base = in->bases[i], .next_base = last ? INT64_MAX : in->bases[i + 1]};
    if (!layout_path(s.path, in->dir, s.base, LAYOUT_LOG, LAYOUT_PLAIN) ||
        in->fs->ops->open(in->fs, s.path, VFS_READ, &s.file, NULL) != 0)
        return 0;
    int rc = 0;
    if (in->fs->ops->size(s.file, &s.size) == 0) {
        bool may_be_wide = s.size > INT32_MAX || (!last && s.next_base - s.base > INT32_MAX);
        uint64_t tail = last ? tail_position(in, &s) : s.size;
        bool whole = may_be_wide || tail <= SEGMENT_HEAD_BYTES;
        rc = walk(in, &s, 0, whole ? s.size : SEGMENT_HEAD_BYTES);
        if (rc == 0 && last && !whole)
            rc = walk(in, &s, tail, s.size);
    }
    vfs_file_unref(s.file);
    return rc;
}

// A compacted segment that is about to replace others.
static int check_swap(const struct inspection *in, const char *name)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_file *file;
    uint64_t size;
    if (!layout_join(path, in->dir, name) || in->fs->ops->open(in->fs, path, VFS_READ, &file, NULL) != 0)
        return 0;
    bool old = in->fs->ops->size(file, &size) == 0 && foreign_old_message_at(file, 0, size) > 0;
    vfs_file_unref(file);
    return old ? foreign_error(in->msg, FOREIGN_OLD_MESSAGES, path) : 0;
}

// ---- the directory
static int check_file_cb(void *data, const char *name, bool is_dir)
{
    struct inspection *in = data;
    struct layout_name file = layout_parse(name);
    if (!is_dir && file.kind == LAYOUT_LOG && file.state == LAYOUT_SWAP)
        return in->converting ? 0 : check_swap(in, name);
    if (is_dir || file.state != LAYOUT_PLAIN)
        return 0;
    if (file.kind == LAYOUT_SNAPSHOT || file.kind == LAYOUT_TXNINDEX)
        return check_binary_version(in, name, file.kind == LAYOUT_SNAPSHOT ? 1 : 0);
    if (file.kind != LAYOUT_LOG)
        return 0;
    if (in->count == in->cap) {
        in->cap = in->cap ? 2 * in->cap : 16;
        in->bases = mem_realloc(in->bases, in->cap * sizeof *in->bases);
    }
    in->bases[in->count++] = file.offset;
    return 0;
}

static int compare_offsets(const void *a, const void *b)
{
    log_offset x = *(const log_offset *)a, y = *(const log_offset *)b;
    return (x > y) - (x < y);
}

static int list_segments(struct inspection *in)
{
    int rc = in->fs->ops->list(in->fs, in->dir, check_file_cb, in);
    if (in->count > 0)
        qsort(in->bases, in->count, sizeof *in->bases, compare_offsets);
    return rc;
}

// The metadata log has its own check (raft/kafka_quorum.h).
static bool is_replica(const char *name, bool is_dir, bool or_future)
{
    char topic[250];
    partition_id partition;
    enum log_dir_kind kind;
    return is_dir && log_dir_parse_name(name, topic, &partition, &kind) &&
           (kind == LOG_DIR_PARTITION || (or_future && kind == LOG_DIR_FUTURE)) &&
           strcmp(topic, "__cluster_metadata") != 0;
}

static int check_partition_cb(void *data, const char *name, bool is_dir)
{
    const struct inspection *top = data;
    char dir[LAYOUT_PATH_BYTES];
    if (!is_replica(name, is_dir, true) || !layout_join(dir, top->dir, name))
        return 0;
    struct inspection in = {
        .fs = top->fs, .dir = dir, .origin = top->origin, .converting = top->converting, .msg = top->msg};
    int rc = list_segments(&in);
    if (rc == 0)
        rc = check_text_version(&in, PARTITION_METADATA_NAME, "version: ", is_partition_metadata);
    if (rc == 0)
        rc = check_text_version(&in, EPOCH_CACHE_NAME, "", is_epoch_file);
    for (unsigned i = 0; rc == 0 && i < in.count; i++)
        rc = check_segment(&in, i);
    mem_free(in.bases);
    return rc == ERR_UNSUPPORTED ? rc : 0;
}

static int check_directory(struct vfs *fs, const char *path, bool converting, struct errmsg *msg)
{
    static const char *const checkpoints[] = {CHECKPOINT_RECOVERY_POINT, CHECKPOINT_HIGH_WATERMARK,
                                              CHECKPOINT_LOG_START, CHECKPOINT_CLEANER};
    struct inspection in = {
        .fs = fs, .dir = path, .origin = origin_of(fs, path), .converting = converting, .msg = msg};
    if (in.origin == ORIGIN_KRAFT)
        return 0;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < sizeof checkpoints / sizeof *checkpoints; i++)
        rc = check_text_version(&in, checkpoints[i], "", is_checkpoint);
    if (rc == 0)
        rc = fs->ops->list(fs, path, check_partition_cb, &in);
    return rc == ERR_UNSUPPORTED ? rc : 0;
}

int log_foreign_check(struct vfs *fs, const char *path, struct errmsg *msg)
{
    return check_directory(fs, path, false, msg);
}

int log_foreign_check_versions(struct vfs *fs, const char *path, struct errmsg *msg)
{
    return check_directory(fs, path, true, msg);
}

// ---- tiered partitions
bool log_foreign_had_tiering(struct vfs *fs, const char *path)
{
    return exists(fs, path, TIERING_CACHE_NAME);
}

bool log_foreign_is_held(const struct log_dir *d, const char *name)
{
    return hmap_get(&d->held, slice_str(name)) != NULL;
}

// Kafka trims the leader epochs to the log start, and only a tiered log starts before its first segment.
// `start` is the partition's checkpointed log start, or -1.
static int is_tiered(struct vfs *fs, const char *log_dir, const char *name, log_offset start, bool *tiered)
{
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES], *text = NULL;
    size_t len = 0;
    *tiered = false;
    if (!layout_join(dir, log_dir, name) || !layout_join(path, dir, EPOCH_CACHE_NAME))
        return 0;
    struct inspection in = {.fs = fs, .dir = dir, .origin = ORIGIN_UNCLEAR, .converting = true};
    int rc = list_segments(&in);
    log_offset first = in.count > 0 ? in.bases[0] : 0;
    mem_free(in.bases);
    if (rc == 0 && first > 0 && start < first)
        rc = small_file_read(fs, path, &text, &len, NULL);
    struct epoch_cache epochs;
    epoch_cache_init(&epochs);
    *tiered = rc == 0 && text && epoch_cache_parse(&epochs, slice_of(text, len), NULL) == 0 &&
              epochs.count > 0 && epochs.list[0].start < first;
    epoch_cache_fini(&epochs);
    mem_free(text);
    return rc == ERR_NOTFOUND ? 0 : rc;
}

struct tiered_listing {
    struct vfs *fs;
    const char *path;
    struct hmap starts; // of struct log_dir_saved
    void (*each)(void *data, const char *name);
    void *data;
};

static int note_start_cb(void *data, const struct checkpoint_entry *e)
{
    char name[LOG_DIR_NAME_BYTES];
    int n = snprintf(name, sizeof name, SLICE_FMT "-%d", SLICE_ARG(e->topic), (int)e->partition);
    if (n > 0 && n < (int)sizeof name)
        log_dir__obtain(data, name, e->topic.len, e->partition)->start = e->offset;
    return 0;
}

static int list_tiered_cb(void *data, const char *name, bool is_dir)
{
    const struct tiered_listing *l = data;
    const struct log_dir_saved *saved = hmap_get(&l->starts, slice_str(name));
    bool tiered = false;
    int rc = is_replica(name, is_dir, false)
                 ? is_tiered(l->fs, l->path, name, saved ? saved->start : -1, &tiered)
                 : 0;
    if (tiered)
        l->each(l->data, name);
    return rc;
}

int log_foreign_list_tiered(struct vfs *fs, const char *path, void (*each)(void *data, const char *name),
                            void *data)
{
    if (origin_of(fs, path) == ORIGIN_KRAFT)
        return 0;
    struct tiered_listing l = {.fs = fs, .path = path, .each = each, .data = data};
    hmap_init(&l.starts, HMAP_SLICE);
    size_t len;
    char *text = read_file(fs, path, CHECKPOINT_LOG_START, &len);
    if (text)
        (void)checkpoint_parse(slice_of(text, len), note_start_cb, &l.starts, NULL);
    mem_free(text);
    int rc = fs->ops->list(fs, path, list_tiered_cb, &l);
    log_dir__map_clear(&l.starts);
    hmap_fini(&l.starts);
    return rc;
}

static int hold_if_tiered(struct log_dir *d, const char *name)
{
    const struct log_dir_saved *saved = hmap_get(&d->saved, slice_str(name));
    bool tiered = false;
    int rc = log_foreign_is_held(d, name)
                 ? 0
                 : is_tiered(d->fs, d->path, name, saved ? saved->start : -1, &tiered);
    if (tiered) {
        struct log_dir_saved *held = log_dir__obtain(&d->held, name, (size_t)(strrchr(name, '-') - name),
                                                     (partition_id)strtol(strrchr(name, '-') + 1, NULL, 10));
        held->recovery = saved && saved->recovery > 0 ? saved->recovery : 0;
        held->watermark = saved && saved->watermark > 0 ? saved->watermark : 0;
        held->start = saved ? saved->start : -1;
    }
    return rc;
}

static int hold_cb(void *data, const char *name, bool is_dir)
{
    return is_replica(name, is_dir, false) ? hold_if_tiered(data, name) : 0;
}

static int hold_listed(struct log_dir *d, struct slice list)
{
    int rc = 0;
    for (struct slice line; rc == 0 && text_line(&list, &line);) {
        char *name = slice_dup_str(line);
        rc = hold_cb(d, name, true);
        mem_free(name);
    }
    return rc;
}

static int write_list(struct log_dir *d, const char *path, struct errmsg *msg)
{
    struct strbuf list;
    strbuf_init(&list);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&d->held, &at)) != NULL;)
        strbuf_printf(&list, "%s\n", ((const struct log_dir_saved *)slot->value)->name);
    int rc = small_file_replace(d->fs, path, strbuf_slice(&list), true, msg);
    strbuf_fini(&list);
    return rc;
}

int log_foreign__hold(struct log_dir *d, bool tiering, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], *list = NULL;
    size_t len = 0;
    log_dir__path(d, LOG_FOREIGN_LIST_NAME, path);
    int rc = small_file_read(d->fs, path, &list, &len, NULL);
    bool listed = rc == 0;
    if (listed) {
        rc = hold_listed(d, slice_of(list, len));
        mem_free(list);
    } else if (rc == ERR_NOTFOUND) {
        rc = 0;
    }
    if (rc == 0 && tiering && origin_of(d->fs, d->path) != ORIGIN_KRAFT)
        rc = d->fs->ops->list(d->fs, d->path, hold_cb, d);
    if (rc)
        return err_set(msg, rc, "cannot look for tiered partitions in %s: %s", d->path, err_text(rc));
    if (hmap_count(&d->held) > 0)
        return write_list(d, path, msg);
    return listed ? small_file_remove(d->fs, path, msg) : 0;
}
