// SPDX-License-Identifier: Apache-2.0
// The former judges, and the record of how they compare with the table.
#include "storage/log/log_verdict_old.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/dir_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/clean_mark.h"
#include "storage/log/log_files.h"
#include "storage/log/log_impl.h"

void log_verdict__record(const char *fmt, ...)
{
    const char *path = getenv("KRAFT_VERDICTS");
    FILE *f = path ? fopen(path, "a") : NULL;
    if (!f)
        return;
    va_list ap;
    va_start(ap, fmt);
    (void)vfprintf(f, fmt, ap);
    va_end(ap);
    (void)fclose(f);
}

bool log_verdict__compare(const char *judge, const struct partition_log *log, unsigned found,
                          enum log_verdict verdict, bool by_old, bool by_new)
{
    static const char *const names[] = {"intact", "torn", "short", "damaged", "copied"};
    const struct log_expected *e = &log->expected;
    const struct log_notes *n = &log->notes;
    if (!log->no_producers)
        log_verdict__record("%s certainty=%d %s\n", judge, e->certainty, names[verdict]);
    if (by_old != by_new)
        log_verdict__record("DIFFERENCE %s old=%d new=%s log=%s-%d found=%#x start=%lld end=%lld "
                            "expected=%d,%lld,%lld,%lld notes=%d,%d,%lld,%lld,%lld\n",
                            judge, by_old, names[verdict], log->topic, log->partition, found,
                            (long long)plog_start_offset(log), (long long)plog_end_offset(log), e->certainty,
                            (long long)e->stamp, (long long)e->first, (long long)e->end, n->exact,
                            n->unexpected, (long long)n->stamp, (long long)n->first, (long long)n->end);
    return by_old;
}

struct log_notes plog__notes(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    if (!l)
        return log->notes;
    return (struct log_notes){.stamp = l->checksums.written,
                              .first = l->count ? l->segments[0]->base : -1,
                              .end = plog_end_offset(log),
                              .size = log->size,
                              .exact = true};
}

static const struct checksums_segment *line_of(const struct partition_log *log, const struct segment *s)
{
    return checksums_find(&log->loaded->checksums.recorded, s->base);
}

// Whether `checksums` was written for the segments that are there. It may list more.
bool plog__lists_every_segment(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < l->count; i++) {
        const struct checksums_segment *line = line_of(log, l->segments[i]);
        if (!line || line->size != l->segments[i]->size)
            return false;
    }
    return true;
}

static bool has_file(const struct partition_log *log, const char *name)
{
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(log->dir);
    struct vfs_stat st;
    plog__dir(log, dir);
    return !layout_join(path, dir, name) || fs->ops->stat(fs, path, &st) != ERR_NOTFOUND;
}

// After a clean stop `checksums` lists every segment, and the last one to its end.
static bool exceeds_list(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < l->count; i++) {
        const struct checksums_segment *line = line_of(log, l->segments[i]);
        if (!line || (i + 1 == l->count && l->segments[i]->size > line->size))
            return true;
    }
    return false;
}

// The manifests of older releases have no stamp, and the log end takes its place.
static bool is_other_list(const struct partition_log *log)
{
    const struct log_checksums *c = &log->loaded->checksums;
    if (log->notes.stamp != LOG_STAMP_UNKNOWN)
        return c->written != log->notes.stamp;
    return c->recorded.count > 0 && c->recorded.segments[c->recorded.count - 1].end != log->notes.end;
}

bool plog__is_copied_in(const struct partition_log *log, const struct log_files *files, bool clean)
{
    const struct log_loaded *l = log->loaded;
    const struct log_notes *notes = &log->notes;
    if (log->no_producers || log->size == 0)
        return false;
    if (notes->unexpected)
        return true;
    if (!notes->exact)
        return false;
    if (l->segments[0]->base < notes->first && l->segments[0]->size > 0)
        return true;
    if (l->checksums.found)
        return is_other_list(log) || (clean && exceeds_list(log));
    if (notes->stamp == LOG_STAMP_NONE)
        return l->count > 1 || l->segments[0]->base != notes->first;
    bool removed = notes->stamp >= 0 && l->checksums.written == CHECKSUM_UNKNOWN;
    if (!clean) // on a full disk, a load removes the file that it cannot mark as outdated
        return removed && files->retired < 0;
    return log->size > notes->size ||
           (removed && (log->size < notes->size || !has_file(log, EPOCH_CACHE_NAME)));
}

