// SPDX-License-Identifier: Apache-2.0
// Plans: the same from the same seed, within their limits, whole after they were text.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "tests/sim/plan/plan_features.h"
#include "tests/sim/plan/plan_pauses.h"
#include "tests/unit/test_group.h"

#define SEEDS 10000

static char *text_of(const struct plan *p)
{
    char *text = NULL;
    size_t len;
    FILE *f = open_memstream(&text, &len);
    assert_non_null(f);
    plan_print(p, f);
    fclose(f);
    return text;
}

static int read_text(struct plan *p, const char *text, struct errmsg *msg)
{
    FILE *f = fmemopen((void *)(uintptr_t)text, strlen(text), "r");
    assert_non_null(f);
    int err = plan_load_from(p, f, "plan", msg);
    fclose(f);
    return err;
}

// What a seed makes stays within what a cluster must survive.
static void plans_stay_within_limits(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct plan p;
        plan_make(&p, seed, NULL);
        ssize_t event;
        const char *why = plan_limits_broken(&p, &event);
        if (why)
            fail_msg("seed %llu, event %zd: %s", (unsigned long long)seed, event, why);
        assert_true(plan_nodes(&p) <= PLAN_NODES_MAX);
        assert_true(p.brokers > 0 || p.combined);
        assert_true(p.clients_count > 0 && p.clients_count <= PLAN_CLIENTS_MAX);
        for (size_t i = 1; i < p.events_count; i++)
            assert_true(p.events[i - 1].at_ms <= p.events[i].at_ms);
        plan_free(&p);
    }
}

// Every kind of fault and operation is drawn, at every kind of node, and no run has them all.
static void every_kind_is_drawn(void **state)
{
    unsigned runs[PLAN_KINDS_COUNT] = {0};
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        struct plan p;
        plan_make(&p, seed, NULL);
        bool has[PLAN_KINDS_COUNT] = {false};
        for (size_t i = 0; i < p.events_count; i++)
            has[p.events[i].kind] = true;
        for (int k = 0; k < PLAN_KINDS_COUNT; k++)
            runs[k] += has[k];
        plan_free(&p);
    }
    for (int k = 0; k < PLAN_KINDS_COUNT; k++) {
        bool opt_in = (k >= PLAN_RECOVER && k <= PLAN_MIRROR) || k == PLAN_DEMOTE || k == PLAN_JOIN ||
                      k == PLAN_LEAVE || plan_kind_is_of_store((enum plan_kind)k);
        if (opt_in ? runs[k] > 0 : runs[k] < 50)
            fail_msg("%s was drawn in %u of 1000 runs", plan_kind_word((enum plan_kind)k), runs[k]);
        assert_true(k == PLAN_TOPIC_CREATE || runs[k] < 800);
    }
}

// One broker is there at the start, at least three at some time, and one stays.
static void a_cluster_grows_from_one_broker(void **state)
{
    unsigned shrinking = 0;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct plan p;
        plan_make(&p, seed, &(struct plan_filter){.grows = true});
        uint32_t joins = 0, leaves = 0;
        for (size_t i = 0; i < p.events_count; i++) {
            joins += p.events[i].kind == PLAN_JOIN;
            leaves += p.events[i].kind == PLAN_LEAVE;
        }
        assert_true(plan_brokers(&p) >= PLAN_FULL_FACTOR);
        assert_int_equal(joins, plan_brokers(&p) - 1);
        assert_true(leaves <= joins);
        shrinking += leaves > 0;
        plan_free(&p);
    }
    assert_in_range(shrinking, 100, 180);
}

static void text_reads_back_as_the_same_plan(void **state)
{
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct plan p, again;
        struct errmsg msg;
        plan_make(&p, seed, &(struct plan_filter){.break_limits = seed % 2});
        char *first = text_of(&p);
        if (read_text(&again, first, &msg) != 0)
            fail_msg("seed %llu: %s", (unsigned long long)seed, msg.text);
        char *second = text_of(&again);
        assert_string_equal(first, second);
        free(first);
        free(second);
        plan_free(&p);
        plan_free(&again);
    }
}

static void one_seed_makes_one_plan(void **state)
{
    struct plan p;
    plan_make(&p, 7, NULL);
    char *first = text_of(&p);
    plan_free(&p);
    plan_make(&p, 7, NULL);
    char *second = text_of(&p);
    plan_free(&p);
    assert_string_equal(first, second);
    free(second);
    plan_make(&p, 8, NULL);
    second = text_of(&p);
    plan_free(&p);
    assert_string_not_equal(first, second);
    free(first);
    free(second);
}

