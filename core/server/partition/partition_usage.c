// SPDX-License-Identifier: Apache-2.0
// Counts and samples the traffic of one replica.
#include "core/server/partition/partition_usage.h"

#include "core/server/partition/partition_priv.h"

#define SMOOTHING 4 // a sample has this fraction of the weight

void partition_usage_count_read(struct partition *p, int64_t bytes)
{
    if (p)
        atomic_fetch_add_explicit(&p->meter.read, bytes, memory_order_relaxed);
}

void partition_usage_note_move(struct partition *p)
{
    atomic_store(&p->meter.moved, node_clock(p->env->node));
}

static int64_t smoothed(int64_t rate, int64_t bytes, mono_us elapsed)
{
    return (rate * (SMOOTHING - 1) + bytes * 1000 / (int64_t)(elapsed / 1000 + 1)) / SMOOTHING;
}

bool partition_usage_sample(struct partition *p, mono_us elapsed, struct partition_usage *out)
{
    struct partition_meter *meter = &p->meter;
    mutex_lock(&p->lock);
    meter->paced -= meter->written + atomic_load(&meter->read);
    meter->rate_in = smoothed(meter->rate_in, meter->written, elapsed);
    meter->rate_out = smoothed(meter->rate_out, atomic_exchange(&meter->read, 0), elapsed);
    meter->written = 0;
    bool found = p->log != NULL && !p->deleted;
    if (found)
        *out = (struct partition_usage){
            .dir = plog_dir(p->log),
            .moving_to = p->move && p->move->target != plog_dir(p->log) ? p->move->target : NULL,
            .size = (int64_t)plog_size(p->log),
            .bytes_in = meter->rate_in,
            .bytes_out = meter->rate_out,
            .moved = atomic_load(&meter->moved),
            .damaged = p->damage.ranges > 0 || p->lost_end > 0};
    mutex_unlock(&p->lock);
    return found;
}
