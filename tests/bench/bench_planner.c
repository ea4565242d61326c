// SPDX-License-Identifier: Apache-2.0
// Times the planner on 100,000 partitions of very different sizes and 100 brokers; prints milliseconds as
// JSON.
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/planner/planner.h"

enum { BROKERS = 100, PARTITIONS = 100000, FACTOR = 3 };

struct scenario {
    const char *name;
    int filled;     // brokers that hold replicas at first
    int draining;   // of those
    int racks;      // 1: none
    int topic_size; // partitions
    int hot;        // brokers that lead partitions ten times as large
};

static int below(uint64_t *counter, int limit)
{
    ++*counter;
    return (int)(hash_bytes_seeded(counter, sizeof *counter, 0) % (uint64_t)limit);
}

// Replicas are scattered without regard to racks, so the planner has to repair those too.
static double plan_ms(const struct scenario *s, struct arena *arena)
{
    struct planner_broker brokers[BROKERS];
    struct planner_partition *partitions = arena_alloc(arena, PARTITIONS * sizeof *partitions);
    uint64_t random = 0;
    for (int b = 0; b < BROKERS; b++)
        brokers[b] = (struct planner_broker){.id = b,
                                             .rack = slice_str(arena_printf(arena, "%d", b % s->racks)),
                                             .role = b < s->draining ? PLANNER_DRAINING : PLANNER_OPEN};
    for (int i = 0; i < PARTITIONS; i++) {
        struct broker_list replicas = broker_list_create(arena, FACTOR);
        while (replicas.count < FACTOR) {
            broker_id id = below(&random, s->filled);
            if (!broker_list_has(replicas, id))
                replicas.ids[replicas.count++] = id;
        }
        int64_t size = (replicas.ids[0] < s->hot ? 10LL : 1LL) << (20 + below(&random, 14));
        partitions[i] = (struct planner_partition){
            .topic = i / s->topic_size, .size = size, .replicas = replicas, .isr = replicas};
    }
    struct planner_input in = {
        brokers, BROKERS, partitions, PARTITIONS, s->draining ? PLANNER_KEEP_BALANCE : PLANNER_REBALANCE,
        false};
    clock_t start = clock();
    bool feasible = planner_run(&in, arena);
    MUST(feasible);
    return 1000.0 * (double)(clock() - start) / CLOCKS_PER_SEC;
}

int main(void)
{
    static const struct scenario scenarios[] = {
        {"add_10", 90, 0, 1, 100, 0},
        {"add_10_with_racks", 90, 0, 3, 100, 0},
        {"add_50_small_topics", 50, 0, 5, 4, 0},
        {"drain_10", 100, 10, 3, 100, 0},
        {"uneven_bytes", 100, 0, 1, 100, 10},
    };
    for (size_t i = 0; i < sizeof scenarios / sizeof *scenarios; i++) {
        struct arena arena;
        arena_init(&arena);
        printf("%s\"%s\": %.0f", i ? ", " : "{", scenarios[i].name, plan_ms(&scenarios[i], &arena));
        arena_fini(&arena);
    }
    puts("}");
    return 0;
}
