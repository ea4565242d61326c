// SPDX-License-Identifier: Apache-2.0
// The steps of a fan-out on real pool threads.
#include "tests/unit/net/net_fixture.h"

#include <pthread.h>
#include <semaphore.h>

#include "core/server/scheduler/fan_out.h"
#include "tests/unit/test_group.h"

#define STEPS ((size_t)3 * FAN_OUT_JOBS_MAX)

struct trial {
    pthread_barrier_t together; // passed only by FAN_OUT_JOBS_MAX steps that run at the same time
    atomic_int runs[STEPS];     // of each step
    int runs_when_done;         // of all steps
    sem_t done;
};

static void step(void *data, size_t index)
{
    struct trial *t = data;
    (void)pthread_barrier_wait(&t->together);
    t->runs[index]++;
}

static void done(void *data)
{
    struct trial *t = data;
    for (size_t i = 0; i < STEPS; i++)
        t->runs_when_done += t->runs[i];
    (void)sem_post(&t->done);
}

static void begin(void *data)
{
    fan_out_run(&(struct fan_out){.pool = node_pool_create(node, "test", FAN_OUT_JOBS_MAX),
                                  .loop = loops[0],
                                  .count = STEPS,
                                  .blocking = STEPS,
                                  .step = step,
                                  .done = done,
                                  .data = data});
}

static void steps_run_side_by_side_and_each_once(void **state)
{
    struct trial t = {0};
    assert_int_equal(pthread_barrier_init(&t.together, NULL, FAN_OUT_JOBS_MAX), 0);
    assert_int_equal(sem_init(&t.done, 0, 0), 0);
    node_up(NULL);
    on_loop(loops[0], begin, &t);
    assert_int_equal(sem_wait(&t.done), 0);
    node_down();
    assert_int_equal(t.runs_when_done, STEPS);
    for (size_t i = 0; i < STEPS; i++)
        assert_int_equal(t.runs[i], 1);
}

TEST_GROUP("fan_out")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(steps_run_side_by_side_and_each_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
