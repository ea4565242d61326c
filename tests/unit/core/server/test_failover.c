// SPDX-License-Identifier: Apache-2.0
// Failover of whole nodes in virtual time: who is fenced and when, and what clients are told meanwhile.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/protocol/gen/roll_call_request.h"
#include "core/protocol/gen/roll_call_response.h"
#include "raft/voter_set.h"
#include "tests/unit/core/server/replicated_topics.h"
#include "tests/unit/test_group.h"

static void start_all(struct nodes *n)
{
    nodes_start_all(n);
    assert_true(nodes_wait_running(n, LONG_MS));
    assert_true(nodes_wait_active(n, LONG_MS));
    world_run(n->world, 1000);
}

static bool is_fenced(void *node)
{
    struct sim_node *s = node, *active = nodes_active(s->all);
    return active && image_broker(controller_node_image(active->server->controller), s->id)->fenced;
}

static void a_killed_node_is_fenced_at_once_whatever_its_role(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 3, 1, true, NULL);
    start_all(&n);
    for (unsigned round = 0; round < 24; round++) {
        struct sim_node *victim = round % 2 ? nodes_active(&n) : &n.node[round / 2 % n.count];
        node_crash(victim, false);
        assert_true(world_run_until(n.world, 200, is_fenced, victim));
        node_start(victim);
        assert_true(nodes_wait_running(&n, 3000));
        world_run(n.world, 1100 + round);
    }
    nodes_free(&n);
}

// The brokers of combined nodes learn of new leaders from their own standby controller.
static void standbys_learn_of_a_commit_without_waiting_for_a_raft_heartbeat(void **state)
{
    struct nodes n;
    nodes_init(&n, 9, 3, 0, true, NULL);
    start_all(&n);
    for (char name[] = "a"; name[0] < 'k'; name[0]++) {
        assert_int_equal(nodes_create_topic(&n, nodes_active(&n), name, 1, LONG_MS), KE_NONE);
        world_run(n.world, 15);
        for (unsigned i = 0; i < n.count; i++)
            assert_true(node_has_topic(&n.node[i], name));
    }
    nodes_free(&n);
}

static void a_broker_that_dies_with_the_active_controller_is_fenced_by_the_next(void **state)
{
    struct nodes n;
    nodes_init(&n, 2, 3, 1, false, NULL);
    start_all(&n);
    node_crash(nodes_active(&n), false);
    node_crash(nodes_get(&n, 11), false);
    assert_true(world_run_until(n.world, 600, is_fenced, nodes_get(&n, 11)));
    nodes_free(&n);
}

// Asks as controller 2.
static bool reports_its_reach(struct sim_node *s)
{
    struct kp_roll_call_request in = {
        .cluster_id = SLICE_LIT(CLUSTER_ID), .controller_id = s->id, .node_id = 2, .leader_epoch = -1};
    const struct kp_roll_call_response *out = nodes_ask(s->all, s, KP_API_ROLL_CALL, 0, &in, LONG_MS);
    assert_non_null(out);
    assert_int_equal(out->error_code, KE_NONE);
    return out->reach.len > 0;
}

// A report is a sign of life. This node knows no controller to call yet, so it would look cut off from all.
static void a_controller_reports_nothing_until_its_metadata_names_controllers(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 3, 0, false, NULL);
    node_start(nodes_get(&n, 1));
    world_run(n.world, 1000);
    assert_false(reports_its_reach(nodes_get(&n, 1)));
    node_start(nodes_get(&n, 3));
    assert_true(nodes_wait_active(&n, LONG_MS));
    world_run(n.world, 1000);
    assert_true(reports_its_reach(nodes_get(&n, 1)));
    nodes_free(&n);
}

