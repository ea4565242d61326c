// SPDX-License-Identifier: Apache-2.0
// Rewrites one segment as one or more pieces, and swaps them in.
//
//   1. write and sync each piece as *.cleaned, with its indexes; the first has the segment's name
//   2. remove the log's `checksums` file and sync the directory
//   3. rename the files to *.swap, the last piece first; the first piece's .log commits the swap
//   4. log_files_list removes the old segment and strips .swap, as it would after a crash
//
// Each message, compressed or not, becomes one batch with the same codec. Replicas that convert separately
// thus keep the same batch boundaries, which replication and truncation rely on. A converted batch has no
// producer, and the last leader epoch in front of it, or 0: a Kafka follower refuses a batch without one.
// Records from v0 have the timestamp -1.
//
// The result is split at 1 GiB and wherever an offset would not fit. The first piece keeps the segment's name
// even if it is empty, and all get the old file's modification time.
#include "storage/convert/log_convert.h"

#include "core/base/mem.h"
#include "core/record/legacy_convert.h"
#include "storage/format/batch_scan.h"
#include "storage/format/checksums.h"
#include "storage/format/sparse_index.h"
#include "storage/format/txn_index.h"
#include "storage/log/log_files.h"
#include "storage/log/segment.h"
#include "storage/small_file.h"

#define WRITE_BYTES (1U << 20)

struct conversion {
    const struct convert_options *o;
    const struct convert_segment *source;
    struct segment_place at;
    char path[LAYOUT_PATH_BYTES]; // of the old segment
    bool dry_run;
    bool indexed;             // the pieces get indexes; otherwise the broker rebuilds all three
    struct txn_index aborted; // of the old segment
    struct legacy_converter converter;
    log_offset next;    // behind the last batch
    leader_epoch epoch; // for old messages
    log_offset *pieces; // their base offsets; the last one is being written
    unsigned count;
    struct vfs_file *file;     // of the last piece; NULL once it is finished
    uint64_t size;             // of that piece, with `buffer`
    struct strbuf buffer;      // its unwritten end
    struct sparse_index index; // its indexes
};

static int remove_named(struct vfs *fs, const char *dir, const char *name, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    return layout_join(path, dir, name) ? small_file_remove(fs, path, msg)
                                        : err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
}

// That file describes the old segments, beside which the new ones would look damaged.
static int forget_checksums(const struct segment_place *at, struct errmsg *msg)
{
    int rc = remove_named(at->fs, at->dir, CHECKSUMS_NAME, msg);
    return rc ? rc : segment_sync_names(at, msg);
}

static int clear_up(const struct segment_place *at, struct errmsg *msg)
{
    struct log_files files;
    int rc = log_files_list(at->fs, at->dir, &files, msg);
    if (rc)
        return rc;
    log_files_fini(&files);
    rc = remove_named(at->fs, at->dir, LOG_UNSETTLED_NAME, msg);
    return rc ? rc : segment_sync_names(at, msg);
}

int log_convert_settle(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    struct segment_place at = segment_place_of(fs, NULL, dir);
    int rc = forget_checksums(&at, msg);
    return rc ? rc : clear_up(&at, msg);
}

// ---- writing the pieces
static log_offset piece_base(const struct conversion *c)
{
    return c->pieces[c->count - 1];
}

static int write_failed(const struct conversion *c, int rc, enum layout_kind kind, struct errmsg *msg)
{
    return rc ? err_set(msg, rc, "cannot write %s/%020lld%s.cleaned: %s", c->at.dir, (long long)piece_base(c),
                        layout_suffix[kind], err_text(rc))
              : 0;
}

static int create_file(const struct conversion *c, enum layout_kind kind, struct vfs_file **file)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_path(path, c->at.dir, piece_base(c), kind, LAYOUT_CLEANED))
        return ERR_TOO_LARGE;
    return c->at.fs->ops->open(c->at.fs, path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, file, NULL);
}

// Syncs a complete file and closes it, unless `rc` says that writing it has failed.
static int finish_file(const struct conversion *c, enum layout_kind kind, struct vfs_file *file, int rc)
{
    char path[LAYOUT_PATH_BYTES];
    if (rc == 0 && c->o->inherit && layout_path(path, c->at.dir, piece_base(c), kind, LAYOUT_CLEANED))
        rc = c->o->inherit(c->path, path);
    rc = rc ? rc : file->fs->ops->sync(file);
    vfs_file_unref(file);
    return rc;
}

static int write_buffer(struct conversion *c)
{
    struct iovec iov = {c->buffer.data, c->buffer.len};
    uint64_t pos = c->size - iov.iov_len;
    int rc = iov.iov_len > 0 ? c->at.fs->ops->pwritev(c->file, &iov, 1, pos) : 0;
    strbuf_clear(&c->buffer);
    return rc ? rc : vfs_pace_writes(c->file, pos, iov.iov_len);
}

