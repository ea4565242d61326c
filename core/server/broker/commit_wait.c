// SPDX-License-Identifier: Apache-2.0
// The two steps of the wait for a commit.
#include "core/server/broker/commit_wait.h"

#include "core/server/partition/partition_query.h"

// The high watermark only advances with enough replicas, so what is below it stays committed when the ISR
// shrinks.
static bool is_below_high_watermark(const struct partition_ack *ack)
{
    struct partition_snapshot s = partition_snapshot(ack->partition);
    return s.epoch == ack->epoch && ack->last_offset < s.high_watermark;
}

static inline void end_step(struct commit_wait *w)
{
    if (w->ack.error == KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND && w->accept_small_isr &&
        is_below_high_watermark(&w->ack))
        w->ack.error = KE_NONE;
    bool flush = w->flush && w->ack.error == KE_NONE;
    w->flush = false;
    w->active = flush && partition_await_flush(w->ack.partition, &w->ack);
}

void commit_wait_start(struct commit_wait *w)
{
    w->ack.error = KE_NONE;
    w->active = w->hold ? partition_hold_ack(w->ack.partition, &w->ack)
                        : w->replicate && partition_await_ack(w->ack.partition, &w->ack);
    if (!w->active)
        end_step(w);
    else if (w->flush) // the leader syncs while its followers do
        partition_want_flush(w->ack.partition);
}

void commit_wait_poll(struct commit_wait *w)
{
    if (w->active && partition_ack_is_done(w->ack.partition, &w->ack))
        end_step(w);
}

void commit_wait_cancel(struct commit_wait *w)
{
    if (!w->active)
        return;
    partition_forget_ack(w->ack.partition, &w->ack);
    if (w->ack.error == PARTITION_ACK_PENDING || (w->ack.error == KE_NONE && w->flush))
        w->ack.error = KE_REQUEST_TIMED_OUT;
    w->active = false;
}