static void a_filter_leaves_other_faults_out(void **state)
{
    struct plan_filter f = {.only = true, .faults_ms = 30000};
    f.kinds[PLAN_POWER] = true;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct plan p;
        plan_make(&p, seed, &f);
        bool seen = false;
        assert_int_equal(p.faults_ms, 30000);
        for (size_t i = 0; i < p.events_count; i++) {
            enum plan_kind k = p.events[i].kind;
            assert_true(k == PLAN_POWER || !plan_kind_is_fault(k));
            seen |= k == PLAN_POWER;
        }
        assert_true(seen);
        plan_free(&p);
    }
}

static void removing_an_event_leaves_the_others(void **state)
{
    struct plan p, copy;
    plan_make(&p, 3, NULL);
    assert_true(p.events_count > 3);
    plan_copy(&copy, &p);
    plan_remove_event(&copy, 1);
    assert_int_equal(copy.events_count, p.events_count - 1);
    assert_int_equal(copy.events[0].id, p.events[0].id);
    assert_int_equal(copy.events[1].id, p.events[2].id);
    assert_int_equal(p.events[1].id, 2);
    plan_free(&copy);
    plan_free(&p);
}

// Two voters of three with wiped disks are more than a cluster must survive.
static void limits_see_what_goes_too_far(void **state)
{
    static const char *const too_far[] = {
        "kraft-plan 1\ncontrollers 3\nevent 1 at=100 for=10 wipe node=0\nevent 2 at=900 for=10 wipe node=1\n",
        "kraft-plan 1\ncontrollers 1\nevent 1 at=100 for=10 wipe node=0\n",
        "kraft-plan 1\ncontrollers 3\nevent 1 at=100 for=900 read-rot node=0 a=1\nevent 2 at=900 pause "
        "node=1\n",
        "kraft-plan 1\ncontrollers 3\nevent 1 at=100 for=900 read-rot node=0 a=1\nevent 2 at=900 crash "
        "node=active\n",
        "kraft-plan 1\ncontrollers 3\nevent 1 at=100 restore-old node=2\nevent 2 at=4900 restore-old "
        "node=2\n",
        "kraft-plan 1\nfaults-ms 100\nevent 1 at=100 crash node=0\n",
    };
    for (size_t i = 0; i < sizeof too_far / sizeof *too_far; i++) {
        struct plan p;
        struct errmsg msg = {.text = ""};
        if (read_text(&p, too_far[i], &msg) != 0)
            fail_msg("%s", msg.text);
        assert_non_null(plan_limits_broken(&p, NULL));
        plan_free(&p);
    }
}

// A broker without the controller role may lose its disk: its partitions have one replica, all know it.
static void limits_let_brokers_lose_disks(void **state)
{
    struct plan p;
    assert_int_equal(
        read_text(&p, "kraft-plan 1\nbrokers 2\nevent 1 at=9 wipe node=1\nevent 2 at=9 wipe node=2\n", NULL),
        0);
    assert_null(plan_limits_broken(&p, NULL));
    plan_free(&p);
}

