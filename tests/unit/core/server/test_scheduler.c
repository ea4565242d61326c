// SPDX-License-Identifier: Apache-2.0
// The scheduler's rules for waking, pacing, retrying and stopping, in virtual time.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/server/scheduler/scheduler.h"
#include "core/server/scheduler/throttle.h"
#include "tests/sim/world/world.h"
#include "tests/unit/test_group.h"

#define STEPS_MAX 32
#define STEP_MS 10

// Its steps return `script` in turn; the rest of that is TASK_DONE.
struct probe {
    struct task task;
    char name;
    struct task_next script[STEPS_MAX];
    unsigned steps, releases;
};

static struct fixture {
    struct world *world;
    struct node *node;
    struct scheduler scheduler;
    struct task_class class;
    struct probe a, b, c;
    char order[STEPS_MAX + 1]; // the name of each step's task
    uint64_t at_ms[STEPS_MAX]; // and when it ended
    unsigned steps;
} f;

static struct task_next step(struct task *t)
{
    struct probe *p = LIST_ENTRY(t, struct probe, task);
    assert_true(f.steps < STEPS_MAX);
    f.order[f.steps] = p->name;
    f.at_ms[f.steps++] = world_now(f.world) / 1000;
    return p->script[p->steps++];
}

static void release(struct task *t)
{
    LIST_ENTRY(t, struct probe, task)->releases++;
}

static void boot(void *data)
{
    scheduler_init(&f.scheduler, node_loop_create(f.node, "loop"));
    task_class_init(&f.class, &f.scheduler,
                    (struct task_class){.step = step,
                                        .release = release,
                                        .pool = node_pool_create(f.node, "pool", 4),
                                        .retry_ms_first = 100,
                                        .retry_ms_max = 300});
}

static int set_up(void **state)
{
    f = (struct fixture){.world = world_new(1), .a.name = 'a', .b.name = 'b', .c.name = 'c'};
    world_set_times(f.world,
                    &(struct world_times){.disk_us_min = STEP_MS * 1000, .disk_us_max = STEP_MS * 1000});
    f.node = world_boot(world_host_new(f.world, "host"));
    return world_call(f.node, boot, NULL) ? 0 : -1;
}

static int tear_down(void **state)
{
    world_free(f.world);
    return 0;
}

static void wake(void *probe)
{
    task_wake(&f.class, &((struct probe *)probe)->task);
}

static void wake_after_a_second(void *probe)
{
    task_wake_after(&f.class, &((struct probe *)probe)->task, 1000);
}

static void resume(void *probe)
{
    task_resume(&((struct probe *)probe)->task, task_next(TASK_AGAIN));
}

static void add_slot(void *data)
{
    task_class_set_slots(&f.class, f.class.slots + 1);
}

static void stop(void *data)
{
    scheduler_stop(&f.scheduler);
}

static void call(void (*fn)(void *data), struct probe *p)
{
    assert_true(world_call(f.node, fn, p));
}

static void expect_steps(uint64_t within_ms, const char *order)
{
    world_run(f.world, within_ms);
    assert_string_equal(f.order, order);
}

static void expect_gap(unsigned before_step, uint64_t ms)
{
    assert_in_range(f.at_ms[before_step] - f.at_ms[before_step - 1], ms + STEP_MS, ms + STEP_MS + 3);
}

static void again_keeps_the_slot_and_later_gives_it_up(void **state)
{
    f.a.script[0] = task_next(TASK_AGAIN);
    f.a.script[1] = task_later(0);
    call(wake, &f.a);
    call(wake, &f.b);
    call(wake, &f.c);
    assert_false(task_class_has_room(&f.class));
    expect_steps(1000, "aabca");
    assert_true(f.a.releases == 1 && f.b.releases == 1 && f.c.releases == 1);
    assert_true(task_class_has_room(&f.class));
}

static void waking_repeats_a_running_task_once_and_a_queued_one_never(void **state)
{
    call(wake, &f.a);
    call(wake, &f.b);
    world_run(f.world, STEP_MS / 2);
    for (int i = 0; i < 3; i++) {
        call(wake, &f.a);
        call(wake, &f.b);
    }
    expect_steps(1000, "aba");
    assert_int_equal(f.a.releases, 1);
}

