// SPDX-License-Identifier: Apache-2.0
// Converts between record numbers and due times, in integers so that long runs do not drift.
#include "tools/kraft-admin/bench/schedule.h"

#define WAITS_MAX 4096 // due times computed in one call; neighbouring records of a longer run share one

int64_t schedule_due_ns(const struct schedule *s, int32_t partition, int64_t record)
{
    if (s->rate == 0)
        return s->start_ns;
    int64_t turn = s->sticky + 1, k = (record / turn * s->partitions + partition) * turn + record % turn;
    return s->start_ns + k / s->rate * NS_PER_S + (k % s->rate * NS_PER_S + s->rate - 1) / s->rate;
}

static int64_t share_of(const struct schedule *s, int32_t partition, int64_t records)
{
    int64_t turn = s->sticky + 1, round = turn * s->partitions, rest = records % round - partition * turn;
    return records / round * turn + (rest < 0 ? 0 : rest < turn ? rest : turn);
}

int64_t schedule_count(const struct schedule *s, int32_t partition)
{
    return share_of(s, partition, s->records);
}

int64_t schedule_count_due(const struct schedule *s, int32_t partition, int64_t now_ns)
{
    int64_t elapsed = now_ns - s->start_ns;
    if (elapsed < 0)
        return 0;
    int64_t due = elapsed / NS_PER_S * s->rate + elapsed % NS_PER_S * s->rate / NS_PER_S + 1;
    return share_of(s, partition, s->rate > 0 && due < s->records ? due : s->records);
}

void schedule_add_waits(const struct schedule *s, int32_t partition, int64_t first, int64_t count,
                        int64_t now_ns, struct hist *h)
{
    int64_t step = count / WAITS_MAX + 1;
    for (int64_t i = 0; i < count; i += step)
        hist_add_many(h, (uint64_t)(now_ns - schedule_due_ns(s, partition, first + i)) / 1000,
                      (uint64_t)(count - i < step ? count - i : step));
}
