// SPDX-License-Identifier: Apache-2.0
// Children and the shrinker: every way to die is an outcome with its name, and a long plan that fails becomes
// the few events that it takes.
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <cmocka.h>

#include "core/base/assert.h"
#include "tests/sim/runner/batch.h"
#include "tests/sim/runner/shrink.h"
#include "tests/sim/runner/trace.h"
#include "tests/unit/test_group.h"

static void run_well(const struct plan *p, FILE *trace, struct run_report *report)
{
    report->steps = 3;
    report->done = true;
}

static void run_into_must(const struct plan *p, FILE *trace, struct run_report *report)
{
    report->steps = 7;
    MUST(p->seed == 0);
}

static void run_into_signal(const struct plan *p, FILE *trace, struct run_report *report)
{
    (void)raise(SIGTERM);
}

static void run_half(const struct plan *p, FILE *trace, struct run_report *report)
{
    // it ends as if all were well, and did not come to its end
}

__attribute__((noreturn)) static void fail_as(struct run_report *report, const char *checker)
{
    report->failed = true;
    (void)snprintf(report->checker, sizeof report->checker, "%s", checker);
    (void)snprintf(report->reason, sizeof report->reason, "it was so");
    _exit(RUN_EXIT_FAILED);
}

// Fails where a crash of node 1 is followed by a one-way cut, while there are three controllers and a
// consumer; other plans with a pause fail in another way.
static void run_artificial(const struct plan *p, FILE *trace, struct run_report *report)
{
    bool crashed = false, consumer = false, paused = false;
    for (uint32_t i = 0; i < p->clients_count; i++)
        consumer |= p->clients[i].kind == PLAN_CONSUMER;
    for (size_t i = 0; i < p->events_count; i++) {
        const struct plan_event *e = &p->events[i];
        crashed |= e->kind == PLAN_CRASH && e->node == 1;
        paused |= e->kind == PLAN_PAUSE;
        if (e->kind == PLAN_CUT_ONE_WAY && crashed && consumer && p->controllers >= 3)
            fail_as(report, "artificial");
    }
    if (paused)
        fail_as(report, "another");
    report->done = true;
}

static struct child *run_with(void (*run)(const struct plan *p, FILE *trace, struct run_report *report),
                              const struct plan *p)
{
    struct child_opts o = {.run = run};
    struct child *c = child_start(p, &o);
    child_wait(c);
    return c;
}

static void a_run_that_ends_is_well(void **state)
{
    struct plan p;
    plan_init(&p);
    struct child *c = run_with(run_well, &p);
    assert_null(child_failure(c));
    assert_int_equal(c->report->steps, 3);
    child_free(c);
}

static void an_assertion_is_a_finding_with_its_place(void **state)
{
    struct plan p;
    plan_init(&p);
    struct child *c = run_with(run_into_must, &p);
    assert_string_equal(child_failure(c), "no-crash");
    assert_non_null(strstr(child_reason(c), "must not happen: p->seed == 0"));
    assert_int_equal(c->report->steps, 7);
    child_free(c);
}

static void a_signal_is_a_finding(void **state)
{
    struct plan p;
    plan_init(&p);
    struct child *c = run_with(run_into_signal, &p);
    assert_string_equal(child_failure(c), "no-crash");
    child_free(c);
}

static void an_early_end_is_a_finding(void **state)
{
    struct plan p;
    plan_init(&p);
    struct child *c = run_with(run_half, &p);
    assert_string_equal(child_failure(c), "no-crash");
    child_free(c);
}

// A plan with everything in it that fails in the artificial way, by adding the two events to a drawn one.
static void make_failing(struct plan *p)
{
    struct plan_filter f = {.only = true, .faults_ms = 60000};
    for (int k = 0; k < PLAN_KINDS_COUNT; k++)
        f.kinds[k] = k != PLAN_WIPE && k != PLAN_READ_ROT && k != PLAN_RESTORE_OLD && k != PLAN_COPY;
    for (uint64_t seed = 1;; seed++) {
        plan_make(p, seed, &f);
        struct child *c = run_with(run_artificial, p);
        bool found = child_failure(c) && strcmp(child_failure(c), "artificial") == 0;
        child_free(c);
        if (found && p->events_count > 100 && p->brokers > 1 && !plan_is_replicated(p))
            return;
        plan_free(p);
        assert_true(seed < 100);
    }
}

