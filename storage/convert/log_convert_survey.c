// SPDX-License-Identifier: Apache-2.0
// Finds the segments of a log that must be converted.
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/legacy_message.h"
#include "storage/format/batch_scan.h"
#include "storage/layout.h"
#include "storage/convert/log_convert.h"
#include "storage/log/segment_list.h"

#define MESSAGE_GROWTH_BYTES 56 // a batch header and a record's lengths, less the fields of a v0 message
#define PROGRESS_STEP_BYTES (4U << 20)

// What one segment holds.
struct contents {
    uint64_t size;         // bytes
    uint64_t old_messages; // with a good checksum
    uint64_t compressed;   // bytes of those that are compressed
    log_offset last;       // highest offset so far
    bool wide;             // an index cannot hold it
    bool damaged;          // some bytes are no batch or message, or are out of order
};

uint64_t log_convert_size(struct vfs *fs, const char *dir)
{
    struct segment_list l;
    uint64_t bytes = 0;
    (void)segment_list_read(fs, dir, &l);
    for (unsigned i = 0; i < l.count; i++) {
        char path[LAYOUT_PATH_BYTES];
        struct vfs_stat st;
        if (layout_path(path, dir, l.bases[i], LAYOUT_LOG, LAYOUT_PLAIN) && fs->ops->stat(fs, path, &st) == 0)
            bytes += st.size;
    }
    segment_list_fini(&l);
    return bytes;
}

// An offset that a later one contradicts was raised by damage, and does not make the segment wide.
static void note_offsets(struct contents *c, const struct convert_segment *s, log_offset first, int32_t delta)
{
    bool fits = first >= s->base && first < s->end - delta;
    c->damaged |= !fits || first <= c->last;
    if (fits)
        c->last = first + delta;
}

static int read_entry(struct batch_scan *scan, const struct convert_segment *s, struct contents *c,
                      leader_epoch *epoch)
{
    const uint8_t *b;
    size_t size;
    int rc = batch_scan_header(scan, &b, &size);
    if (rc == 0) {
        note_offsets(c, s, batch_base_offset(b), batch_last_offset_delta(b));
        *epoch = batch_leader_epoch(b) >= 0 ? batch_leader_epoch(b) : *epoch;
    } else if ((rc == ERR_CORRUPT || rc == ERR_AGAIN) && (rc = batch_scan_legacy(scan, &b, &size)) == 0) {
        bool valid = legacy_message_is_valid(b, size);
        c->damaged |= !valid;
        c->old_messages += valid;
        c->compressed += b[LEGACY_HEAD_BYTES] & BATCH_CODEC_MASK ? size : 0;
        if (valid)
            note_offsets(c, s, batch_base_offset(b), 0);
    }
    if (rc)
        return rc;
    c->wide = scan->pos > INT32_MAX || c->last - s->base > INT32_MAX;
    batch_scan_skip(scan, size);
    return 0;
}

static void report(const struct convert_options *o, uint64_t *reported, uint64_t pos)
{
    if (o->progress)
        o->progress(o->data, pos - *reported);
    *reported = pos;
}

// *epoch ends as that of the last batch that has one.
static int read_segment(const struct convert_options *o, const char *path, const struct convert_segment *s,
                        struct contents *c, leader_epoch *epoch)
{
    struct vfs_file *file;
    int rc = o->fs->ops->open(o->fs, path, VFS_READ, &file, NULL);
    if (rc)
        return rc == ERR_NOTFOUND ? 0 : rc;
    rc = o->fs->ops->size(file, &c->size);
    struct batch_scan scan;
    batch_scan_init(&scan, file, 0, c->size, NULL, BATCH_SCAN_LONG_BYTES);
    uint64_t reported = 0;
    while (rc == 0) {
        rc = read_entry(&scan, s, c, epoch);
        if (scan.pos - reported >= PROGRESS_STEP_BYTES)
            report(o, &reported, scan.pos);
    }
    report(o, &reported, c->size);
    batch_scan_fini(&scan);
    vfs_file_unref(file);
    c->damaged |= rc == ERR_CORRUPT || rc == ERR_AGAIN;
    return rc == ERR_NOTFOUND || rc == ERR_CORRUPT || rc == ERR_AGAIN ? 0 : rc;
}

static void add_segment(struct convert_survey *out, const struct convert_segment *s, const struct contents *c)
{
    // Compression at the default level may do worse than the producer did.
    uint64_t growth = c->old_messages * MESSAGE_GROWTH_BYTES + c->compressed / 8;
    out->segments = mem_realloc(out->segments, (out->count + 1) * sizeof *out->segments);
    out->segments[out->count++] = *s;
    out->wide += c->wide;
    out->old_messages += c->old_messages;
    out->bytes += c->size;
    out->growth += growth;
    if (c->size + growth > out->largest)
        out->largest = c->size + growth;
}

int log_convert_survey(const struct convert_options *o, const char *dir, struct convert_survey *out,
                       struct errmsg *msg)
{
    *out = (struct convert_survey){.damaged = -1};
    struct segment_list l;
    int rc = segment_list_read(o->fs, dir, &l);
    if (rc)
        (void)err_set(msg, rc, "cannot list %s: %s", dir, err_text(rc));
    out->unfinished = l.unfinished;
    leader_epoch epoch = 0;
    for (unsigned i = 0; rc == 0 && i < l.count; i++) {
        bool last = i + 1 == l.count;
        struct convert_segment s = {l.bases[i], last ? INT64_MAX : l.bases[i + 1], epoch, i == 0};
        struct contents c = {.last = s.base - 1};
        char path[LAYOUT_PATH_BYTES];
        rc = layout_path(path, dir, s.base, LAYOUT_LOG, LAYOUT_PLAIN) ? read_segment(o, path, &s, &c, &epoch)
                                                                      : ERR_TOO_LARGE;
        if (rc)
            (void)err_set(msg, rc, "cannot read %s/%020lld.log: %s", dir, (long long)s.base, err_text(rc));
        else if (c.old_messages > 0 || c.wide)
            add_segment(out, &s, &c);
        else if (c.damaged && !last)
            out->damaged = s.base;
    }
    segment_list_fini(&l);
    if (rc)
        log_convert_survey_fini(out);
    return rc;
}

void log_convert_survey_fini(struct convert_survey *s)
{
    mem_free(s->segments);
    *s = (struct convert_survey){.damaged = -1};
}
