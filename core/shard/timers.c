// SPDX-License-Identifier: Apache-2.0
// A shard's timers: an intrusive binary heap whose slot 0 is unused.
#include "core/base/mem.h"
#include "core/shard/shard.h"

static void place(struct shard *s, struct shard_timer *t, uint32_t slot)
{
    s->timers[slot] = t;
    t->slot = slot;
}

// Moves `t` from the vacant `slot` up or down to where it belongs.
static void sift(struct shard *s, struct shard_timer *t, uint32_t slot)
{
    for (; slot > 1 && s->timers[slot / 2]->due > t->due; slot /= 2)
        place(s, s->timers[slot / 2], slot);
    for (uint32_t child; (child = slot * 2) <= s->timers_count; slot = child) {
        if (child < s->timers_count && s->timers[child + 1]->due < s->timers[child]->due)
            child++;
        if (s->timers[child]->due >= t->due)
            break;
        place(s, s->timers[child], slot);
    }
    place(s, t, slot);
}

void shard_timer_start(struct shard *s, struct shard_timer *t, int64_t after_ms,
                       void (*fire)(struct shard *s, struct shard_timer *t))
{
    t->fire = fire;
    if (__builtin_add_overflow(s->now, after_ms > 0 ? after_ms : 0, &t->due))
        t->due = INT64_MAX;
    if (s->timers_count + 1 >= s->timers_cap) {
        s->timers_cap = s->timers_cap * 2 + 8;
        s->timers = mem_realloc(s->timers, s->timers_cap * sizeof(struct shard_timer *));
    }
    sift(s, t, shard_timer_running(t) ? t->slot : ++s->timers_count);
}

void shard_timer_stop(struct shard *s, struct shard_timer *t)
{
    if (!shard_timer_running(t))
        return;
    struct shard_timer *last = s->timers[s->timers_count--];
    if (last != t)
        sift(s, last, t->slot);
    t->slot = 0;
}

int64_t shard_next_due(const struct shard *s)
{
    return s->timers_count > 0 ? s->timers[1]->due : INT64_MAX;
}

bool shard_fire_timer(struct shard *s)
{
    if (shard_next_due(s) > s->now)
        return false;
    struct shard_timer *t = s->timers[1];
    shard_timer_stop(s, t);
    t->fire(s, t);
    shard_end_step(s);
    return true;
}