static void a_first_candidate_with_a_short_log_does_not_delay_the_election(void **state)
{
    struct nodes n;
    nodes_init(&n, 3, 3, 0, false, "metadata.max.idle.interval.ms=50");
    start_all(&n);
    struct sim_node *leader = nodes_active(&n), *a = &n.node[leader->id % 3],
                    *b = &n.node[(leader->id + 1) % 3];
    // The lowest Raft id stands first.
    struct sim_node *behind =
        quorum_raft_id(a->id, a->dirs[0], true) < quorum_raft_id(b->id, b->dirs[0], true) ? a : b;
    world_cut(n.world, leader->host, behind->host, true);
    world_run(n.world, 200);
    world_reset_links(n.world, leader->host, behind->host);
    node_crash(leader, false);
    world_heal(n.world);
    assert_true(nodes_wait_active(&n, 300));
    nodes_free(&n);
}

static void a_split_vote_is_repeated_before_the_election_timeout(void **state)
{
    struct nodes n;
    nodes_init(&n, 8, 3, 0, false, NULL);
    start_all(&n);
    struct sim_node *leader = nodes_active(&n);
    struct world_host *a = n.node[leader->id % 3].host, *b = n.node[(leader->id + 1) % 3].host;
    world_set_link_us(n.world, a, b, 80000, 80000);
    world_set_link_us(n.world, b, a, 80000, 80000);
    node_crash(leader, false);
    assert_false(nodes_wait_active(&n, 250));
    world_heal(n.world);
    assert_true(nodes_wait_active(&n, 500));
    nodes_free(&n);
}

static void an_address_that_leads_elsewhere_never_gets_a_broker_fenced(void **state)
{
    static const char *const addresses[] = {"n1:9999", "n12:9092",
                                            "n1:9093"}; // nobody, a broker, a controller
    for (unsigned i = 0; i < 3; i++) {
        struct nodes n;
        nodes_init(&n, 4, 3, 2, false, NULL);
        struct sim_node *broker = nodes_get(&n, 11);
        size_t used = strlen(broker->properties);
        (void)snprintf(broker->properties + used, sizeof broker->properties - used,
                       "advertised.listeners=PLAINTEXT://%s\n", addresses[i]);
        start_all(&n);
        world_pause(broker->host); // so that no quick heartbeat hides a wrong conclusion
        node_crash(nodes_get(&n, 12), false);
        node_crash(nodes_active(&n), false);
        assert_false(world_run_until(n.world, 5000, is_fenced, broker));
        nodes_free(&n);
    }
}

static void close_listener(void *node)
{
    node_listener_close(((struct sim_node *)node)->server->listeners[0].socket);
}

// What a firewall does that starts to reject the broker's port and resets its connections.
static void a_refusing_broker_that_still_heartbeats_is_not_fenced(void **state)
{
    struct nodes n;
    nodes_init(&n, 5, 3, 1, false, NULL);
    start_all(&n);
    struct sim_node *broker = nodes_get(&n, 11);
    assert_true(world_call(world_host_node(broker->host), close_listener, broker));
    world_reset_links(n.world, broker->host, NULL);
    assert_false(world_run_until(n.world, 1000, is_fenced, broker));
    node_crash(nodes_active(&n), false);
    assert_false(world_run_until(n.world, LONG_MS, is_fenced, broker));
    nodes_free(&n);
}

// Topic "t", or no topic.
static struct kp_metadata_response *metadata(struct sim_node *from, int32_t topics_count)
{
    struct kp_metadata_request_metadata_request_topic topic = {.name = SLICE_LIT("t")};
    struct kp_metadata_request in = {.topics = &topic, .topics_count = topics_count};
    struct kp_metadata_response *out = nodes_ask(from->all, from, KP_API_METADATA, 9, &in, LONG_MS);
    assert_non_null(out);
    return out;
}

static broker_id leader_in(const struct kp_metadata_response *response)
{
    return response->topics[0].partitions[0].leader_id;
}

