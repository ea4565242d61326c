// SPDX-License-Identifier: Apache-2.0
// Follows the backlog of each copy from one load report to the next.
#include "core/controller/moves/move_stalls.h"

#include "core/base/mem.h"
#include "core/controller/moves/reassignment.h"

#define STALL_REPORTS 4
#define STALL_MS_MIN 15000 // whatever the interval, a slow start of a copy is no stall

struct copy_trend {
    mono_us since;   // when `backlog` was taken; 0: the replica is no copy, or its leader has not reported
    int64_t backlog; // bytes
    int64_t source_size; // at the last report
    bool stalled;
};

static const struct broker_load *load_of(const struct controller *c, broker_id id)
{
    return broker_load_of(c->sessions, image_broker(c->image, id));
}

static struct copy_trend trend_in(const struct broker_load *load, struct uuid topic, partition_id index)
{
    const replica_load *r = load && load->trends ? broker_load_replica(load, topic, index) : NULL;
    return r ? load->trends[r - load->replicas] : (struct copy_trend){0};
}

// The backlog is taken anew after each period without a gain, so that a copy which begins to gain need not
// first make up for what it has lost. Retention shrinks the backlog too, but that is no gain: the warning
// about a move that never ends would come and go.
static struct copy_trend next_trend(struct copy_trend last, int64_t source_size, int64_t copy_size,
                                    mono_us now, mono_us period)
{
    struct copy_trend next = {.since = now, .backlog = source_size - copy_size, .source_size = source_size};
    if (source_size < last.source_size)
        last.backlog = next.backlog;
    if (last.since == 0 || next.backlog < last.backlog)
        return next;
    next.stalled = true;
    last.source_size = source_size;
    return now - last.since >= period ? next : last;
}

// Copies to one broker take turns at its throttle and its link, so it is enough that one of them gains.
void move_stalls_review(const struct controller *c, broker_id id, struct broker_load *load,
                        const struct broker_load *before, int64_t interval_ms)
{
    int64_t period_ms =
        STALL_REPORTS * interval_ms > STALL_MS_MIN ? STALL_REPORTS * interval_ms : STALL_MS_MIN;
    bool gains = false;
    for (struct image_walk w = {0}; image_walk_reassigning(c->image, &w);) {
        struct uuid topic = topic_id(w.topic);
        if (!reassignment__copies_to(w.partition, id))
            continue;
        const replica_load *copy = broker_load_replica(load, topic, w.index);
        const replica_load *source = broker_load_replica(load_of(c, w.partition->leader), topic, w.index);
        if (!copy || !source)
            continue;
        if (!load->trends)
            load->trends = mem_calloc((size_t)load->replicas_count, sizeof *load->trends);
        struct copy_trend last = trend_in(before, topic, w.index);
        struct copy_trend next =
            next_trend(last, source->size, copy->size, c->now, (mono_us)period_ms * 1000);
        gains = gains || (last.since > 0 && next.since == c->now && !next.stalled);
        load->trends[copy - load->replicas] = next;
    }
    for (int32_t i = 0; gains && i < load->replicas_count; i++) {
        load->trends[i].since = load->trends[i].since > 0 ? c->now : 0;
        load->trends[i].stalled = false;
    }
}

bool move_is_stalled(const struct controller *c, struct uuid topic, partition_id index)
{
    const struct image_partition *p = image_partition(c->image, topic, index);
    for (int32_t i = 0; p && i < p->replicas_count; i++) {
        broker_id id = partition_replicas(p)[i];
        if (reassignment__copies_to(p, id) && image_broker_active(image_broker(c->image, id)) &&
            trend_in(load_of(c, id), topic, index).stalled)
            return true;
    }
    return false;
}
