// SPDX-License-Identifier: Apache-2.0
// Adopts a directory that was copied in (log_verdict.h): derives the log's offsets, gaps and epochs from it.
//
// A copy whose `checksums` file lists its segments as they are keeps its side files. Of any other only the
// batches count: they are read once, and the side files are removed, so that the load makes them anew.
#include <stdio.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/partition_metadata.h"
#include "storage/format/remote_prefix.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/aside/log_salvage.h"
#include "storage/log/log_unreported.h"
#include "storage/dir/shm_checkpoint.h"

static log_offset higher(log_offset a, log_offset b)
{
    return a > b ? a : b;
}

static const struct checksums_segment *line_of(const struct partition_log *log, const struct segment *s)
{
    return checksums_find(&log->loaded->checksums.recorded, s->base);
}

static bool has_file(const struct partition_log *log, const char *name)
{
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(log->dir);
    struct vfs_stat st;
    plog__dir(log, dir);
    return !layout_join(path, dir, name) || fs->ops->stat(fs, path, &st) != ERR_NOTFOUND;
}

// ---- reading the batches ----------------------------------------------------------------------------------
struct survey {
    struct partition_log *log;
    unsigned found; // the findings of its load
    struct segment_place at;
    log_offset had_from, had_to; // the offsets that this replica had before
    log_offset end;              // of the segments that were read
    leader_epoch epoch, highest; // of the last batch, and of any; -1 none
    log_offset last_fall;        // base offset of the last batch whose epoch is below the one before; 0 none
    bool sparse;                 // offsets are missing inside a segment
    log_offset *ends;            // of each segment that was read; mem_alloc
};

static void note_epoch(struct survey *v, const uint8_t *batch)
{
    leader_epoch epoch = batch_leader_epoch(batch);
    if (epoch < 0)
        return;
    if (epoch < v->epoch)
        v->last_fall = batch_base_offset(batch);
    v->epoch = epoch;
    v->highest = epoch > v->highest ? epoch : v->highest;
}

// Where the reader has passed `*behind`, the name of the next segment.
struct crossing {
    bool found;
    bool inside_batch;
    uint64_t pos; // of the first batch that ends behind it
};