// Topic "t" on brokers 11 and 12. Returns broker 13, which has no part in it.
static struct sim_node *start_with_topic(struct nodes *n, const char *settings)
{
    nodes_init(n, 6, 1, 3, false, settings);
    start_all(n);
    struct kp_create_topics_request_creatable_replica_assignment replicas = {
        .broker_ids = (int32_t[]){11, 12}, .broker_ids_count = 2};
    struct kp_create_topics_request_creatable_topic topic = {.name = SLICE_LIT("t"),
                                                             .num_partitions = -1,
                                                             .replication_factor = -1,
                                                             .assignments = &replicas,
                                                             .assignments_count = 1};
    struct kp_create_topics_request in = {.topics = &topic, .topics_count = 1, .timeout_ms = LONG_MS};
    assert_non_null(nodes_ask(n, nodes_get(n, 1), KP_API_CREATE_TOPICS, 7, &in, LONG_MS));
    world_run(n->world, 1000);
    return nodes_get(n, 13);
}

static void kill_leader(struct nodes *n)
{
    node_crash(nodes_get(n, 11), false);
    world_run(n->world, 3);
}

static void the_first_metadata_after_a_kill_names_the_new_leader_and_lists_the_old(void **state)
{
    struct nodes n;
    struct sim_node *bystander = start_with_topic(&n, NULL);
    kill_leader(&n);
    struct kp_metadata_response *first = metadata(bystander, 1);
    assert_int_equal(leader_in(first), 12);
    assert_int_equal(first->brokers_count, 3);
    assert_int_equal(metadata(bystander, 0)->brokers_count, 2); // what admin clients ask
    world_run(n.world, 5000);
    assert_int_equal(metadata(bystander, 1)->brokers_count, 2);
    nodes_free(&n);
}

static void holding_and_lingering_can_be_turned_off(void **state)
{
    struct nodes n;
    struct sim_node *bystander =
        start_with_topic(&n, "kraft.failover.metadata.hold.ms=0\nkraft.failover.broker.linger.ms=0");
    kill_leader(&n);
    assert_int_equal(leader_in(metadata(bystander, 1)), 11);
    world_run(n.world, 200);
    assert_int_equal(metadata(bystander, 1)->brokers_count, 2);
    nodes_free(&n);
}

static void metadata_is_held_only_once_when_no_election_follows(void **state)
{
    struct nodes n;
    struct sim_node *bystander = start_with_topic(&n, NULL);
    world_pause(nodes_get(&n, 1)->host);
    kill_leader(&n);
    mono_us killed = world_now(n.world);
    for (int i = 0; i < 10; i++)
        assert_int_equal(leader_in(metadata(bystander, 1)), 11);
    assert_in_range(world_now(n.world) - killed, 450000, 650000);
    nodes_free(&n);
}

static int16_t error_of_write(struct sim_node *to)
{
    const struct kp_produce_response *out = try_produce(to, "t", 1, 10, LONG_MS);
    assert_non_null(out);
    return out->responses[0].partition_responses[0].error_code;
}

static void a_write_that_reaches_the_successor_before_its_election_waits_for_it(void **state)
{
    struct nodes n;
    struct sim_node *bystander = start_with_topic(&n, NULL);
    assert_int_equal(error_of_write(nodes_get(&n, 12)), KE_NOT_LEADER_OR_FOLLOWER);
    world_pause(nodes_get(&n, 1)->host);
    kill_leader(&n);
    mono_us killed = world_now(n.world);
    assert_int_equal(error_of_write(bystander), KE_NOT_LEADER_OR_FOLLOWER);
    assert_in_range(world_now(n.world) - killed, 0, 50000);
    world_resume(nodes_get(&n, 1)->host);
    assert_int_equal(error_of_write(nodes_get(&n, 12)), KE_NONE);
    nodes_free(&n);
}

static void a_write_to_a_follower_is_refused_when_no_election_follows(void **state)
{
    struct nodes n;
    (void)start_with_topic(&n, NULL);
    world_pause(nodes_get(&n, 1)->host);
    kill_leader(&n);
    mono_us killed = world_now(n.world);
    assert_null(try_produce(nodes_get(&n, 12), "t", 1, 10, 100)); // its client leaves while it waits
    assert_int_equal(error_of_write(nodes_get(&n, 12)), KE_NOT_LEADER_OR_FOLLOWER);
    assert_in_range(world_now(n.world) - killed, 450000, 650000);
    nodes_free(&n);
}

