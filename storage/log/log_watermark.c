// SPDX-License-Identifier: Apache-2.0
// The high watermark as the checkpoint gets it, and as a start may believe it.
//
// A truncation is not synced, because that would slow down a failover. So a power cut can bring the truncated
// batches back and keep a later checkpoint, by which they would pass for committed. While a truncation may be
// unsynced, as after every recovery, the checkpoint therefore also gets the leader epoch of the last
// committed record. Two logs that have one epoch at an offset have the same records up to it.
#include "storage/log/log_impl.h"

void plog_set_high_watermark(struct partition_log *log, log_offset hw)
{
    // Only the active segment can have such a cut, because a roll syncs it.
    const struct segment *active = log->loaded && log->loaded->was_cut ? plog__active(log) : NULL;
    leader_epoch epoch = active && active->cut_unsynced ? epoch_cache_at(&log->loaded->epochs, hw - 1) : -1;
    // It is stored first and read last. An epoch that is too new only makes a start believe less.
    atomic_store_explicit(&log->watermark_epoch, epoch, memory_order_relaxed);
    if (atomic_exchange(&log->watermark, hw) != hw)
        log_dir__touch(log->dir, true);
}

// The checkpointed recovery point is lowered before a truncated log grows again, so all below it was kept.
// A log knows no epochs below its start, but it has no batch there either that could pass for committed.
void plog__restore_watermark(struct partition_log *log, const struct log_dir_saved *saved)
{
    log_offset end = plog_end_offset(log), hw = saved->watermark < end ? saved->watermark : end;
    bool agrees = saved->watermark_epoch < 0 || !log->loaded || hw <= plog_start_offset(log) ||
                  epoch_cache_at(&log->loaded->epochs, hw - 1) == saved->watermark_epoch;
    if (!agrees && saved->recovery < hw)
        hw = saved->recovery;
    if (hw > plog_high_watermark(log))
        plog_set_high_watermark(log, hw);
}