// Reads segment `i` whole. A batch counts as crossing `behind` only if the one before or behind confirms its
// base offset, which no checksum covers.
static int read_segment(struct survey *v, unsigned i, log_offset behind, struct crossing *crossing,
                        struct errmsg *msg)
{
    struct segment_reader r;
    int rc = plog__reader_open_plain(&r, v->log, i, false, msg);
    if (rc)
        return rc;
    r.compacted = v->log->loaded->gap_limit >= 0 || !v->log->loaded->checksums.found;
    r.proven_end = r.base;
    struct crossing first = {0};
    log_offset end = r.base, end_before = r.base;
    struct slice b;
    while ((rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND) {
        if (rc)
            continue;
        log_offset base = batch_base_offset(b.data);
        if (r.next > behind && !first.found && (r.pos > 0 || base < behind)) {
            first = (struct crossing){true, base < behind, r.pos};
            end_before = end;
        }
        if (first.found && (base == end || r.pos > first.pos))
            *crossing = first;
        note_epoch(v, b.data);
        end = r.next;
    }
    v->ends[i] = first.found && !crossing->found ? end_before : end;
    v->sparse |= r.sparse;
    segment_reader_fini(&r);
    return 0;
}

// Takes segment `i` out of the log. One with records becomes a cutoff file.
static int set_aside(struct survey *v, unsigned i, struct errmsg *msg)
{
    struct log_loaded *l = v->log->loaded;
    struct segment *s = l->segments[i];
    struct salvage kept;
    struct salvage_args args = {.at = &v->at, .dir = v->log->dir, .base = s->base, .size = s->size};
    int rc = s->size ? log_salvage_segment(&args, &kept, msg)
                     : segment_remove_files(s->base, &v->at, LAYOUT_PLAIN, false);
    if (rc)
        return s->size ? rc : err_set(msg, rc, "cannot remove an empty segment of %s", v->at.dir);
    v->log->adoption.aside_bytes += s->size;
    segment_free(s, v->at.files);
    l->count--;
    memmove(l->segments + i, l->segments + i + 1, (l->count - i) * sizeof(struct segment *));
    return 0;
}

static int cut_tail(struct survey *v, struct segment *s, uint64_t pos, log_offset next, struct errmsg *msg)
{
    struct salvage kept;
    struct salvage_args args = {
        .at = &v->at, .dir = v->log->dir, .base = s->base, .pos = pos, .size = s->size, .next = next};
    int rc = log_salvage_tail(&args, &kept, msg);
    if (rc == 0) {
        v->log->adoption.aside_bytes += s->size - pos;
        s->size = pos;
    }
    return rc;
}

// Copies that were rolled or compacted differently overlap. The later segment takes over if it begins between
// two batches and goes on behind them; otherwise it is set aside. Sets *settled if there is no overlap.
static int read_up_to_next(struct survey *v, unsigned i, bool *settled, struct errmsg *msg)
{
    const struct log_loaded *l = v->log->loaded;
    log_offset behind = i + 1 < l->count ? l->segments[i + 1]->base : INT64_MAX;
    struct crossing crossing = {0}, none = {0};
    leader_epoch epoch = v->epoch;
    int rc = read_segment(v, i, behind, &crossing, msg);
    *settled = !crossing.found;
    if (rc || *settled)
        return rc;
    log_offset last_fall = v->last_fall;
    rc = read_segment(v, i + 1, INT64_MAX, &none, msg);
    v->epoch = epoch;
    v->last_fall = last_fall;
    if (rc)
        return rc;
    if (crossing.inside_batch || v->ends[i + 1] <= v->ends[i])
        return set_aside(v, i + 1, msg);
    return cut_tail(v, l->segments[i], crossing.pos, behind, msg);
}

// Reads all segments. Empty ones go first: they say nothing of the records, and a log cannot end in a gap.
static int read_segments(struct survey *v, struct errmsg *msg)
{
    const struct log_loaded *l = v->log->loaded;
    int rc = 0;
    for (unsigned i = l->count; i > 0 && rc == 0; i--)
        if (l->segments[i - 1]->size == 0)
            rc = set_aside(v, i - 1, msg);
    for (unsigned i = 0; i < l->count && rc == 0;) {
        bool settled;
        rc = read_up_to_next(v, i, &settled, msg);
        i += settled;
    }
    v->end = v->ends[l->count - 1];
    return rc;
}

// ---- gaps -------------------------------------------------------------------------------------------------
// Whether records are known to belong into the gap [from, to) behind segment `s`: `checksums` lists them, or
// this replica had them and nothing shows that they were compacted away. Nothing can show that behind a
// segment which `checksums` knows otherwise or as the last one: older files were written over newer ones.
static bool is_lost(const struct survey *v, const struct segment *s, log_offset from, log_offset to)
{
    const struct log_loaded *l = v->log->loaded;
    const struct checksums *listed = &l->checksums.recorded;
    const struct checksums_segment *line = line_of(v->log, s);
    if (line && line->size > s->size)
        return true;
    const struct checksums_segment *next = line ? line + 1 : NULL;
    if (next && next < listed->segments + listed->count && line->size == s->size)
        return next->base < to;
    bool may_be_compacted = !line && (to <= l->gap_limit || v->sparse);
    return to > v->had_from && from < v->had_to && !may_be_compacted;
}

// Lost records become damaged ranges, and every other gap is valid from now on.
static int settle_gaps(struct survey *v, struct errmsg *msg)
{
    struct partition_log *log = v->log;
    struct log_loaded *l = log->loaded;
    bool has_gaps = v->sparse || l->gap_limit >= 0;
    struct strbuf lost;
    strbuf_init(&lost);
    for (unsigned i = 0; i + 1 < l->count; i++) {
        struct damaged_range gap = {.from = v->ends[i], .to = l->segments[i + 1]->base, .undecided = -1};
        if (gap.from >= gap.to)
            continue;
        if (is_lost(v, l->segments[i], gap.from, gap.to))
            plog__damaged_range_format(&gap, &lost);
        else
            has_gaps = true;
    }
    int rc = lost.len ? plog__damage_name(log, strbuf_slice(&lost), msg) : 0;
    strbuf_fini(&lost);
    return rc == 0 && has_gaps ? plog__gap_limit_write(log, v->end, true, msg) : rc;
}

// ---- the adoption -----------------------------------------------------------------------------------------
static int remove_side_file(struct partition_log *log, log_offset offset, enum layout_kind kind,
                            struct errmsg *msg)
{
    char name[64];
    (void)snprintf(name, sizeof name, "%020lld%s", (long long)offset, layout_suffix[kind]);
    return plog__remove_file(log, name, msg);
}

// The snapshot at the first segment stays, because no batch can replace it.
static int remove_side_files(struct partition_log *log, struct errmsg *msg)
{
    static const char *const names[] = {EPOCH_CACHE_NAME, PRODUCER_BATCHES_NAME, CHECKSUMS_NAME};
    const struct log_loaded *l = log->loaded;
    int rc = 0;
    for (unsigned i = 0; i < l->count; i++)
        for (int k = LAYOUT_INDEX; k <= LAYOUT_TXNINDEX && rc == 0; k++)
            rc = remove_side_file(log, l->segments[i]->base, (enum layout_kind)k, msg);
    for (unsigned i = 0; i < l->snapshots_count && rc == 0; i++)
        if (l->snapshots[i] != l->segments[0]->base || l->snapshots[i] == 0)
            rc = remove_side_file(log, l->snapshots[i], LAYOUT_SNAPSHOT, msg);
    for (size_t i = 0; i < sizeof names / sizeof *names && rc == 0; i++)
        rc = plog__remove_file(log, names[i], msg);
    return rc;
}

// Whether the log has the segments that it had, so that only its side files may have changed.
static bool has_same_bounds(const struct survey *v)
{
    const struct partition_log *log = v->log;
    const struct log_loaded *l = log->loaded;
    return !has_file(log, LOG_RESTORED_NAME) && l->segments[0]->base == log->expected.first &&
           v->end == log->expected.end &&
           (l->checksums.found ? !(v->found & FOUND_OTHER_LIST) : has_file(log, EPOCH_CACHE_NAME));
}

// A newer backup often begins later than the log that it replaces. If those offsets counted as damaged, no
// replica could repair them, and the partition would wait for an operator. So a copy begins with its first
// segment if its own list does, or if the operator has declared it. The controller lists the loss.
static bool has_its_front(const struct survey *v)
{
    const struct log_loaded *l = v->log->loaded;
    const struct checksums *listed = &l->checksums.recorded;
    return listed->count > 0 ? listed->segments[0].base == l->segments[0]->base
                             : has_file(v->log, LOG_RESTORED_NAME);
}

// The adopted log's start. If that lies below the first segment, the load reports the rest as lost.
static log_offset start_of(const struct survey *v, bool is_listed)
{
    const struct log_loaded *l = v->log->loaded;
    log_offset first = l->segments[0]->base;
    if (v->had_from < first && first <= v->had_to && !has_its_front(v))
        return v->had_from;
    if (has_same_bounds(v))
        return higher(first, plog_start_offset(v->log));
    return is_listed ? l->checksums.recorded.segments[0].base : first;
}

// A copy of a tiered log brings the remote prefix of its own topic and time. That would promise readers older
// records which this topic's store may not have, or hide restored ones behind an old trim. So it goes, and
// the partition's head alone says what lies in front of the copy.
static int remove_foreign_prefix(const struct survey *v, struct errmsg *msg)
{
    bool is_foreign = has_file(v->log, REMOTE_PREFIX_NAME) && !has_same_bounds(v);
    return is_foreign ? plog__remove_file(v->log, REMOTE_PREFIX_NAME, msg) : 0;
}

static int derive_offsets(struct survey *v, log_offset *start, struct errmsg *msg)
{
    struct partition_log *log = v->log;
    const struct log_loaded *l = log->loaded;
    if (v->found & FOUND_LISTED) {
        v->end = line_of(log, plog__active(log))->end;
        *start = start_of(v, true);
        int rc = remove_foreign_prefix(v, msg);
        return rc == 0 && l->gap_limit >= 0 ? plog__gap_limit_write(log, v->end, true, msg) : rc;
    }
    int rc = read_segments(v, msg);
    if (rc)
        return rc;
    *start = start_of(v, false);
    rc = remove_foreign_prefix(v, msg);
    if (rc == 0)
        rc = settle_gaps(v, msg);
    if (rc == 0)
        rc = plog__epoch_limit_set(log, v->last_fall, msg);
    return rc ? rc : remove_side_files(log, msg);
}

// ERR_INVALID: the directory is another topic's, and has been set aside.
static int check_topic(struct partition_log *log, const char *dir, struct errmsg *msg)
{
    struct vfs *fs = log_dir_fs(log->dir);
    struct uuid found;
    if (uuid_is_zero(log->topic_id))
        return 0;
    int rc = partition_metadata_read(fs, dir, &found, msg);
    if (rc == ERR_NOTFOUND || rc == ERR_CORRUPT)
        return partition_metadata_write(fs, dir, log->topic_id, true, msg);
    if (rc || uuid_equal(found, log->topic_id))
        return rc;
    rc = plog__set_directory_aside(log, "its partition.metadata names another topic", msg);
    return rc ? rc : ERR_INVALID;
}

int plog__adopt(struct partition_log *log, unsigned found, struct errmsg *msg)
{
    struct survey v = {.log = log,
                       .at = plog__place(log),
                       .found = found,
                       .had_from = higher(plog_start_offset(log), log->expected.first),
                       .had_to = log->expected.end,
                       .epoch = -1,
                       .highest = -1};
    log_offset start = 0;
    int rc = check_topic(log, v.at.dir, msg);
    if (rc == ERR_INVALID) {
        log->on_disk = false;
        log->metadata = METADATA_MISSING;
        shm_checkpoint__list_crc(log, LIST_CRC_NONE);
        rc = 0;
    } else if (rc == 0) {
        log->keeps_old_crc = true;
        v.had_to = v.had_to > v.had_from ? v.had_to : 0;
        v.ends = mem_calloc(log->loaded->count, sizeof *v.ends);
        bool again = has_file(log, LOG_RESTORED_NAME) && has_file(log, LOG_UNREPORTED_NAME);
        rc = again ? plog__unreported_load(log, msg)
                   : plog__unreported_note(log, v.had_from, log->expected.end, msg);
        rc = rc ? rc : derive_offsets(&v, &start, msg);
        mem_free(v.ends);
    }
    if (rc)
        return rc;
    log->adoption.kind = log->on_disk ? PLOG_COPIED_IN : PLOG_NOT_ADOPTED;
    log->adoption.highest_epoch = v.highest;
    log->expected.certainty = EXPECTED_AT_LEAST; // a copy that ends below the former end is short
    log->expected.list_crc = LIST_CRC_UNKNOWN;
    log->changed = true;
    log->size = 0;
    plog__store(&log->start, start);
    plog__store(&log->end, v.end);
    plog__store(&log->recovery, v.end);
    plog__store(&log->clean_offset, 0);
    plog__store(&log->first_base, -1);
    log_dir__touch(log->dir, false);
    return 0;
}

void plog_adoption_save(struct partition_log *log)
{
    shm_checkpoint__note(log, epoch_cache_at(&log->loaded->epochs, plog_end_offset(log) - 1));
    if (log_dir_checkpoint(log->dir, NULL) != 0)
        return;
    log->keeps_old_crc = false;
    shm_checkpoint__list_crc(log, plog__expected(log).list_crc);
}
