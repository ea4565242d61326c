// SPDX-License-Identifier: Apache-2.0
// The stepwise append, and the leader's own batches.
#include "core/server/partition/partition_write.h"

#include "core/record/builder.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_unresolved.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/partition/traffic.h"
#include "storage/log/log_prepare.h"

// Does a batch's file work. A full disk is left to the append, which may have other work in spite of it.
static int prepare(struct partition *p, const uint8_t *batch, time_ms now, struct errmsg *why)
{
    int err = plog_prepare_append(p->log, batch, now, &p->lock, why);
    return err == ERR_NOSPACE ? 0 : err;
}

int partition_append_in_steps_locked(struct partition *p, struct slice batches, time_ms now,
                                     partition_append_step *step, void *data, struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    int err = 0;
    while (batches.len > 0 && err == 0 && (err = prepare(p, batches.data, now, why)) == 0) {
        size_t len = plog_ready_bytes(p->log, batches, now);
        if (len == 0) // the append does the file work itself, or reports the full disk
            len = batch_size(batches.data);
        err = step(data, slice_of(batches.data, len), why);
        batches = slice_of(batches.data + len, batches.len - len);
    }
    return err;
}

// The local followers hold prefixes of this log, so a source's purges are none of theirs (log_purge.h).
int partition_lead_batches_locked(struct partition *p, struct slice batches, time_ms now,
                                  struct wake_list *wl, struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    for (struct batch_iter it = batch_iter_of(batches); batch_iter_next(&it);)
        batch_set_leader_epoch((uint8_t *)(uintptr_t)it.batch, p->state.epoch);
    plog_reach_lead(p->log);
    int err = plog_append_copied(p->log, batches, now, why);
    if (err == ERR_NOSPACE) // a full disk refuses without a message
        (void)err_set(why, err, "%s", err_text(err));
    if (plog_end_offset(p->log) <= p->state.log_end)
        return err;
    if (err == 0)
        partition_extend_tail_locked(p, &batches, 1);
    partition_led_locked(p, batches.len, 0, now, wl);
    return err;
}

int partition_append_marker_locked(struct partition *p, const struct txn_marker *marker, time_ms now,
                                   partition_recheck *recheck, void *data, struct wake_list *wl,
                                   struct errmsg *why)
{
    MUST_HOLD(&p->lock);
    uint8_t batch[MARKER_BYTES];
    marker_build(marker, now, batch);
    batch_set_base_offset(batch, p->state.log_end);
    int err = prepare(p, batch, now, why);
    if (err == 0)
        err = recheck(data, why);
    if (err != 0)
        return err;
    batch_set_base_offset(batch, p->state.log_end); // clients may have appended meanwhile
    err = partition_lead_batches_locked(p, slice_of(batch, sizeof batch), now, wl, why);
    partition_want_sync_locked(p);
    return err;
}

void partition_led_locked(struct partition *p, size_t bytes, size_t visible_bytes, time_ms now,
                          struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    log_offset end = plog_end_offset(p->log);
    partition_appended_locked(p, bytes);
    partition_usage_count_write_locked(p, (int64_t)bytes, end - p->state.log_end, now);
    traffic_add(p, TRAFFIC_BYTES_IN, (int64_t)bytes);
    traffic_add(p, TRAFFIC_RECORDS_IN, end - p->state.log_end);
    p->state.unsynced_from = partition_unsynced_from(p);
    if (partition_state_appended(&p->state, end, now))
        partition_high_watermark_moved_locked(p, visible_bytes, wl);
    partition_publish_end_locked(p);
    partition_usage_time_copies_locked(p);
    partition_wake_watches_locked(p, bytes, false, wl);
}