// A paused controller still takes itself for the active one.
static bool is_fenced_for_its_neighbor(void *node)
{
    struct sim_node *s = node, *neighbor = &s->all->node[(s - s->all->node + 1) % s->all->count];
    return image_broker(neighbor->server->published, s->id)->fenced;
}

static void a_silent_node_is_fenced_after_two_seconds_whatever_its_role(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 3, 1, true, NULL);
    start_all(&n);
    for (unsigned round = 0; round < 8; round++) {
        struct sim_node *victim = round % 2 ? nodes_active(&n) : &n.node[round / 2];
        mono_us before = world_now(n.world);
        world_pause(victim->host);
        assert_true(world_run_until(n.world, LONG_MS, is_fenced_for_its_neighbor, victim));
        assert_in_range(world_now(n.world) - before, 2000000, 2500000);
        world_resume(victim->host);
        world_run(n.world, 5000 + (37 * round));
    }
    nodes_free(&n);
}

static void a_silence_that_is_set_decides_when_leaders_move(void **state)
{
    struct nodes n;
    (void)start_with_topic(&n, "kraft.failover.silence.ms=250");
    world_pause(nodes_get(&n, 11)->host);
    assert_true(world_run_until(n.world, 900, is_fenced, nodes_get(&n, 11)));
    nodes_free(&n);
}

static void a_death_is_no_pause_even_if_the_controller_cannot_dial_the_broker(void **state)
{
    struct nodes n;
    (void)start_with_topic(&n, NULL);
    struct sim_node *broker = nodes_get(&n, 11);
    world_set_port(n.world, nodes_get(&n, 1)->host, broker->host, BROKER_PORT, WORLD_PORT_DROPS);
    node_crash(broker, false);
    assert_false(world_run_until(n.world, 200, is_fenced, broker));
    assert_true(world_run_until(n.world, 700, is_fenced, broker));
    nodes_free(&n);
}

// That is when a client on the manual's settings gives up its request and asks.
static void metadata_waits_for_the_successor_of_a_silent_leader_only_after_two_seconds(void **state)
{
    struct nodes n;
    struct sim_node *bystander = start_with_topic(&n, NULL);
    mono_us before = world_now(n.world);
    world_pause(nodes_get(&n, 11)->host);
    world_run(n.world, 600);
    assert_int_equal(leader_in(metadata(bystander, 1)), 11);
    assert_in_range(world_now(n.world) - before, 600000, 650000);
    world_run(n.world, 1400);
    struct kp_metadata_response *late = metadata(bystander, 1);
    assert_int_equal(leader_in(late), 12);
    assert_int_equal(late->brokers_count, 3);
    nodes_free(&n);
}

static void a_controlled_shutdown_hands_over_and_ends_without_a_successor_too(void **state)
{
    struct nodes n;
    struct sim_node *bystander = start_with_topic(&n, NULL);
    mono_us before = world_now(n.world);
    node_end(nodes_get(&n, 11));
    assert_int_equal(leader_in(metadata(bystander, 1)), 12);
    node_end(nodes_get(&n, 12));
    assert_int_equal(leader_in(metadata(bystander, 1)), -1);
    assert_in_range(world_now(n.world) - before, 0, 500000);
    nodes_free(&n);
}

static void a_broker_serves_only_once_its_own_image_shows_it_unfenced(void **state)
{
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct nodes n;
        nodes_init(&n, seed, 3, 1, false, NULL);
        nodes_start_all(&n);
        assert_true(nodes_wait_running(&n, LONG_MS));
        assert_false(image_broker(nodes_get(&n, 11)->server->broker.image, 11)->fenced);
        nodes_free(&n);
    }
}

// ---- the active controller's queue ----------------------------------------------------------------------
struct big_topic {
    struct controller_op op; // first member
    struct arena arena;      // op.arena
    const char *name;        // of the topic
    enum kafka_error error;  // that the queue failed it with
};

