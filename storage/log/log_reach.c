// SPDX-License-Identifier: Apache-2.0
// Tracks the reach of compaction through passes, copies and restarts.
#include "storage/log/log_reach.h"
#include "core/record/batch.h"
#include "storage/log/log_impl.h"
#include "storage/log/log_prepare.h"

static log_offset higher(log_offset a, log_offset b)
{
    return a > b ? a : b;
}

static log_offset lower(log_offset a, log_offset b)
{
    return a < b ? a : b;
}

struct log_reach plog_reach(const struct partition_log *log)
{
    return log->loaded ? log->loaded->reach : (struct log_reach){0};
}

// Any pass uses only committed records, raises the gap limit first, and leaves out the active segment.
log_offset plog_reach_bound(const struct partition_log *log, log_offset high_watermark)
{
    struct log_reach reach = plog_reach(log);
    log_offset known = higher(reach.below, plog__load(&log->clean_offset));
    if (!reach.is_partial || !log->config->cleanup_compact || !plog__active(log))
        return known;
    return higher(higher(known, high_watermark), lower(log->loaded->gap_limit, plog__active(log)->base));
}

void plog__reach_load(struct partition_log *log, const struct checksums *recorded)
{
    struct log_loaded *l = log->loaded;
    l->reach = recorded->reach;
    if (l->reach.below == 0)
        l->reach.is_partial = l->gap_limit >= 0 || plog__load(&log->clean_offset) > 0;
}

static bool is_same(struct log_reach a, struct log_reach b)
{
    return a.below == b.below && a.purge_below == b.purge_below && a.clean_offset == b.clean_offset &&
           a.is_partial == b.is_partial;
}

// A full disk removes the file instead, which makes the reach partial at the next load.
static int store(struct partition_log *log, struct log_reach reach, struct mutex *lock, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct log_reach before = l->reach;
    struct segment_place at = plog__place(log);
    l->reach = reach;
    plog_prepare_flush(log, lock); // for the epoch file
    int rc = plog__checksums_write_unlocking(log, lock, msg);
    if (rc == 0) {
        mutex_unlock(lock);
        rc = plog__checksums_sync(&at, msg);
        mutex_lock(lock);
    }
    if (rc == 0)
        return 0;
    l->reach = before; // so that the next attempt stores it again
    return plog__failed(log, rc, msg, "cannot store the reach of compaction");
}

// A pass purges a marker only if its transaction's records were gone before the pass began.
int plog__reach_begin_pass(struct partition_log *log, log_offset below, log_offset high_watermark,
                           bool may_purge, struct mutex *lock, struct errmsg *msg)
{
    struct log_reach reach = plog_reach(log);
    if (reach.is_partial) {
        below = high_watermark;
        reach.purge_below = higher(reach.purge_below, high_watermark);
        reach.is_partial = false;
    }
    if (may_purge)
        reach.purge_below = higher(reach.purge_below, reach.below);
    if (below > reach.below) {
        reach.below = below;
        reach.epoch = plog_last_epoch(log);
    }
    return is_same(reach, plog_reach(log)) ? 0 : store(log, reach, lock, msg);
}

// ---- a follower -------------------------------------------------------------------------------------------
static bool has_gaps(log_offset next, struct slice batches)
{
    for (struct batch_iter it = batch_iter_of(batches); batch_iter_next(&it);) {
        if (batch_base_offset(it.batch) > next || batch_count(it.batch) <= batch_last_offset_delta(it.batch))
            return true;
        next = batch_next_offset(it.batch);
    }
    return false;
}

// Nothing changes for a follower that ends at or above its leader's reach, as every in-sync one does.
static struct log_reach inherited(const struct partition_log *log, struct log_reach source,
                                  struct slice batches)
{
    struct log_reach reach = plog_reach(log);
    log_offset end = plog_end_offset(log);
    if (plog_start_offset(log) == end && source.clean_offset > end)
        reach.clean_offset = source.clean_offset;
    reach.clean_offset = lower(reach.clean_offset, higher(source.clean_offset, end));
    if (source.is_partial && !reach.is_partial && log->config->cleanup_compact)
        reach.is_partial = has_gaps(end, batches);
    if (source.purge_below > end)
        reach.purge_below = higher(reach.purge_below, source.purge_below);
    if (source.below > end && source.below > reach.below) {
        reach.below = source.below;
        reach.epoch = source.epoch;
    }
    return reach;
}

bool plog_reach_would_change(const struct partition_log *log, struct log_reach source, struct slice batches)
{
    return batches.len > 0 && !is_same(inherited(log, source, batches), plog_reach(log));
}

int plog_reach_inherit(struct partition_log *log, struct log_reach source, struct slice batches, time_ms now,
                       struct mutex *lock, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc || !plog_reach_would_change(log, source, batches))
        return rc;
    rc = log->loaded->count ? 0 : plog__create_files(log, now, lock, msg);
    if (rc)
        return plog__failed(log, rc, msg, "cannot start the log");
    return store(log, inherited(log, source, batches), lock, msg);
}

// ---- a leader ---------------------------------------------------------------------------------------------
// An unclean election can choose a copy that ends below its reach. The records that had replaced others in it
// are lost, and a follower may still have those others. To that follower they are as good as purged, so the
// log counts as purged up to and including its next offset, which makes every follower copy it whole.
static void give_up_reach(log_offset end, struct log_reach *reach, struct log_purge *purge)
{
    if (end >= reach->below)
        return;
    purge->below = end + 1;
    reach->purge_below = reach->below;
    reach->below = end;
    reach->clean_offset = lower(reach->clean_offset, end);
}

void plog_reach_of_leader(const struct partition_log *log, struct log_reach *reach, struct log_purge *purge)
{
    *reach = plog_reach(log);
    *purge = plog_purge_state(log);
    reach->clean_offset = higher(reach->clean_offset, plog__load(&log->clean_offset));
    give_up_reach(plog_end_offset(log), reach, purge);
}

void plog_reach_lead(struct partition_log *log)
{
    if (!plog_ends_below_reach(log))
        return;
    give_up_reach(plog_end_offset(log), &log->loaded->reach, &log->loaded->purge);
    log->loaded->names_changed++; // makes the flush write it
}