bool plog__is_declared_a_copy(const struct partition_log *log, const struct log_files *files)
{
    return files->has_restored && !log->no_producers && log->size > 0 && log->adoption.kind != PLOG_COPIED_IN;
}

// Whether these are the log's own files, of which the last ones are gone or empty.
static bool has_lost_last_segments(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    unsigned whole = 0;
    for (unsigned i = 0; i < l->count; i++) {
        const struct checksums_segment *line = line_of(log, l->segments[i]);
        if (line && line->size == l->segments[i]->size)
            whole++;
        else if (l->segments[i]->size > 0)
            return false;
    }
    return log->notes.exact && l->checksums.found && !is_other_list(log) &&
           whole < l->checksums.recorded.count;
}

// A power failure can leave such a log too, but not a complete one that ends below its recovery point.
bool plog__is_copied_in_below_start(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    if (log->no_producers || log->size == 0)
        return false;
    if (has_lost_last_segments(log))
        return false;
    return (log->notes.exact && plog_end_offset(log) < log->notes.end) ||
           (l->checksums.recorded.count == l->count && plog__lists_every_segment(log) &&
            plog_end_offset(log) < plog__load(&log->recovery_on_disk));
}

// Damage cannot raise an epoch both in its file and in the batches.
bool plog__is_copied_in_with_later_epoch(struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    leader_epoch last = epoch_cache_at(&l->epochs, plog_end_offset(log) - 1);
    if (log->no_producers || log->size == 0 || !log->notes.exact || log->notes.stamp < 0 ||
        l->checksums.found)
        return false;
    return last > log->expected.last_epoch && last <= l->filed_epoch &&
           plog__epoch_before(log, plog_end_offset(log)) == last;
}

static uint32_t file_sum(struct vfs *fs, const char *dir, const char *name)
{
    size_t len;
    char *text = dir_file_read(fs, dir, name, &len);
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
    char *text = dir_file_read(fs, dir, MANIFEST_NAME, &len);
    bool current = text && manifest_parse(slice_of(text, len), &sums, skip_manifest_entry, NULL, NULL) == 0;
    mem_free(text);
    return current;
}

// Kafka rewrites this checkpoint every few seconds, without Kraft's checksum.
static enum checkpoint_author last_author(struct vfs *fs, const char *dir)
{
    size_t len;
    char *text = dir_file_read(fs, dir, CHECKPOINT_HIGH_WATERMARK, &len);
    enum checkpoint_author author = text && checkpoint_is_valid(slice_of(text, len))
                                        ? checkpoint_author_of(slice_of(text, len))
                                        : CHECKPOINT_BY_UNKNOWN;
    mem_free(text);
    return author;
}

// Kraft writes the manifest and the mark at a clean stop, and removes both at its start. Kafka does so with
// the mark alone. After a crash on a full disk, the checkpoint is Kraft's only trace.
enum log_origin log_origin_of_old(struct vfs *fs, const char *dir)
{
    bool manifest = dir_file_exists(fs, dir, MANIFEST_NAME),
         clean = dir_file_exists(fs, dir, CLEAN_MARK_NAME);
    if (manifest && manifest_is_current(fs, dir))
        return ORIGIN_KRAFT_STOPPED;
    manifest = manifest && !dir_file_exists(fs, dir, JOURNAL_0_4_NAME); // beside that it is no manifest
    enum checkpoint_author author = last_author(fs, dir);
    if (!manifest && (clean || author != CHECKPOINT_BY_KRAFT) &&
        !dir_file_exists(fs, dir, LOG_DIR_RESERVE_NAME) && !dir_file_exists(fs, dir, LOG_DIR_DOUBT_NAME))
        return clean ? ORIGIN_OTHER_STOPPED : ORIGIN_OTHER;
    if (author == CHECKPOINT_BY_OTHER)
        return ORIGIN_OTHER;
    return manifest || clean ? ORIGIN_UNCLEAR : ORIGIN_KRAFT_CRASHED;
}
