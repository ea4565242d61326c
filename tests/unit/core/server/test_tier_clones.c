// SPDX-License-Identifier: Apache-2.0
// A cluster and a clone of its disks run side by side on one bucket; and what must not be taken for a clone.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/server/health/tier_report.h"
#include "storage/tier/store_lease.h"
#include "tests/sim/world/world_priv.h"
#include "tests/unit/core/server/tier_fixture.h"
#include "tests/unit/test_group.h"

#define STEP_MS 250
#define SEGMENTS 4
#define NO_DELAYS "log.segment.delete.delay.ms=0\n"
#define TOPIC "file.delete.delay.ms=0 local.retention.bytes=1 remote.log.delete.on.disable=true"

// The fixture's verbs act on `nodes`, so the two clusters take turns there. Each has a world of its own.
static struct nodes other;

static void switch_clusters(void)
{
    struct nodes was = nodes;
    nodes = other;
    other = was;
    mem_set_hooks(nodes.world ? &nodes.world->hooks : NULL);
}

static void run_both(uint64_t ms)
{
    for (uint64_t i = 0; i < 2 * ms / STEP_MS; i++) {
        tier_run(STEP_MS);
        switch_clusters();
    }
}

// Long enough for the sweeps to have become rare.
static void start_idle_original(unsigned brokers)
{
    tier_start(brokers, NO_DELAYS, TOPIC);
    tier_produce(SEGMENTS * TIER_PER_SEGMENT + 1);
    tier_run(7 * TIER_SETTLE_MS);
    assert_int_equal(tier_head().objects, SEGMENTS);
}

// Copies the disks of the running cluster, and switches to the clone, which is not started yet.
static void make_clone(const char *properties)
{
    switch_clusters();
    nodes_init(&nodes, 2, 1, other.count - 1, other.count == 1, "");
    nodes.store = &bucket.store;
    for (unsigned i = 0; i < nodes.count; i++) {
        struct sim_node *s = &nodes.node[i];
        int len = snprintf(s->properties, sizeof s->properties, "%s%s", other.node[i].properties, properties);
        assert_true(len < (int)sizeof s->properties);
        world_disk_copy(other.node[i].host, s->host);
    }
}

static void start(struct sim_node *s)
{
    node_start(s);
    for (int i = 0; !s->running && (s->roles & ROLE_BROKER) && i < TIER_SETTLE_MS / STEP_MS; i++)
        other.world ? run_both(STEP_MS) : tier_run(STEP_MS);
}

static void start_clone(const char *properties)
{
    make_clone(properties);
    for (unsigned i = 0; i < nodes.count; i++)
        start(&nodes.node[i]);
}

static void check_other_is_whole(void)
{
    switch_clusters();
    assert_int_equal(tier_head().objects, SEGMENTS);
    (void)tier_segments();
    switch_clusters();
}

static int teardown(void **state)
{
    if (other.world) {
        nodes_free(&nodes);
        nodes.world = NULL;
        switch_clusters();
    }
    return tier_teardown(state);
}

// ---- clones ---------------------------------------------------------------------------------------------
static void delete_records(void)
{
    tier_delete_records(SEGMENTS * TIER_PER_SEGMENT);
}

static void lower_retention(void)
{
    assert_int_equal(tier_configure("retention.bytes=1"), KE_NONE);
}

static void turn_off(void)
{
    assert_int_equal(tier_configure("remote.storage.enable=false"), KE_NONE);
}

static void (*const removals[])(void) = {delete_records, lower_retention, turn_off, tier_delete_topic};

// The objects stay while both run, and when the one that needs them has stopped.
static void check_removal_spares_other(void)
{
    run_both(TIER_SETTLE_MS);
    assert_int_equal(tier_head().objects, 0);
    check_other_is_whole();
    tier_run(2 * TIER_SETTLE_MS);
    check_other_is_whole();
}

static void a_clone_spares_an_idle_original(void **state)
{
    for (unsigned i = 0; i < sizeof removals / sizeof *removals; i++) {
        if (i > 0)
            (void)teardown(state);
        start_idle_original(0);
        start_clone("");
        removals[i]();
        check_removal_spares_other();
    }
}

