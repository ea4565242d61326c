// SPDX-License-Identifier: Apache-2.0
// Tracks the purged range of a log through copies and restarts.
#include "storage/log/log_purge.h"
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"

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

// A known damaged range is repaired, and is no sign of a purge.
static int scan_for_gaps(struct partition_log *log, unsigned i, struct errmsg *msg)
{
    struct segment_reader r;
    int rc = plog__reader_open(&r, log, i, msg);
    if (rc)
        return rc;
    struct log_purge *purge = &log->loaded->purge;
    struct slice b;
    for (log_offset next = r.next; (rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND; next = r.next) {
        if (rc == 0)
            assume_purged(purge, next, b.data);
        else if (r.flaw != FLAW_KNOWN)
            raise_to(purge, r.next);
    }
    if (r.next < r.end)
        raise_to(purge, r.end);
    segment_reader_fini(&r);
    return 0;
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
        bool lost_end = s->damaged_ranges_count &&
                        s->damaged_ranges[s->damaged_ranges_count - 1].end == s->size; // not by compaction
        if (!line || (!lost_end && (line->size != s->size || line->end != plog__segment_end(log, i - 1))))
            rc = scan_for_gaps(log, i - 1, msg);
    }
    return rc;
}