static void damaged_text_is_refused_with_its_line(void **state)
{
    static const struct {
        const char *text, *says;
    } cases[] = {
        {"", "begins with"},
        {"plan\n", "line 1"},
        {"kraft-plan 2\n", "line 1"},
        {"kraft-plan 1\n\n# so\nnonsense 4\n", "line 4: unknown setting 'nonsense'"},
        {"kraft-plan 1\ncontrollers 99\n", "line 2"},
        {"kraft-plan 1\ncontrollers -1\n", "line 2"},
        {"kraft-plan 1\ncontrollers\n", "line 2"},
        {"kraft-plan 1\nclient smoker\n", "unknown client 'smoker'"},
        {"kraft-plan 1\nclient producer pace=x\n", "line 2"},
        {"kraft-plan 1\nclient producer batch=0\n", "line 2"},
        {"kraft-plan 1\nevent\n", "line 2"},
        {"kraft-plan 1\nevent 1 at=5\n", "without a kind"},
        {"kraft-plan 1\nevent 1 at=5 sneeze\n", "unknown kind 'sneeze'"},
        {"kraft-plan 1\nevent 1 at=-5 crash\n", "line 2"},
        {"kraft-plan 1\nevent 1 at=5 crash node=9\n", "not there"},
        {"kraft-plan 1\nevent 1 at=5 crash\nevent 1 at=5 crash\n", "one number"},
        {"kraft-plan 1\nbrokers 0\n", "no broker"},
        {"kraft-plan 1\nmode\n", "mode is"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct plan p;
        struct errmsg msg = {.text = ""};
        FILE *f = fmemopen((void *)(uintptr_t)cases[i].text, strlen(cases[i].text) + 1, "r");
        assert_int_equal(plan_load_from(&p, f, "plan", &msg), ERR_MALFORMED);
        fclose(f);
        if (strstr(msg.text, cases[i].says) == NULL)
            fail_msg("'%s' gives '%s'", cases[i].text, msg.text);
    }
}

static void comments_and_order_do_not_matter(void **state)
{
    struct plan p;
    const char *text =
        "# found\nkraft-plan 1 # first\n\nevent 2 at=90 crash node=0 # then\nevent 1 at=5 crash node=active\n"
        "client consumer\n";
    assert_int_equal(read_text(&p, text, NULL), 0);
    assert_int_equal(p.events_count, 2);
    assert_int_equal(p.events[0].id, 1);
    assert_int_equal(p.events[0].node, PLAN_NODE_ACTIVE);
    assert_int_equal(p.clients[0].kind, PLAN_CONSUMER);
    plan_free(&p);
}

static const struct pause_promise *promise_of_row(const char *row)
{
    for (const struct pause_promise *x = pause_promises; x->pause; x++) {
        char first[256], last[256];
        (void)snprintf(first, sizeof first, "| %s |", x->failure ? x->failure : "");
        size_t len = (size_t)snprintf(last, sizeof last, "| %s |\n", x->pause);
        if (strncmp(row, first, strlen(first)) == 0 && strlen(row) > len &&
            strcmp(row + strlen(row) - len, last) == 0)
            return x;
    }
    return NULL;
}

// A row that is new or says something else needs a scenario and a bound, and no promise outlives its words.
static void the_pauses_of_the_manual_and_the_promises_are_the_same(void **state)
{
    FILE *page = fopen(FAILOVER_PAGE, "re");
    assert_non_null(page);
    char line[1024];
    unsigned found = 0, promises = 0;
    bool in_table = false;
    while (fgets(line, sizeof line, page)) {
        in_table = in_table && line[0] == '|';
        if (in_table && line[1] != '-' && !promise_of_row(line))
            fail_msg("tests/sim/plan/plan_pauses.c has no promise for this row: %s", line);
        found += in_table && line[1] != '-';
        in_table |= strncmp(line, "| Failure |", strlen("| Failure |")) == 0;
        for (const struct pause_promise *x = pause_promises; x->pause; x++)
            found += !x->failure && strstr(line, x->pause);
    }
    (void)fclose(page);
    while (pause_promises[promises].pause)
        promises++;
    assert_int_equal(found, promises);
}

static void consecutive_seeds_test_every_promise_with_plans_that_read_back(void **state)
{
    const struct pause_promise *next = pause_promises;
    for (uint64_t seed = 0; seed < plan_pause_scenarios(); seed++) {
        struct plan p, again;
        plan_init(&p);
        p.seed = seed;
        next += plan_make_pauses(&p) == next;
        char *text = text_of(&p);
        assert_int_equal(read_text(&again, text, NULL), 0);
        char *same = text_of(&again);
        assert_string_equal(text, same);
        free(text);
        free(same);
        plan_free(&p);
        plan_free(&again);
    }
    assert_null(next->pause);
}

static uint32_t count_at(const struct plan *p, uint64_t at_ms, enum plan_kind kind)
{
    uint32_t count = 0;
    for (size_t i = 0; i < p->events_count; i++)
        count += p->events[i].at_ms == at_ms && p->events[i].kind == kind;
    return count;
}

static void a_source_loses_power_or_its_newest_disks_at_a_forced_promotion(void **state)
{
    unsigned power_cuts = 0, restores = 0;
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        struct plan p;
        plan_make(&p, seed, &(struct plan_filter){.features = plan_feature_bit(PLAN_MIRRORED)});
        for (const struct plan_event *e = p.events; e < p.events + p.events_count; e++) {
            if (e->kind != PLAN_MIRROR || e->a != PLAN_MIRROR_FORCE)
                continue;
            power_cuts += count_at(&p, e->at_ms, PLAN_POWER) >= plan_nodes(&p);
            restores += count_at(&p, e->at_ms, PLAN_RESTORE_OLD) >= 3;
        }
        plan_free(&p);
    }
    assert_true(power_cuts > 0);
    assert_true(restores > 0);
}