static void a_clone_spares_the_original_although_it_never_claimed(void **state)
{
    start_idle_original(0);
    bucket.down = true;
    start_clone("");
    tier_delete_topic();
    bucket.down = false;
    check_removal_spares_other();
}

static void a_clone_waits_for_the_interval_of_the_original(void **state)
{
    start_idle_original(0);
    start_clone("kraft.remote.log.presence.interval.ms=50\n");
    delete_records();
    check_removal_spares_other();
}

// The clone's metadata has the original's process of broker 12, and that of broker 11 is gone.
static void a_clone_of_some_brokers_spares_the_others(void **state)
{
    start_idle_original(2);
    node_crash(nodes_get(&nodes, 11), false);
    start(nodes_get(&nodes, 11));
    node_crash(nodes_get(&nodes, 11), false);
    tier_run(7 * TIER_SETTLE_MS);
    make_clone("");
    start(nodes_get(&nodes, 1));
    start(nodes_get(&nodes, 11));
    tier_delete_topic_at(nodes_get(&nodes, 11));
    check_removal_spares_other();
}

static void the_original_spares_a_clone_whose_partition_has_no_leader(void **state)
{
    start_idle_original(2);
    node_crash(nodes_get(&nodes, 11), false);
    tier_run(TIER_SETTLE_MS); // leaves broker 12 alone in the ISR
    make_clone("");
    start(nodes_get(&nodes, 1));
    start(nodes_get(&nodes, 11));
    run_both(STEP_MS);
    switch_clusters();
    delete_records();
    run_both(2 * TIER_SETTLE_MS);
    assert_int_equal(tier_head().objects, 0);
    check_other_is_whole();
}

static void an_outage_does_not_count_as_silence(void **state)
{
    start_idle_original(0);
    start_clone("");
    delete_records();
    for (int i = 0; i < 4; i++) { // only the clone gets through now and then
        bucket.down = true;
        run_both(TIER_SETTLE_MS / 2);
        bucket.down = false;
        tier_run(3 * TIER_LEASE_MS);
    }
    check_removal_spares_other();
}

static void a_topic_that_both_copies_delete_at_once_leaves_nothing(void **state)
{
    start_idle_original(0);
    bucket.down = true;
    start_clone("");
    tier_delete_topic();
    switch_clusters();
    tier_delete_topic();
    bucket.down = false;
    run_both(TIER_SETTLE_MS);
    assert_true(bucket_is_empty());
}

static void parted_copies_delete_their_own_objects_and_survive_restarts(void **state)
{
    start_idle_original(0);
    start_clone("");
    run_both(TIER_SETTLE_MS);
    node_crash(tier_leader(), false);
    start(nodes_get(&nodes, 1));
    for (int i = 0; i < 2; i++) {
        uint64_t branch = tier_head().branch;
        assert_true(tier_head().parent != 0);
        tier_produce(2 * TIER_PER_SEGMENT);
        run_both(TIER_SETTLE_MS);
        assert_int_equal(bucket_count(".segment"), SEGMENTS + 2);
        tier_delete_records((SEGMENTS + 2) * TIER_PER_SEGMENT);
        run_both(TIER_SETTLE_MS);
        assert_true(bucket_count(".segment") == SEGMENTS && tier_head().branch == branch);
        switch_clusters();
    }
    assert_int_equal(bucket_count("/presence/"), 2);
}

// ---- no clones ------------------------------------------------------------------------------------------
static void restarts_leave_nothing_behind(void **state)
{
    start_idle_original(3);
    uint64_t branch = tier_head().branch;
    for (unsigned i = 0; i < 6; i++) {
        node_crash(&nodes.node[1 + i % 3], false);
        start(&nodes.node[1 + i % 3]);
        tier_run(TIER_LEASE_MS);
    }
    tier_delete_records(TIER_PER_SEGMENT);
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().branch == branch && bucket_count("/presence/") == 3);
    tier_check_exact();
}

