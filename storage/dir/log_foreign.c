// SPDX-License-Identifier: Apache-2.0
// Looks for what Kraft would misread.
//
// Reading every segment could take hours, so the inspection reads the start of each segment and the tail of
// the last. Those show every change of the message format that was not undone within one segment.
#include "storage/dir/log_foreign.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/legacy_message.h"
#include "storage/dir_file.h"
#include "storage/format/batch_scan.h"
#include "storage/format/checkpoint.h"
#include "storage/format/epoch_cache.h"
#include "storage/format/foreign.h"
#include "storage/format/partition_metadata.h"
#include "storage/dir/log_origin.h"
#include "storage/log/segment_list.h"

#define SEGMENT_HEAD_BYTES (64u << 10)       // inspected of every segment
#define UNKNOWN_BATCH_BYTES_MAX (128u << 20) // a longer one is taken for damage
#define INDEX_ENTRY_BYTES 8

struct inspection {
    struct vfs *fs;
    const char *dir;              // the log directory, or a partition's
    enum log_origin origin;       // of the log directory; ORIGIN_OTHER_STOPPED confirms a version
    bool converting;              // old messages and wide segments pass
    struct errmsg *msg;           // takes the first finding
    struct segment_list segments; // of a partition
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
    char *text = dir_file_read(in->fs, in->dir, name, &len);
    bool newer = text && len > at + 1 && memcmp(text, prefix, at) == 0 && text[at] >= '1' &&
                 text[at] <= '9' && (text[at + 1] == '\n' || text[at + 1] == '\r');
    if (newer && in->origin != ORIGIN_OTHER_STOPPED) {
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
    bool newer = in->origin == ORIGIN_OTHER_STOPPED && layout_join(path, in->dir, name) &&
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

// Whether a frame fits its place and has a magic above 2. The checksum of v2 does not cover the magic, so
// with a right checksum a bit has flipped.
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
    if (in->origin == ORIGIN_OTHER_STOPPED || size < BATCH_HEADER_BYTES)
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
    // second proof: the next segment's name.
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
    bool last = i + 1 == in->segments.count;
    struct segment_view s = {.base = in->segments.bases[i],
                             .next_base = last ? INT64_MAX : in->segments.bases[i + 1]};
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

// Looks for old messages in a compacted segment that is about to replace others.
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
    return 0;
}

bool log_foreign_is_replica(const char *name, bool is_dir, bool or_future)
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
    if (!log_foreign_is_replica(name, is_dir, true) || !layout_join(dir, top->dir, name))
        return 0;
    struct inspection in = {
        .fs = top->fs, .dir = dir, .origin = top->origin, .converting = top->converting, .msg = top->msg};
    int rc = in.fs->ops->list(in.fs, dir, check_file_cb, &in);
    if (rc == 0)
        rc = segment_list_read(in.fs, dir, &in.segments);
    if (rc == 0)
        rc = check_text_version(&in, PARTITION_METADATA_NAME, "version: ", is_partition_metadata);
    if (rc == 0)
        rc = check_text_version(&in, EPOCH_CACHE_NAME, "", is_epoch_file);
    for (unsigned i = 0; rc == 0 && i < in.segments.count; i++)
        rc = check_segment(&in, i);
    segment_list_fini(&in.segments);
    return rc == ERR_UNSUPPORTED ? rc : 0;
}

static int check_directory(struct vfs *fs, const char *path, bool converting, struct errmsg *msg)
{
    static const char *const checkpoints[] = {CHECKPOINT_RECOVERY_POINT, CHECKPOINT_HIGH_WATERMARK,
                                              CHECKPOINT_LOG_START, CHECKPOINT_CLEANER};
    struct inspection in = {
        .fs = fs, .dir = path, .origin = log_origin_of(fs, path), .converting = converting, .msg = msg};
    if (log_origin_is_kraft(in.origin))
        return 0;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < sizeof checkpoints / sizeof *checkpoints; i++)
        rc = check_text_version(&in, checkpoints[i], "", checkpoint_is_valid);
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
