// SPDX-License-Identifier: Apache-2.0
// Takes the intact parts of other copies out of a replica's damaged ranges.
#include "core/replica_rules/lost_ranges.h"

log_offset log_copy_next_intact(const struct log_copy *copy, log_offset offset)
{
    offset = offset > copy->held.from ? offset : copy->held.from;
    for (int32_t i = 0; i < copy->damage.count; i++)
        if (copy->damage.items[i].from <= offset && offset < copy->damage.items[i].to)
            offset = copy->damage.items[i].to;
    return offset < copy->held.to ? offset : INT64_MAX;
}

// The end of the intact run that holds `offset`.
static log_offset intact_until(const struct log_copy *copy, log_offset offset)
{
    for (int32_t i = 0; i < copy->damage.count; i++)
        if (copy->damage.items[i].from > offset)
            return copy->damage.items[i].from;
    return copy->held.to;
}

static void add(struct offset_ranges *all, log_offset from, log_offset to)
{
    if (all->count > 0 && all->items[all->count - 1].to == from)
        all->items[all->count - 1].to = to;
    else if (all->count < GIVEN_UP_RANGES_MAX)
        all->items[all->count++] = (struct offset_range){from, to};
}

static void add_lost_parts(struct offset_ranges *all, struct offset_range damage,
                           const struct log_copy *others, int32_t count)
{
    for (log_offset at = damage.from; at < damage.to;) {
        const struct log_copy *nearest = NULL;
        log_offset intact = damage.to;
        for (int32_t k = 0; k < count; k++) {
            log_offset next = log_copy_next_intact(&others[k], at);
            if (next < intact) {
                intact = next;
                nearest = &others[k];
            }
        }
        if (intact > at)
            add(all, at, intact);
        at = nearest ? intact_until(nearest, intact) : damage.to;
    }
}

struct offset_ranges lost_ranges(const struct log_copy *damaged, const struct log_copy *others, int32_t count)
{
    struct offset_ranges all = {0};
    for (int32_t i = 0; i < damaged->damage.count; i++) {
        struct offset_range damage = damaged->damage.items[i];
        damage.from = damage.from > damaged->held.from ? damage.from : damaged->held.from;
        add_lost_parts(&all, damage, others, count);
    }
    return all;
}