// Most of its processes live for less than a round of the others.
static void a_broker_that_keeps_crashing_holds_no_deletions(void **state)
{
    tier_start(2, NO_DELAYS "kraft.remote.log.presence.interval.ms=30000\n", TOPIC);
    tier_produce(SEGMENTS * TIER_PER_SEGMENT + 1);
    tier_run(7 * TIER_SETTLE_MS);
    struct sim_node *follower = nodes_get(&nodes, tier_leader() == nodes_get(&nodes, 11) ? 12 : 11);
    for (int i = 0; i < 60; i++) {
        node_crash(follower, false);
        start(follower);
        tier_run(5000);
        assert_in_range(bucket_count("/presence/"), 2, 50);
        if (i == 50)
            delete_records();
    }
    assert_int_equal(bucket_count(".segment"), 0);
}

// The controller and a new process of the broker move elsewhere; the old process runs on without them.
static void a_replaced_broker_only_delays_deletions(void **state)
{
    start_idle_original(1);
    node_crash(nodes_get(&nodes, 1), false);
    make_clone("");
    start(nodes_get(&nodes, 1));
    start(nodes_get(&nodes, 11));
    tier_delete_topic();
    run_both(TIER_SETTLE_MS);
    assert_int_equal(bucket_count(".segment"), SEGMENTS);
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket_is_empty() && tier_head().id.sequence == 0);
}

static void a_round_costs_two_requests_and_none_without_a_tier(void **state)
{
    start_idle_original(3);
    unsigned calls = bucket.lease_calls;
    tier_run(30 * TIER_LEASE_MS);
    assert_in_range(bucket.lease_calls - calls, 3 * 2 * 29, 3 * 2 * 30);
    turn_off();
    tier_run(TIER_SETTLE_MS);
    calls = bucket.calls + bucket.lease_calls;
    node_crash(tier_leader(), false);
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket_is_empty() && bucket.calls + bucket.lease_calls == calls);
}

static void an_unreadable_lease_is_removed(void **state)
{
    char key[REMOTE_KEY_BYTES];
    start_idle_original(0);
    bucket_put(store_lease_key(tier_place().cluster, &(struct remote_process){7, {{7}}}, key),
               SLICE_LIT("rotten"));
    delete_records();
    tier_run(3 * TIER_LEASE_MS);
    assert_int_equal(bucket_count(".segment"), SEGMENTS);
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket_count(".segment") == 0 && !bucket_has(key));
}

// ---- lasting holds --------------------------------------------------------------------------------------
static uint64_t held_branch;

// Runs beside a process that keeps writing this object.
static void run_beside(const char *key, bool readable, uint64_t ms)
{
    static int64_t round;
    struct store_lease p = {.interval_ms = TIER_LEASE_MS};
    struct strbuf bytes = {0};
    remote_branches_add(&p.used, held_branch);
    for (uint64_t i = 0; i < ms / TIER_LEASE_MS; i++) {
        p.round = ++round;
        strbuf_clear(&bytes);
        store_lease_encode(&p, &bytes);
        bytes.data[0] = readable ? bytes.data[0] : '?';
        bucket_put(key, strbuf_slice(&bytes));
        tier_run(TIER_LEASE_MS);
    }
    strbuf_fini(&bytes);
    store_lease_fini(&p);
}

static void check_lasting_hold(bool readable)
{
    char key[REMOTE_KEY_BYTES];
    start_idle_original(0);
    held_branch = tier_head().branch;
    run_beside(store_lease_key(tier_place().cluster, &(struct remote_process){7, {{7}}}, key), readable,
               TIER_LEASE_MS);
    delete_records();
    run_beside(key, readable, TIER_SETTLE_MS / 2);
    assert_string_equal(tier_figures().error, "");
    run_beside(key, readable, TIER_SETTLE_MS);
    assert_int_equal(bucket_count(".segment"), SEGMENTS);
    assert_non_null(strstr(tier_figures().error, key));
    tier_produce(TIER_PER_SEGMENT);
    run_beside(key, readable, TIER_SETTLE_MS / 2);
    assert_int_equal(bucket_count(".segment"), SEGMENTS + 1);
    tier_run(TIER_SETTLE_MS);
    assert_string_equal(tier_figures().error, "");
    tier_check_exact();
}

