// SPDX-License-Identifier: Apache-2.0
// The sums of clients' rows, and of the brokers' activity.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "core/protocol/activity.h"
#include "core/protocol/gen/errors.h"
#include "tests/unit/test_group.h"

static void a_flood_of_clients_hides_no_other_kind(void **state)
{
    struct arena arena;
    struct client_tally t;
    arena_init(&arena);
    client_tally_init(&t, &arena, 1000);
    for (int i = 0; i < 100000; i++) {
        char id[16];
        (void)snprintf(id, sizeof id, "%d", i);
        client_tally_add(&t, &(client_row){.client_id = slice_str(id), .refusals = i % 2, .rate_in = 50});
    }
    size_t flood = hmap_count(&t.rows);
    client_tally_add(&t, &(client_row){.client_id = SLICE_LIT("refused"), .refusals = 76});
    client_tally_add(&t, &(client_row){.client_id = SLICE_LIT("busy"), .rate_out = 1000000});
    client_tally_add(&t, &(client_row){.client_id = SLICE_LIT("throttled"), .throttled = true});
    client_report all = client_tally_finish(&t);
    assert_true(all.partial && arena.used < 2000000);
    assert_int_equal(all.clients_count, flood + 3);
    arena_fini(&arena);
}

static void an_old_broker_makes_the_sums_unknown_but_hides_no_error(void **state)
{
    struct arena arena;
    struct client_tally t;
    arena_init(&arena);
    client_tally_init(&t, &arena, 1);
    client_tally_add(&t, &(client_row){.detailed = true, .refusals = 1, .last_error = KE_INVALID_RECORD});
    client_tally_add(
        &t, &(client_row){.detailed = true, .last_error = KE_CORRUPT_MESSAGE, .last_error_age_ms = 9});
    client_tally_add(&t, &(client_row){0});
    struct client_figures f = client_figures_of(client_tally_finish(&t).clients);
    assert_true(f.refusals < 0 && f.request_rate < 0 && f.latency_us < 0 && f.batch_records < 0);
    assert_string_equal(f.error, "INVALID_RECORD");
    arena_fini(&arena);
}

// Broker 2 is slow both as a leader and as a follower.
static void a_slow_leader_blames_no_follower(void **state)
{
    struct arena arena;
    struct activity a;
    arena_init(&arena);
    activity_init(&a, &arena);
    for (broker_id leader = 0; leader < 3; leader++) {
        struct kp_describe_clients_response_wait waits[2] = {{.broker_id = (leader + 1) % 3},
                                                             {.broker_id = (leader + 2) % 3}};
        for (int i = 0; i < 2; i++)
            waits[i].wait_ms = leader == 2 || waits[i].broker_id == 2 ? 170 : 2;
        activity_add(&a, leader, &(client_report){.waits = waits, .waits_count = 2});
    }
    for (broker_id id = 0; id < 3; id++)
        assert_int_equal(activity_of_broker(&a, id).wait_ms, id == 2 ? 170 : 2);
    activity_fini(&a);
    arena_fini(&arena);
}

TEST_GROUP("activity")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flood_of_clients_hides_no_other_kind),
        cmocka_unit_test(an_old_broker_makes_the_sums_unknown_but_hides_no_error),
        cmocka_unit_test(a_slow_leader_blames_no_follower),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