static void the_shrinker_leaves_what_it_takes(void **state)
{
    struct plan p;
    make_failing(&p);
    struct child *c = run_with(run_artificial, &p);
    struct child_opts o = {.run = run_artificial};
    struct shrink_result small;
    shrink_plan(c, &o, 60000, NULL, &small);
    assert_false(small.out_of_time);
    assert_int_equal(small.plan.events_count, 2);
    assert_int_equal(small.plan.events[0].kind, PLAN_CRASH);
    assert_int_equal(small.plan.events[1].kind, PLAN_CUT_ONE_WAY);
    assert_int_equal(small.plan.clients_count, 1);
    assert_int_equal(small.plan.controllers, 3);
    assert_true(small.plan.brokers <= 1);
    assert_string_equal(child_failure(small.last), "artificial");
    child_free(small.last);
    plan_free(&small.plan);
    child_free(c);
    plan_free(&p);
}

static void the_report_names_what_it_takes_to_repeat(void **state)
{
    struct plan p;
    plan_init(&p);
    struct child *c = run_with(run_into_must, &p);
    char *text = NULL;
    size_t len;
    FILE *f = open_memstream(&text, &len);
    child_print_failure(c, "--seed 1", f);
    fclose(f);
    assert_non_null(strstr(text, "seed 1 step 7"));
    assert_non_null(strstr(text, "checker no-crash"));
    assert_non_null(strstr(text, "repeat: tests/sim/run --seed 1"));
    free(text);
    child_free(c);
}

// ---- the same plan is the same run -----------------------------------------------------------------------
static void a_repeated_run_ends_where_it_parts_from_the_first_one(void **state)
{
    struct plan p;
    plan_init(&p);
    p.faults_ms = 1000;
    struct child *c = run_with(NULL, &p);
    assert_null(child_failure(c));
    struct child_opts o = {0};
    struct child *again = child_again(c, &o);
    assert_true(child_same_run(c, again));
    child_free(again);
    c->report->marks[3]++;
    again = child_again(c, &o);
    assert_false(child_same_run(c, again));
    assert_string_equal(child_failure(again), "same-run");
    assert_int_equal(again->report->steps, 3 * RUN_MARK_STEPS);
    child_free(again);
    child_free(c);
}

static void run_longer_again(const struct plan *p, FILE *trace, struct run_report *report)
{
    report->steps = report->same_as ? 4 : 3;
    report->done = true;
}

static bool next_of_four(void *data, struct plan *p, char *name, size_t size)
{
    unsigned *made = data;
    plan_init(p);
    (void)snprintf(name, size, "seed %u", *made);
    return (*made)++ < 4;
}

static void every_so_many_good_runs_one_is_made_twice(void **state)
{
    unsigned made = 0;
    struct batch b = {
        .jobs = 1, .go_on = true, .quiet = true, .repeat_every = 2, .next = next_of_four, .data = &made};
    b.opts.run = run_longer_again;
    batch_run(&b);
    assert_int_equal(b.runs, 4);
    assert_int_equal(b.failures, 2);
    assert_string_equal(b.first_checker, "same-run");
}

TEST_GROUP("runner")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_run_that_ends_is_well),
        cmocka_unit_test(an_assertion_is_a_finding_with_its_place),
        cmocka_unit_test(a_signal_is_a_finding),
        cmocka_unit_test(an_early_end_is_a_finding),
        cmocka_unit_test(the_shrinker_leaves_what_it_takes),
        cmocka_unit_test(the_report_names_what_it_takes_to_repeat),
        cmocka_unit_test(a_repeated_run_ends_where_it_parts_from_the_first_one),
        cmocka_unit_test(every_so_many_good_runs_one_is_made_twice),
    };
    return cmocka_run_group_tests_name("runner", tests, NULL, NULL);
}