static void encode_aborted(const struct conversion *c, uint8_t **data, size_t *len)
{
    struct txn_index own = {0};
    for (const struct txn_index_entry *e = c->aborted.list; e && e < c->aborted.list + c->aborted.count; e++)
        if (e->last_offset >= piece_base(c) && e->last_offset < c->next)
            txn_index_add(&own, e);
    txn_index_encode(&own, data, len);
    txn_index_fini(&own);
}

static int write_index(struct conversion *c, enum layout_kind kind, struct errmsg *msg)
{
    uint8_t *data;
    size_t len;
    if (kind == LAYOUT_INDEX)
        sparse_index_encode_offsets(&c->index, &data, &len);
    else if (kind == LAYOUT_TIMEINDEX)
        sparse_index_encode_times(&c->index, &data, &len);
    else
        encode_aborted(c, &data, &len);
    struct vfs_file *file;
    bool wanted = len > 0 || kind != LAYOUT_TXNINDEX;
    int rc = wanted ? create_file(c, kind, &file) : 0;
    if (wanted && rc == 0) {
        struct iovec iov = {data, len};
        rc = finish_file(c, kind, file, len > 0 ? file->fs->ops->pwritev(file, &iov, 1, 0) : 0);
    }
    mem_free(data);
    return write_failed(c, rc, kind, msg);
}

static int begin_piece(struct conversion *c, log_offset base, struct errmsg *msg)
{
    c->pieces = mem_realloc(c->pieces, (c->count + 1) * sizeof *c->pieces);
    c->pieces[c->count++] = base;
    c->size = 0;
    sparse_index_clear(&c->index);
    struct vfs_file *file;
    int rc = create_file(c, LAYOUT_LOG, &file);
    c->file = rc ? NULL : file;
    return write_failed(c, rc, LAYOUT_LOG, msg);
}

static int finish_piece(struct conversion *c, struct errmsg *msg)
{
    int rc = write_failed(c, finish_file(c, LAYOUT_LOG, c->file, write_buffer(c)), LAYOUT_LOG, msg);
    c->file = NULL;
    sparse_index_close(&c->index, piece_base(c));
    for (enum layout_kind kind = LAYOUT_INDEX; rc == 0 && c->indexed && kind <= LAYOUT_TXNINDEX; kind++)
        rc = write_index(c, kind, msg);
    return rc;
}

// Pieces follow each other without a gap where they can, as appended segments do (log_gaps.c).
static int write_batch(struct conversion *c, struct slice batch, struct errmsg *msg)
{
    log_offset last = batch_last_offset(batch.data);
    int rc = 0;
    if (last - piece_base(c) > INT32_MAX || (c->size > 0 && c->size + batch.len > c->o->segment_bytes)) {
        rc = finish_piece(c, msg);
        rc = rc ? rc
                : begin_piece(c, last - c->next > INT32_MAX ? batch_base_offset(batch.data) : c->next, msg);
    }
    if (rc)
        return rc;
    sparse_index_note(&c->index, piece_base(c), c->o->index_interval_bytes, c->size, batch.len, last,
                      batch_max_timestamp(batch.data));
    strbuf_add_slice(&c->buffer, batch);
    c->size += batch.len;
    return c->buffer.len < WRITE_BYTES ? 0 : write_failed(c, write_buffer(c), LAYOUT_LOG, msg);
}

// ---- reading the old segment
// The entry at the scan's position as a verified batch; *size is its length in the file.
//
// Old messages take the last epoch in front of them, because a log's epochs must never fall. Without one they
// take 0: a Kafka follower refuses a batch that has no epoch.
static int read_batch(struct conversion *c, struct batch_scan *scan, struct slice *batch, size_t *size,
                      struct errmsg *msg)
{
    const uint8_t *b;
    int rc = batch_scan_whole(scan, &b, size);
    if (rc == 0) {
        *batch = slice_of(b, *size);
        return batch_check_crc(b, msg);
    }
    if (rc == ERR_CORRUPT || rc == ERR_AGAIN)
        rc = batch_scan_legacy(scan, &b, size);
    if (rc == ERR_CORRUPT || rc == ERR_AGAIN)
        return err_set(msg, ERR_CORRUPT, "no complete batch or message starts there");
    if (rc)
        return err_set(msg, rc, "%s", err_text(rc));
    // A follower that started its log over may have begun it inside a compressed message.
    log_offset from = c->source->first && scan->pos == 0 ? c->source->base : 0;
    return legacy_convert(&c->converter, slice_of(b, *size), from, c->epoch, batch, msg);
}