static void seeds_draw_their_features_independently(void **state)
{
    unsigned met[PLAN_FEATURES_COUNT][PLAN_FEATURES_COUNT] = {0};
    for (uint64_t seed = 1; seed <= 500; seed++) {
        struct plan p;
        plan_make(&p, seed, &(struct plan_filter){.draws_features = true});
        assert_null(plan_limits_broken(&p, NULL));
        plan_features set = plan_features_of(&p);
        for (enum plan_feature a = 0; a < PLAN_FEATURES_COUNT; a++)
            for (enum plan_feature b = 0; b < PLAN_FEATURES_COUNT; b++)
                met[a][b] += plan_features_have(set, a) && plan_features_have(set, b);
        plan_free(&p);
    }
    for (enum plan_feature a = 0; a < PLAN_FEATURES_COUNT; a++)
        for (enum plan_feature b = 0; b < PLAN_FEATURES_COUNT; b++)
            assert_in_range(met[a][b], a == b ? 150 : 50, a == b ? 250 : 110); // 40 % and 16 %
}

static bool sets_flush_messages(const struct plan *p)
{
    for (const struct plan_event *e = p->events; e < p->events + p->events_count; e++)
        if (e->kind == PLAN_CONFIG_SET && e->b == PLAN_KEY_FLUSH_MESSAGES)
            return true;
    return false;
}

static void every_mode_syncs_by_default_unless_it_is_unsynced(void **state)
{
    struct plan_filter modes[] = {{0},
                                  {.draws_features = true},
                                  {.replicated = true},
                                  {.break_limits = true},
                                  {.pauses = true},
                                  {.slow = true}};
    for (uint64_t seed = 1; seed <= 600; seed++) {
        struct plan_filter f = modes[seed / 100 % (sizeof modes / sizeof *modes)];
        struct plan p;
        plan_make(&p, seed, &f);
        assert_true(plan_syncs_by_default(&p));
        assert_true(plan_syncs_every_topic(&p));
        assert_false(sets_flush_messages(&p));
        plan_free(&p);
        f.unsynced = true;
        plan_make(&p, seed, &f);
        assert_int_equal(p.syncs, p.blackouts);
        assert_int_equal(plan_syncs_by_default(&p), p.blackouts && p.mirror);
        plan_free(&p);
    }
}

static void a_named_fault_that_no_plan_would_have_is_found(void **state)
{
    struct plan_filter f = {.only = true, .kinds = {[PLAN_CRASH] = true, [PLAN_STORE_ERROR] = true}};
    assert_int_equal(plan_filter_dropped_kind(&f), PLAN_STORE_ERROR);
    f.features = plan_feature_bit(PLAN_TIERED);
    assert_int_equal(plan_filter_dropped_kind(&f), -1);
    f.kinds[PLAN_CLONE] = true;
    assert_int_equal(plan_filter_dropped_kind(&f), PLAN_CLONE);
}

TEST_GROUP("plan")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plans_stay_within_limits),
        cmocka_unit_test(every_kind_is_drawn),
        cmocka_unit_test(a_cluster_grows_from_one_broker),
        cmocka_unit_test(text_reads_back_as_the_same_plan),
        cmocka_unit_test(one_seed_makes_one_plan),
        cmocka_unit_test(a_filter_leaves_other_faults_out),
        cmocka_unit_test(removing_an_event_leaves_the_others),
        cmocka_unit_test(limits_see_what_goes_too_far),
        cmocka_unit_test(limits_let_brokers_lose_disks),
        cmocka_unit_test(damaged_text_is_refused_with_its_line),
        cmocka_unit_test(the_pauses_of_the_manual_and_the_promises_are_the_same),
        cmocka_unit_test(consecutive_seeds_test_every_promise_with_plans_that_read_back),
        cmocka_unit_test(a_source_loses_power_or_its_newest_disks_at_a_forced_promotion),
        cmocka_unit_test(seeds_draw_their_features_independently),
        cmocka_unit_test(every_mode_syncs_by_default_unless_it_is_unsynced),
        cmocka_unit_test(a_named_fault_that_no_plan_would_have_is_found),
        cmocka_unit_test(comments_and_order_do_not_matter),
    };
    return cmocka_run_group_tests_name("plan", tests, NULL, NULL);
}
