// SPDX-License-Identifier: Apache-2.0
// Tracks the purged range of a log through copies and restarts.
#include "storage/log/log_purge.h"
#include "core/record/batch.h"
#include "storage/format/batch_scan.h"
#include "storage/log/log_holes.h"

struct log_purge plog_purge_state(const struct partition_log *log)
{
    struct log_purge purge = log->loaded ? log->loaded->purge : (struct log_purge){0, 0};
    if (purge.below > plog_end_offset(log)) // the copy of a purged range is not complete
        purge.below = plog_end_offset(log);
    return purge;
}

static void raise_to(struct log_purge *purge, log_offset below)
{
    if (below > purge->below)
        purge->below = below;
}

void plog__note_purge(struct partition_log *log, log_offset below)
{
    log->loaded->purge.count += below > 0;
    raise_to(&log->loaded->purge, below);
}

// Counts the offsets that are missing from `next` to the end of the batch as purged.
static void assume_purged(struct log_purge *purge, log_offset next, const uint8_t *batch)
{
    if (batch_count(batch) <= batch_last_offset_delta(batch))
        raise_to(purge, batch_next_offset(batch));
    else if (batch_base_offset(batch) > next)
        raise_to(purge, batch_base_offset(batch));
}

void plog_purge_inherit(struct partition_log *log, log_offset source_below, struct slice batches)
{
    if (batches.len == 0 || plog__need(log, NULL))
        return;
    log_offset next = plog_end_offset(log);
    if (source_below > next)
        raise_to(&log->loaded->purge, source_below);
    for (struct batch_iter it = batch_iter_of(batches); source_below < 0 && batch_iter_next(&it);) {
        assume_purged(&log->loaded->purge, next, it.batch);
        next = batch_next_offset(it.batch);
    }
}

// Damage is repaired, and is no sign of a purge.
static log_offset skip_hole(const struct segment *s, log_offset offset)
{
    const struct batch_hole *hole = plog__hole_from(s, offset);
    return hole && hole->from <= offset ? hole->to : offset;
}

static int scan_for_gaps(struct partition_log *log, unsigned i, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct vfs_file *file;
    int rc = plog__open(log, s, &file, msg);
    if (rc)
        return rc;
    struct log_purge *purge = &log->loaded->purge;
    log_offset next = s->base, end = plog__segment_end(log, i);
    struct batch_scan scan;
    segment_scan_init(&scan, s, file, 0, NULL, BATCH_SCAN_LONG_BYTES);
    const uint8_t *b;
    size_t size;
    while ((rc = batch_scan_header(&scan, &b, &size)) == 0 && batch_base_offset(b) >= next &&
           batch_last_offset_delta(b) < end - batch_base_offset(b)) {
        assume_purged(purge, skip_hole(s, next), b);
        next = batch_next_offset(b);
        batch_scan_skip(&scan, size);
    }
    if (skip_hole(s, next) < end)
        raise_to(purge, end);
    batch_scan_fini(&scan);
    vfs_file_unref(file);
    return rc == ERR_IO ? err_set(msg, rc, "cannot read segment %lld of %s-%d", (long long)s->base,
                                  log->topic, (int)log->partition)
                        : 0;
}

int plog__purge_load(struct partition_log *log, const struct checksums *recorded, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    l->purge.below = recorded->purged_below;
    if (!plog__may_be_compacted(log))
        return 0;
    int rc = 0;
    for (unsigned i = l->count; i > 0 && rc == 0 && plog__segment_end(log, i - 1) > l->purge.below; i--) {
        const struct segment *s = l->segments[i - 1];
        const struct checksums_segment *line = checksums_find(recorded, s->base);
        bool lost_end = s->holes_count && s->holes[s->holes_count - 1].end == s->size; // not by compaction
        if (!line || (!lost_end && (line->size != s->size || line->end != plog__segment_end(log, i - 1))))
            rc = scan_for_gaps(log, i - 1, msg);
    }
    return rc;
}