static int check_order(const struct conversion *c, const uint8_t *batch, struct errmsg *msg)
{
    log_offset base = batch_base_offset(batch);
    if (base < c->next || base >= c->source->end - batch_last_offset_delta(batch))
        return err_set(msg, ERR_CORRUPT, "offset %lld is out of order", (long long)base);
    return 0;
}

static int copy_batches(struct conversion *c, struct batch_scan *scan, struct errmsg *msg)
{
    while (scan->pos < scan->end) {
        struct slice batch = SLICE_NULL;
        size_t size;
        int rc = read_batch(c, scan, &batch, &size, msg);
        rc = rc ? rc : check_order(c, batch.data, msg);
        if (rc)
            err_prefix(msg, "%s at byte %llu", c->path, (unsigned long long)scan->pos);
        else if (!c->dry_run)
            rc = write_batch(c, batch, msg);
        if (rc)
            return rc;
        c->next = batch_next_offset(batch.data);
        if (batch_leader_epoch(batch.data) >= 0)
            c->epoch = batch_leader_epoch(batch.data);
        batch_scan_skip(scan, size);
        if (c->o->progress)
            c->o->progress(c->o->data, size);
    }
    return 0;
}

static int copy_segment(struct conversion *c, struct errmsg *msg)
{
    struct vfs_file *file;
    uint64_t size;
    int rc = c->at.fs->ops->open(c->at.fs, c->path, VFS_READ, &file, msg);
    if (rc)
        return rc;
    rc = file->fs->ops->size(file, &size);
    if (rc == 0) {
        struct batch_scan scan;
        batch_scan_init(&scan, file, 0, size, NULL, BATCH_SCAN_LONG_BYTES);
        rc = copy_batches(c, &scan, msg);
        batch_scan_fini(&scan);
    } else {
        (void)err_set(msg, rc, "cannot read %s: %s", c->path, err_text(rc));
    }
    vfs_file_unref(file);
    return rc;
}

// A missing offset index tells both brokers that the transaction index may be missing too.
static void load_aborted(struct conversion *c)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    int rc = txn_index_load(&c->aborted, c->at.fs, c->at.dir, c->source->base, NULL);
    c->indexed = (rc == 0 || rc == ERR_NOTFOUND) &&
                 layout_path(path, c->at.dir, c->source->base, LAYOUT_INDEX, LAYOUT_PLAIN) &&
                 c->at.fs->ops->stat(c->at.fs, path, &st) == 0;
}

// ---- the swap
static int commit(const struct conversion *c, struct errmsg *msg)
{
    int rc = forget_checksums(&c->at, msg);
    for (unsigned i = c->count; rc == 0 && i-- > 0;) {
        for (int kind = LAYOUT_TXNINDEX; rc == 0 && kind >= LAYOUT_LOG; kind--) {
            if (i == 0 && kind == LAYOUT_LOG)
                rc = segment_sync_names(&c->at, msg);
            rc = rc ? rc
                    : segment_rename_file(c->pieces[i], &c->at, (enum layout_kind)kind, LAYOUT_CLEANED,
                                          LAYOUT_SWAP, msg);
            rc = rc == ERR_NOTFOUND && kind != LAYOUT_LOG ? 0 : rc;
        }
    }
    return rc;
}

static int replace_segment(struct conversion *c, struct errmsg *msg)
{
    load_aborted(c);
    int rc = begin_piece(c, c->source->base, msg);
    rc = rc ? rc : copy_segment(c, msg);
    rc = rc ? rc : finish_piece(c, msg);
    if (c->file)
        vfs_file_unref(c->file);
    if (rc == 0) {
        rc = commit(c, msg);
        return rc ? rc : clear_up(&c->at, msg);
    }
    for (unsigned i = c->count; i-- > 0;) // what stays is removed by the next start
        (void)segment_remove_files(c->pieces[i], &c->at, LAYOUT_CLEANED, false);
    return rc;
}

int log_convert_segment(const struct convert_options *o, const char *dir, const struct convert_segment *s,
                        bool dry_run, struct errmsg *msg)
{
    struct conversion c = {.o = o,
                           .source = s,
                           .at = segment_place_of(o->fs, NULL, dir),
                           .dry_run = dry_run,
                           .next = s->base,
                           .epoch = s->epoch};
    if (!layout_path(c.path, dir, s->base, LAYOUT_LOG, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    legacy_converter_init(&c.converter);
    sparse_index_init(&c.index);
    int rc = dry_run ? copy_segment(&c, msg) : replace_segment(&c, msg);
    legacy_converter_fini(&c.converter);
    sparse_index_fini(&c.index);
    txn_index_fini(&c.aborted);
    strbuf_fini(&c.buffer);
    mem_free(c.pieces);
    return rc;
}
