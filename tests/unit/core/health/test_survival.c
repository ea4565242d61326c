// SPDX-License-Identifier: Apache-2.0
// What a cluster survives, by its voters, replicas, configs and hosts, and the sentence that says so.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/config/resolve.h"
#include "core/controller/moves/drain.h"
#include "core/health/survival.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define IDS(...)                                                                                             \
    broker_list_of((const int32_t[]){__VA_ARGS__}, sizeof((const int32_t[]){__VA_ARGS__}) / sizeof(int32_t))
#define BOTH "the cluster survives a power cut and the loss of any one machine"
#define ONLY_POWER_CUT "the cluster survives a power cut, but not the loss of "

static struct cluster k;
static struct survival_voters voters;
static struct full_dirs full;

static int set_up(void **state)
{
    static const int32_t three[] = {1, 2, 3};
    cluster_init(&k);
    full.count = 0;
    k.opts.replication_factor = 0;
    k.opts.min_insync_replicas = 0;
    voters = (struct survival_voters){.all = broker_list_of(three, 3)};
    return 0;
}

static int tear_down(void **state)
{
    cluster_fini(&k);
    return 0;
}

// What a broker registers; zero for a broker of this release, with a host of its own and an empty file.
struct boot {
    const char *host, *second_host, *line, *kernel;
    int16_t release;
};

static void boot(broker_id id, struct boot b)
{
    struct kp_broker_registration_request *in = cluster_registration(&k, id, 100 + (uint64_t)id, NULL);
    if (b.release)
        in->features[in->features_count - 1].max_supported_version = b.release;
    void *features = arena_zalloc(&k.arena, ((size_t)in->features_count + 2) * sizeof *in->features);
    in->features = memcpy(features, in->features, (size_t)in->features_count * sizeof *in->features);
    if (b.line)
        in->features[in->features_count++].name =
            slice_str(arena_printf(&k.arena, FEATURE_DEFAULT "%s", b.line));
    if (b.kernel)
        in->features[in->features_count++].name =
            slice_str(arena_printf(&k.arena, FEATURE_KERNEL "%s", b.kernel));
    void *listeners = arena_zalloc(&k.arena, 2 * sizeof *in->listeners);
    in->listeners = memcpy(listeners, in->listeners, sizeof *in->listeners);
    if (b.host)
        in->listeners[0].host = slice_str(b.host);
    if (b.second_host) {
        in->listeners[in->listeners_count].name = SLICE_LIT("OUTSIDE");
        in->listeners[in->listeners_count++].host = slice_str(b.second_host);
    }
    assert_int_equal(cluster_register(&k, in), KE_NONE);
    (void)cluster_beat(&k, id, false, false);
}

static void boot_all(broker_id count, struct boot b)
{
    for (broker_id id = 1; id <= count; id++)
        boot(id, b);
}

static void create(const char *topic, struct broker_list replicas)
{
    cluster_create_on(&k, topic, replicas.ids, replicas.count);
}

static void set(const char *topic, const char *key, const char *value)
{
    cluster_set_config(&k, CONFIG_RESOURCE_TOPIC, topic, key, value);
}

static void three_nodes(struct boot b)
{
    boot_all(3, b);
    create("orders", IDS(1, 2, 3));
}

static const struct survival *judge(void)
{
    return survival_of(k.img, voters, full, 1, &k.arena);
}

#define assert_state(failure, name) assert_string_equal(survival_state_name(judge()->states[failure]), name)
#define assert_says(text) assert_string_equal(judge()->sentence, text)

static void three_nodes_without_settings_survive_both(void **state)
{
    three_nodes((struct boot){0});
    assert_says(BOTH);
    for (enum failure failure = 0; failure < FAILURES; failure++)
        assert_state(failure, "yes");
}

static void a_lone_node_is_not_degraded(void **state)
{
    voters.all = IDS(1);
    boot(1, (struct boot){0});
    assert_int_equal(cluster_create(&k, "orders", 1, -1), KE_NONE);
    assert_says(ONLY_POWER_CUT "a machine (it has only one node)");
    assert_state(FAILURE_MACHINE_LOSS, "no");
}

static void one_or_two_voters_survive_no_loss(void **state)
{
    three_nodes((struct boot){0});
    voters.all = IDS(1, 2);
    assert_says(ONLY_POWER_CUT "a machine (the controller quorum needs both of its voters)");
    voters.all = IDS(100);
    assert_says(ONLY_POWER_CUT "a machine (it has only one controller)");
    cluster_gone(&k, 3);
    assert_state(FAILURE_MACHINE_LOSS, "no");
}

