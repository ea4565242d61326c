// SPDX-License-Identifier: Apache-2.0
// The checkers are content with a cluster whose nodes crash and come back, and cost less than it does.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <cmocka.h>
#include "tests/sim/check/check.h"
#include "tests/sim/check/reference.h"
#include "tests/unit/test_group.h"

void sim_fail(struct sim *s, const char *checker, const char *fmt, ...)
{
    char text[512];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    fail_msg("seed %llu, %llu ms: %s: %s", (unsigned long long)s->plan->seed,
             (unsigned long long)world_now(s->world) / 1000, checker, text);
    abort();
}

void sim_note(struct sim *s, const struct sim_note *n)
{
    if (getenv("SIM_VERBOSE") && n->text)
        (void)fprintf(stderr, "%llu n%u: %s\n", (unsigned long long)world_now(s->world) / 1000,
                      n->node ? n->node->index : 99, n->text);
    sim_checks_note(s->checks, n);
}

void sim_trace(struct sim *s, const char *who, const char *fmt, ...) {}

static double spent; // seconds in the checkers

static void observe(void *data, struct world_host *h)
{
    struct sim *s = data;
    struct sim_node *n = h ? sim_cluster_host_node(s->cluster, h) : NULL;
    if (!n)
        return;
    struct timespec a, b;
    (void)clock_gettime(CLOCK_MONOTONIC, &a);
    sim_checks_after_event(s->checks, n);
    (void)clock_gettime(CLOCK_MONOTONIC, &b);
    spent += (double)(b.tv_sec - a.tv_sec) + (double)(b.tv_nsec - a.tv_nsec) * 1e-9;
}

static void run_cluster(uint64_t seed, unsigned rounds)
{
    struct plan p = {.seed = seed,
                     .controllers = 3,
                     .brokers = 2,
                     .dynamic = seed % 2,
                     .log_dirs = 1,
                     .data_loops = 1,
                     .snapshot_bytes = 2000,
                     .metadata_segment_bytes = 4000};
    struct sim s = {.plan = &p, .world = world_new(seed)};
    (void)sim_cluster_new(&s);
    s.checks = sim_checks_new(&s);
    world_set_observer(s.world, observe, &s);
    unsigned count = sim_cluster_count(s.cluster);
    for (unsigned i = 0; i < count; i++)
        sim_node_start(sim_cluster_node(s.cluster, i));
    for (unsigned r = 0; r < rounds; r++) {
        struct sim_node *n = sim_cluster_node(s.cluster, (unsigned)world_between(s.world, 0, count - 1));
        world_run(s.world, world_between(s.world, 100, 8000));
        if (n->server)
            sim_node_crash(n, world_between(s.world, 0, 1));
        else
            sim_node_start(n);
    }
    for (unsigned i = 0; i < count; i++)
        sim_node_start(sim_cluster_node(s.cluster, i));
    const char *why = "";
    for (unsigned i = 0; i < 600 && !sim_cluster_is_well(s.cluster, &why); i++)
        world_run(s.world, 100);
    if (!sim_cluster_is_well(s.cluster, &why))
        fail_msg("seed %llu: %s", (unsigned long long)seed, why);
    sim_checks_at_end(s.checks);
    print_message("seed %llu: %llu events, %zu batches, %llu ms\n", (unsigned long long)seed,
                  (unsigned long long)world_events(s.world),
                  sim_reference_count(sim_checks_reference(s.checks)),
                  (unsigned long long)world_now(s.world) / 1000);
    world_set_observer(s.world, NULL, NULL);
    sim_cluster_free(s.cluster);
    sim_checks_free(s.checks);
    world_free(s.world);
}

static void crashes_break_no_promise(void **state)
{
    const char *first = getenv("SIM_SEED");
    struct timespec a, b;
    (void)clock_gettime(CLOCK_MONOTONIC, &a);
    for (uint64_t seed = 1; seed <= (first ? 1 : 3); seed++)
        run_cluster(first ? strtoull(first, NULL, 10) : seed, 20);
    (void)clock_gettime(CLOCK_MONOTONIC, &b);
    double all = (double)(b.tv_sec - a.tv_sec) + (double)(b.tv_nsec - a.tv_nsec) * 1e-9;
    print_message("%.0f ms, of them %.0f ms in checkers\n", all * 1e3, spent * 1e3);
}

TEST_GROUP("checks_cluster")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(crashes_break_no_promise)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
