// SPDX-License-Identifier: Apache-2.0
// Counts and samples the traffic of one replica.
#include "core/server/partition/partition_usage.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/rate_counter.h"
#include "core/server/partition/partition_priv.h"

#define SMOOTHING 4 // a sample has this fraction of the weight

// By the wall clock, which an append has at hand.
struct partition_counters {
    struct rate_counter bytes_in, records_in; // under the partition's lock
    struct mutex lock;                        // guards `bytes_out`
    struct rate_counter bytes_out;
};

static void free_counters(struct partition_counters *c)
{
    if (c)
        mutex_fini(&c->lock);
    mem_free(c);
}

static struct partition_counters *counters_of(struct partition *p)
{
    struct partition_counters *found = atomic_load(&p->meter.counters);
    if (found)
        return found;
    struct partition_counters *fresh = mem_zalloc(sizeof *fresh);
    mutex_init(&fresh->lock, LOCK_TRAFFIC);
    if (atomic_compare_exchange_strong(&p->meter.counters, &found, fresh))
        return fresh;
    free_counters(fresh);
    return found;
}

void partition_usage_fini(struct partition *p)
{
    free_counters(atomic_load(&p->meter.counters));
    arrivals_fini(&p->arrivals);
}

void partition_usage_count_write_locked(struct partition *p, int64_t bytes, int64_t records, time_ms now)
{
    MUST_HOLD(&p->lock);
    struct partition_counters *c = counters_of(p);
    p->meter.written += bytes;
    p->meter.unpaced_bytes += bytes;
    rate_counter_add(&c->bytes_in, (uint64_t)now * 1000, bytes);
    rate_counter_add(&c->records_in, (uint64_t)now * 1000, records);
}

void partition_usage_time_copies_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (!p->meter.timed && p->state.others_count > 0 && p->env && p->env->ops && p->env->ops->time_copies) {
        p->meter.timed = true;
        p->env->ops->time_copies(p->env->broker, p);
    }
}

void partition_usage_count_read(struct partition *p, int64_t bytes)
{
    if (!p)
        return;
    atomic_fetch_add_explicit(&p->meter.read, bytes, memory_order_relaxed);
    struct partition_counters *c = counters_of(p);
    uint64_t now = (uint64_t)node_wall(p->env->node) * 1000;
    mutex_lock(&c->lock);
    rate_counter_add(&c->bytes_out, now, bytes);
    mutex_unlock(&c->lock);
}

struct partition_rates partition_usage_rates(struct partition *p)
{
    struct partition_counters *c = atomic_load(&p->meter.counters);
    const struct log_dir *dir = p->dir;
    if (!c || !dir || log_dir_is_offline(dir))
        return (struct partition_rates){0};
    if (!partition_lock_soon(p))
        return (struct partition_rates){-1, -1, -1};
    uint64_t now = (uint64_t)node_wall(p->env->node) * 1000;
    struct partition_rates rates = {.bytes_in = rate_counter_rate(c->bytes_in, 0, now),
                                    .records_in = rate_counter_rate(c->records_in, 0, now)};
    mutex_unlock(&p->lock);
    mutex_lock(&c->lock);
    rates.bytes_out = rate_counter_rate(c->bytes_out, 0, now);
    mutex_unlock(&c->lock);
    return rates;
}

void partition_usage_note_move(struct partition *p)
{
    atomic_store(&p->meter.moved, node_clock(p->env->node));
}

static int64_t smoothed(int64_t rate, int64_t bytes, mono_us elapsed)
{
    return (rate * (SMOOTHING - 1) + bytes * 1000 / (int64_t)(elapsed / 1000 + 1)) / SMOOTHING;
}

static int64_t read_growth_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    log_offset end = partition_may_locked(p, WORK_LEAD) ? p->state.high_watermark : -1;
    mono_us now = node_clock(p->env->node);
    arrivals_note(&p->arrivals, end, (int64_t)(now / 1000));
    return progress_gauge_read(&p->growth, end, now);
}

int64_t partition_usage_offsets_per_hour(struct partition *p)
{
    if (!partition_lock_soon(p))
        return -1;
    int64_t rate = read_growth_locked(p);
    mutex_unlock(&p->lock);
    return rate;
}

int64_t partition_usage_waited_ms(struct partition *p, log_offset offset)
{
    if (!partition_lock_soon(p))
        return -1;
    (void)read_growth_locked(p);
    int64_t ms = arrivals_waited_ms(&p->arrivals, offset, (int64_t)(node_clock(p->env->node) / 1000));
    mutex_unlock(&p->lock);
    return ms;
}

bool partition_usage_sample(struct partition *p, mono_us elapsed, struct partition_usage *out)
{
    struct partition_meter *meter = &p->meter;
    mutex_lock(&p->lock);
    meter->sampled -= meter->written + atomic_load(&meter->read);
    meter->rate_in = smoothed(meter->rate_in, meter->written, elapsed);
    meter->rate_out = smoothed(meter->rate_out, atomic_exchange(&meter->read, 0), elapsed);
    meter->written = 0;
    (void)read_growth_locked(p);
    bool found = p->log != NULL && !p->deleted;
    if (found)
        *out = (struct partition_usage){
            .dir = plog_dir(p->log),
            .moving_to = p->move && p->move->target != plog_dir(p->log) ? p->move->target : NULL,
            .size = (int64_t)plog_size(p->log),
            .bytes_in = meter->rate_in,
            .bytes_out = meter->rate_out,
            .moved = atomic_load(&meter->moved),
            .damaged = p->damage.ranges > 0 || partition_loss_is_short(&p->loss)};
    mutex_unlock(&p->lock);
    return found;
}