static void waking_ends_a_pause(void **state)
{
    call(wake_after_a_second, &f.a);
    call(wake_after_a_second, &f.b);
    expect_steps(500, "");
    call(wake, &f.a);
    expect_steps(100, "a");
    expect_steps(5000, "ab");
}

static void a_pause_that_expires_in_the_queue_adds_no_step(void **state)
{
    f.b.script[0].rest_ms = 2000;
    call(wake, &f.b);
    call(wake_after_a_second, &f.a);
    call(wake, &f.a);
    expect_steps(5000, "ba");
    expect_gap(1, 2000);
}

static void retries_back_off_until_the_task_is_done(void **state)
{
    f.a.script[0] = f.a.script[1] = f.a.script[2] = f.a.script[4] = task_next(TASK_RETRY);
    call(wake, &f.a);
    expect_steps(5000, "aaaa");
    call(wake, &f.a);
    expect_steps(5000, "aaaaaa");
    expect_gap(1, 100);
    expect_gap(2, 200);
    expect_gap(3, 300);
    expect_gap(5, 100);
}

static void a_waiting_task_keeps_its_slot(void **state)
{
    f.a.script[0] = f.b.script[0] = task_next(TASK_WAIT);
    call(wake, &f.a);
    call(wake, &f.b);
    call(wake, &f.c);
    expect_steps(1000, "a");
    call(add_slot, NULL);
    expect_steps(1000, "ab");
    call(resume, &f.a);
    expect_steps(1000, "abac");
}

static void resume_at_once(struct task *t)
{
    task_resume(t, task_next(TASK_AGAIN));
}

static void a_wait_may_end_as_it_begins(void **state)
{
    f.class.wait = resume_at_once;
    f.a.script[0] = task_next(TASK_WAIT);
    call(wake, &f.a);
    call(wake, &f.b);
    expect_steps(1000, "aab");
}

static void steps_wait_until_their_cost_is_paid(void **state)
{
    struct throttle throttle;
    throttle_init(&throttle);
    throttle_set_rate(&throttle, 1000);
    f.class.throttle = &throttle;
    world_run(f.world, 1000); // the bucket fills with 200 bytes
    f.a.script[0].cost = 1200;
    call(wake, &f.a);
    call(wake, &f.b);
    expect_steps(950, "a");
    expect_steps(100, "ab");
    throttle_fini(&throttle);
}

static struct task_next decline_b(struct task *t)
{
    return task_next(t == &f.b.task ? TASK_DONE : TASK_AGAIN);
}

static struct task_next never_again(struct task *t, struct task_next next)
{
    return task_next(TASK_DONE);
}

static void the_loop_may_overrule_a_step(void **state)
{
    f.class.prepare = decline_b;
    f.class.finish = never_again;
    f.a.script[0] = task_next(TASK_AGAIN);
    call(wake, &f.a);
    call(wake, &f.b);
    call(wake, &f.c);
    expect_steps(1000, "ac");
    assert_int_equal(f.b.releases, 1);
}

static void nothing_begins_after_a_stop_and_all_is_released(void **state)
{
    f.a.script[0] = task_next(TASK_AGAIN);
    call(wake, &f.a);
    call(wake_after_a_second, &f.b);
    world_run(f.world, STEP_MS / 2);
    call(stop, NULL);
    call(wake, &f.c);
    expect_steps(5000, "a");
    assert_true(scheduler_is_stopped(&f.scheduler));
    scheduler_fini(&f.scheduler);
    assert_true(f.a.releases == 1 && f.b.releases == 1 && f.c.releases == 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("scheduler")
{
    const struct CMUnitTest tests[] = {
        TEST(again_keeps_the_slot_and_later_gives_it_up),
        TEST(waking_repeats_a_running_task_once_and_a_queued_one_never),
        TEST(waking_ends_a_pause),
        TEST(a_pause_that_expires_in_the_queue_adds_no_step),
        TEST(retries_back_off_until_the_task_is_done),
        TEST(a_waiting_task_keeps_its_slot),
        TEST(a_wait_may_end_as_it_begins),
        TEST(steps_wait_until_their_cost_is_paid),
        TEST(the_loop_may_overrule_a_step),
        TEST(nothing_begins_after_a_stop_and_all_is_released),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