static void with_nodes_down_it_says_what_writes_do_and_what_comes_next(void **state)
{
    three_nodes((struct boot){0});
    voters.missing = IDS(3);
    assert_says("with voter 3 down or behind, writes still succeed, and " ONLY_POWER_CUT
                "another machine (the controller quorum would stop)");
    cluster_gone(&k, 3);
    assert_says(
        "with broker 3 down, writes still succeed, and " ONLY_POWER_CUT
        "another machine (the controller quorum would stop; topic orders would refuse writes with acks=all)");
    assert_state(FAILURE_MACHINE_LOSS, "degraded");
    voters = (struct survival_voters){.all = IDS(101, 102, 103)};
    cluster_gone(&k, 2);
    assert_says("with brokers 2 and 3 down, writes with acks=all fail in 1 partition of topic orders, "
                "and " ONLY_POWER_CUT "another machine (no broker would be left; topic orders has no in-sync "
                "replica to spare and could lose records)");
}

static void a_broker_without_replicas_is_not_missed(void **state)
{
    three_nodes((struct boot){0});
    boot(4, (struct boot){0});
    cluster_gone(&k, 4);
    assert_state(FAILURE_MACHINE_LOSS, "yes");
}

static void a_chosen_factor_is_an_exception_that_hides_no_failure(void **state)
{
    boot_all(3, (struct boot){0});
    create("cache", IDS(1));
    assert_says(ONLY_POWER_CUT "a machine (topic cache has one replica and would lose records)");
    assert_state(FAILURE_MACHINE_LOSS, "no");
    create("orders", IDS(1, 2, 3));
    assert_says(BOTH " (except that topic cache has one replica and would lose records)");
    cluster_gone(&k, 3);
    assert_state(FAILURE_MACHINE_LOSS, "degraded");
}

static void a_minimum_that_needs_every_replica_stops_writes(void **state)
{
    three_nodes((struct boot){0});
    create("strict", IDS(1, 2, 3));
    set("strict", "min.insync.replicas", "3");
    assert_says(
        BOTH
        " (except that topic strict needs every replica for min.insync.replicas and would refuse writes)");
    assert_state(FAILURE_MACHINE_LOSS, "partly");
}

static void a_stored_minimum_of_one_is_named_with_its_risk(void **state)
{
    three_nodes((struct boot){0});
    create("pair", IDS(1, 2));
    set("orders", "min.insync.replicas", "1");
    assert_says(
        BOTH
        "; topic orders has min.insync.replicas=1, so one replica can acknowledge a write alone and lose it");
}

static void a_topic_that_follows_the_cluster_is_growing(void **state)
{
    boot(1, (struct boot){0});
    assert_int_equal(cluster_create(&k, "orders", 1, -1), KE_NONE);
    boot(2, (struct boot){0});
    boot(3, (struct boot){0});
    assert_says(ONLY_POWER_CUT "a machine (topic orders still waits for more replicas)");
    assert_state(FAILURE_MACHINE_LOSS, "growing");
}

static void a_few_topics_are_named_and_the_rest_counted(void **state)
{
    three_nodes((struct boot){0});
    for (int i = 0; i < 20; i++)
        assert_int_equal(cluster_create(&k, arena_printf(&k.arena, "t%d", i), 5000, 1), KE_NONE);
    assert_says(BOTH " (except that topics t0, t1, t2 and 17 more have one replica and would lose records)");
}

static void a_flush_key_counts_at_every_level(void **state)
{
    three_nodes((struct boot){0});
    create("logs", IDS(1, 2));
    set("logs", "flush.ms", "1000");
    assert_says("the cluster survives a power cut (except that topic logs does not sync each write) and the "
                "loss of any one machine");
    set("logs", "flush.messages", "1");
    assert_state(FAILURE_POWER_CUT, "yes");
    cluster_set_config(&k, CONFIG_RESOURCE_BROKER, "3", "log.flush.interval.messages", "2");
    assert_state(FAILURE_POWER_CUT, "partly");
    cluster_set_config(&k, CONFIG_RESOURCE_BROKER, "3", "log.flush.interval.messages", "1");
    cluster_set_config(&k, CONFIG_RESOURCE_BROKER, "", "log.flush.interval.ms", "1000");
    assert_state(FAILURE_POWER_CUT, "partly");
}

static void files_that_turn_syncing_off_count_before_the_first_topic(void **state)
{
    boot_all(3, (struct boot){.line = "log.flush.interval.messages=" FLUSH_NEVER});
    assert_says("the cluster survives the loss of any one machine, but not a power cut (writes are not "
                "synced on every replica)");
}