static void big_topic_decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct kp_create_topics_request_creatable_topic topic = {
        .name = slice_str(((struct big_topic *)op)->name), .num_partitions = 6000, .replication_factor = 1};
    struct kp_create_topics_request in = {.topics = &topic, .topics_count = 1};
    struct kp_create_topics_response out;
    controller_create_topics(c, &in, false, &out, records);
}

static void big_topic_fail(struct controller_op *op, enum kafka_error error)
{
    ((struct big_topic *)op)->error = error;
}

static void big_topic_reply(struct controller_op *op)
{
    arena_fini(op->arena);
}

static void submit_two(void *data)
{
    static const struct controller_op_type type = {
        .name = "big topic", .decide = big_topic_decide, .fail = big_topic_fail, .reply = big_topic_reply};
    struct big_topic *topics = data;
    for (int i = 0; i < 2; i++) {
        arena_init(&topics[i].arena);
        topics[i].op.arena = &topics[i].arena;
        topics[i].op.type = &type;
        controller_node_submit(topics[0].op.node, &topics[i].op);
    }
}

// Together they exceed one batch, so the first is proposed, and refused, while the second is being decided.
static void two_large_operations_on_a_full_disk_are_both_refused(void **state)
{
    struct nodes n;
    nodes_init(&n, 7, 1, 1, false, NULL);
    start_all(&n);
    struct sim_node *controller = nodes_get(&n, 1);
    struct vfs_faulty *disk = world_host_disk(controller->host);
    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + 100000);
    world_run(n.world, 3000);
    struct big_topic topics[2] = {{.op.node = controller->server->controller, .name = "a"}, {.name = "b"}};
    assert_true(world_call(world_host_node(controller->host), submit_two, topics));
    world_run(n.world, 1000);
    assert_int_equal(topics[0].error, KE_KAFKA_STORAGE_ERROR);
    assert_int_equal(topics[1].error, KE_KAFKA_STORAGE_ERROR);
    vfs_faulty_set_capacity(disk, 0);
    world_run(n.world, 3000);
    assert_int_equal(nodes_create_topic(&n, controller, "a", 1, LONG_MS), KE_NONE);
    nodes_free(&n);
}

TEST_GROUP("failover")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_killed_node_is_fenced_at_once_whatever_its_role),
        cmocka_unit_test(standbys_learn_of_a_commit_without_waiting_for_a_raft_heartbeat),
        cmocka_unit_test(a_broker_that_dies_with_the_active_controller_is_fenced_by_the_next),
        cmocka_unit_test(a_controller_reports_nothing_until_its_metadata_names_controllers),
        cmocka_unit_test(a_first_candidate_with_a_short_log_does_not_delay_the_election),
        cmocka_unit_test(a_split_vote_is_repeated_before_the_election_timeout),
        cmocka_unit_test(an_address_that_leads_elsewhere_never_gets_a_broker_fenced),
        cmocka_unit_test(a_refusing_broker_that_still_heartbeats_is_not_fenced),
        cmocka_unit_test(the_first_metadata_after_a_kill_names_the_new_leader_and_lists_the_old),
        cmocka_unit_test(holding_and_lingering_can_be_turned_off),
        cmocka_unit_test(metadata_is_held_only_once_when_no_election_follows),
        cmocka_unit_test(a_write_that_reaches_the_successor_before_its_election_waits_for_it),
        cmocka_unit_test(a_write_to_a_follower_is_refused_when_no_election_follows),
        cmocka_unit_test(a_silent_node_is_fenced_after_two_seconds_whatever_its_role),
        cmocka_unit_test(a_silence_that_is_set_decides_when_leaders_move),
        cmocka_unit_test(a_death_is_no_pause_even_if_the_controller_cannot_dial_the_broker),
        cmocka_unit_test(metadata_waits_for_the_successor_of_a_silent_leader_only_after_two_seconds),
        cmocka_unit_test(a_controlled_shutdown_hands_over_and_ends_without_a_successor_too),
        cmocka_unit_test(a_broker_serves_only_once_its_own_image_shows_it_unfenced),
        cmocka_unit_test(two_large_operations_on_a_full_disk_are_both_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