static void a_lasting_hold_is_reported_and_uploads_go_on(void **state)
{
    check_lasting_hold(true);
}

// A later release may have written it.
static void an_unreadable_lease_holds_while_it_changes(void **state)
{
    check_lasting_hold(false);
}

static void a_former_peer_that_keeps_writing_holds_its_branches(void **state)
{
    char key[REMOTE_KEY_BYTES];
    start_idle_original(2);
    held_branch = tier_head().branch;
    struct sim_node *follower = nodes_get(&nodes, tier_leader() == nodes_get(&nodes, 11) ? 12 : 11);
    struct remote_process old = {follower->server->broker.settings.id, follower->server->incarnation};
    node_crash(follower, false);
    start(follower);
    run_beside(store_lease_key(tier_place().cluster, &old, key), true, 4 * TIER_LEASE_MS);
    delete_records();
    run_beside(key, true, TIER_SETTLE_MS);
    assert_int_equal(bucket_count(".segment"), SEGMENTS);
}

// What `tier status` shows for the broker.
struct status {
    bool failing;
    char error[ERRMSG_BYTES];
    int64_t age_ms;
};

static void read_status_cb(void *data)
{
    struct status *out = data;
    struct broker *b = &nodes_get(&nodes, 1)->server->broker;
    const struct image *image = broker_image(b);
    struct arena arena;
    arena_init(&arena);
    tier_report report = tier_report_make(b, image, SLICE_NULL, &arena);
    *out = (struct status){.failing = report.failing, .age_ms = report.last_error_age_ms};
    if (!slice_is_null(report.last_error))
        (void)snprintf(out->error, sizeof out->error, SLICE_FMT, SLICE_ARG(report.last_error));
    arena_fini(&arena);
    image_unref(image);
}

static struct status read_status(void)
{
    struct status status;
    assert_true(world_call(world_host_node(nodes_get(&nodes, 1)->host), read_status_cb, &status));
    return status;
}

static void a_lasting_hold_of_a_deleted_head_is_reported(void **state)
{
    char key[REMOTE_KEY_BYTES];
    struct tier_counters counters;
    start_idle_original(0);
    held_branch = tier_head().branch;
    run_beside(store_lease_key(tier_place().cluster, &(struct remote_process){7, {{7}}}, key), true,
               TIER_LEASE_MS);
    tier_delete_topic();
    run_beside(key, true, 2 * TIER_SETTLE_MS);
    tier_counters_of(&nodes_get(&nodes, 1)->server->broker, &counters);
    assert_true(counters.delete_errors > 0 && bucket_count(".segment") == SEGMENTS);
    struct status status = read_status();
    assert_true(status.failing && strstr(status.error, "deletions wait for broker 7"));
    assert_in_range(status.age_ms, 0, 2 * TIER_LEASE_MS);
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket_is_empty());
    assert_false(read_status().failing);
}

#define TEST(name) cmocka_unit_test_teardown(name, teardown)

TEST_GROUP("tier_clones")
{
    const struct CMUnitTest tests[] = {
        TEST(a_clone_spares_an_idle_original),
        TEST(a_clone_spares_the_original_although_it_never_claimed),
        TEST(a_clone_waits_for_the_interval_of_the_original),
        TEST(a_clone_of_some_brokers_spares_the_others),
        TEST(the_original_spares_a_clone_whose_partition_has_no_leader),
        TEST(an_outage_does_not_count_as_silence),
        TEST(a_topic_that_both_copies_delete_at_once_leaves_nothing),
        TEST(parted_copies_delete_their_own_objects_and_survive_restarts),
        TEST(restarts_leave_nothing_behind),
        TEST(a_broker_that_keeps_crashing_holds_no_deletions),
        TEST(a_replaced_broker_only_delays_deletions),
        TEST(a_round_costs_two_requests_and_none_without_a_tier),
        TEST(an_unreadable_lease_is_removed),
        TEST(a_lasting_hold_is_reported_and_uploads_go_on),
        TEST(an_unreadable_lease_holds_while_it_changes),
        TEST(a_former_peer_that_keeps_writing_holds_its_branches),
        TEST(a_lasting_hold_of_a_deleted_head_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