static void an_older_broker_syncs_only_when_it_is_asked_to(void **state)
{
    boot_all(2, (struct boot){0});
    boot(3, (struct boot){.release = RELEASE_PREVIOUS});
    create("orders", IDS(1, 2, 3));
    assert_state(FAILURE_POWER_CUT, "no");
    set("orders", "flush.messages", "1");
    assert_state(FAILURE_POWER_CUT, "yes");
}

static void the_state_of_transactions_is_synced_with_any_other_topic(void **state)
{
    three_nodes((struct boot){.line = "log.flush.interval.ms=1000"});
    create("__transaction_state", IDS(1, 2, 3));
    assert_state(FAILURE_POWER_CUT, "no");
    set("orders", "flush.messages", "1");
    assert_state(FAILURE_POWER_CUT, "yes");
}

static void nodes_on_loopback_survive_a_node_but_not_their_machine(void **state)
{
    boot_all(2, (struct boot){.host = "127.0.0.1"});
    boot(3, (struct boot){.host = "localhost"});
    create("orders", IDS(1, 2, 3));
    assert_says(
        "the cluster survives a power cut and the loss of any one node (all nodes share one machine)");
    assert_state(FAILURE_NODE_LOSS, "yes");
    assert_state(FAILURE_MACHINE_LOSS, "no");
}

static void two_nodes_on_one_host_fail_together(void **state)
{
    boot_all(2, (struct boot){.host = "big"});
    boot(3, (struct boot){0});
    create("orders", IDS(1, 2, 3));
    assert_says(
        ONLY_POWER_CUT
        "a machine (the controller quorum has too many voters on one machine; topic orders has too many "
        "replicas on one machine; nodes 1 and 2 share a machine)");
}

static void the_containers_of_one_host_are_one_machine(void **state)
{
    boot_all(3, (struct boot){.kernel = "7f"});
    assert_says(
        "the cluster survives a power cut and the loss of any one node (all nodes share one machine)");
}

static void no_topic_waits_for_a_broker_that_was_drained(void **state)
{
    boot(1, (struct boot){0});
    assert_int_equal(cluster_create(&k, "orders", 1, -1), KE_NONE);
    boot(2, (struct boot){0});
    boot(3, (struct boot){0});
    assert_int_equal(survival_of(k.img, voters, full, 0, &k.arena)->states[FAILURE_NODE_LOSS],
                     SURVIVAL_GROWING);
    (void)cluster_op(&k);
    drain__set_mark(k.img, 2, true, &k.records);
    drain__set_mark(k.img, 3, true, &k.records);
    cluster_commit(&k);
    assert_says(ONLY_POWER_CUT "a machine (it has only one broker)");
}

static void a_replica_on_a_full_disk_is_no_margin(void **state)
{
    boot_all(3, (struct boot){0});
    create("orders", IDS(1, 2, 3));
    struct uuid dir = image_broker(k.img, 3)->log_dirs[0];
    full = (struct full_dirs){&dir, 1};
    assert_says(ONLY_POWER_CUT "a machine (topic orders would refuse writes with acks=all)");
}

static void a_load_balancer_is_not_a_shared_machine(void **state)
{
    three_nodes((struct boot){.second_host = "balancer"});
    assert_says(BOTH);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("survival")
{
    const struct CMUnitTest tests[] = {
        TEST(three_nodes_without_settings_survive_both),
        TEST(a_lone_node_is_not_degraded),
        TEST(one_or_two_voters_survive_no_loss),
        TEST(with_nodes_down_it_says_what_writes_do_and_what_comes_next),
        TEST(a_broker_without_replicas_is_not_missed),
        TEST(a_chosen_factor_is_an_exception_that_hides_no_failure),
        TEST(a_minimum_that_needs_every_replica_stops_writes),
        TEST(a_stored_minimum_of_one_is_named_with_its_risk),
        TEST(a_topic_that_follows_the_cluster_is_growing),
        TEST(a_few_topics_are_named_and_the_rest_counted),
        TEST(a_flush_key_counts_at_every_level),
        TEST(files_that_turn_syncing_off_count_before_the_first_topic),
        TEST(an_older_broker_syncs_only_when_it_is_asked_to),
        TEST(the_state_of_transactions_is_synced_with_any_other_topic),
        TEST(nodes_on_loopback_survive_a_node_but_not_their_machine),
        TEST(two_nodes_on_one_host_fail_together),
        TEST(the_containers_of_one_host_are_one_machine),
        TEST(no_topic_waits_for_a_broker_that_was_drained),
        TEST(a_replica_on_a_full_disk_is_no_margin),
        TEST(a_load_balancer_is_not_a_shared_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
