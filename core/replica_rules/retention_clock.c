// SPDX-License-Identifier: Apache-2.0
// Limits the wall clock by what the clocks of other nodes have reached.
#include "core/replica_rules/retention_clock.h"

#define WALL_MS_MAX (INT64_MAX / 2) // cannot overflow when it is carried forward

static time_ms carried_forward(struct clock_reading r, int64_t steady_ms)
{
    return r.wall + (steady_ms - r.steady_ms);
}

void retention_clock_init(struct retention_clock *c, struct clock_reading own)
{
    *c = (struct retention_clock){.last = own, .jumped_at_ms = own.steady_ms, .trusted = own};
}

void retention_clock_resume(struct retention_clock *c, time_ms stored)
{
    if (stored > 0 && stored < c->trusted.wall)
        c->trusted.wall = stored;
}

static unsigned slot_for(struct retention_clock *c, node_id id)
{
    unsigned oldest = 0;
    for (unsigned i = 0; i < c->count; i++) {
        if (c->witnesses[i].id == id)
            return i;
        if (c->witnesses[i].reading.steady_ms < c->witnesses[oldest].reading.steady_ms)
            oldest = i;
    }
    return c->count < RETENTION_WITNESSES_MAX ? c->count++ : oldest;
}

void retention_clock_witness(struct retention_clock *c, node_id id, struct clock_reading theirs)
{
    if (theirs.wall <= 0 || theirs.wall > WALL_MS_MAX)
        return;
    unsigned slot = slot_for(c, id);
    c->witnesses[slot].id = id;
    c->witnesses[slot].reading = theirs;
}

static time_ms latest_witness(const struct retention_clock *c, int64_t steady_ms)
{
    time_ms latest = RETENTION_TIME_NONE;
    for (unsigned i = 0; i < c->count; i++) {
        struct clock_reading r = c->witnesses[i].reading;
        if (steady_ms - r.steady_ms <= RETENTION_WITNESS_AGE_MS_MAX && carried_forward(r, steady_ms) > latest)
            latest = carried_forward(r, steady_ms);
    }
    return latest;
}

time_ms retention_clock_now(struct retention_clock *c, struct clock_reading own, int64_t wait_ms)
{
    if (own.wall - carried_forward(c->last, own.steady_ms) > RETENTION_CLOCK_TOLERANCE_MS)
        c->jumped_at_ms = own.steady_ms;
    c->last = own;
    time_ms witness = latest_witness(c, own.steady_ms);
    if (witness != RETENTION_TIME_NONE)
        return own.wall - witness > RETENTION_CLOCK_TOLERANCE_MS ? witness : own.wall;
    return own.steady_ms - c->jumped_at_ms >= wait_ms ? own.wall : RETENTION_TIME_NONE;
}

time_ms retention_clock_trusted(struct retention_clock *c, struct clock_reading own, int64_t wait_ms)
{
    time_ms agreed = retention_clock_now(c, own, wait_ms),
            before = carried_forward(c->trusted, own.steady_ms);
    if (agreed == RETENTION_TIME_NONE && own.wall - before > RETENTION_CLOCK_TOLERANCE_MS)
        return before;
    if (own.wall - before >= RETENTION_JUMP_MS_MIN &&
        latest_witness(c, own.steady_ms) == RETENTION_TIME_NONE) {
        c->jump.to = carried_forward(own, c->jumped_at_ms);
        c->jump.from = (struct clock_reading){before, own.steady_ms};
    }
    c->trusted = (struct clock_reading){agreed == RETENTION_TIME_NONE ? own.wall : agreed, own.steady_ms};
    return c->trusted.wall;
}

struct clock_jump retention_clock_jump(const struct retention_clock *c, int64_t steady_ms)
{
    if (c->jump.to == 0 || steady_ms - c->jump.from.steady_ms > RETENTION_JUMP_REMEMBERED_MS)
        return (struct clock_jump){0};
    return (struct clock_jump){c->jump.to, carried_forward(c->jump.from, steady_ms)};
}

int64_t retention_clock_lead_ms(struct retention_clock *c, struct clock_reading own)
{
    time_ms agreed = retention_clock_now(c, own, 0);
    for (unsigned i = 0; i < c->count; i++)
        if (own.steady_ms - c->witnesses[i].reading.steady_ms <= RETENTION_WITNESS_RECENT_MS)
            return own.wall - agreed;
    return 0;
}
