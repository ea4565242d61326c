// SPDX-License-Identifier: Apache-2.0
// Share sessions, waiting share fetches, changes of leadership, and the bounds on all of them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/security/quota.h"
#include "core/security/quota_usage.h"
#include "core/server/share/share_session.h"
#include "tests/unit/core/server/share_fixture.h"
#include "tests/unit/test_group.h"

#define LONG_WAIT_MS 20000

static struct member *waiting_member(unsigned number)
{
    struct member *m = member_connect(number, 1);
    member_send_fetch(m, LONG_WAIT_MS);
    assert_false(client_has_reply(m->client));
    return m;
}

static const char *prompt_response(struct member *m)
{
    world_run(f.world, 20);
    assert_true(client_has_reply(m->client));
    return member_receive(m);
}

static void both_apis_advance_one_epoch(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append(0, 4);
    assert_int_equal(member_ack(m, 0, 0, "a"), KE_INVALID_SHARE_SESSION_EPOCH);
    assert_string_equal(member_fetch(m), "SHARE_SESSION_NOT_FOUND");
    m->request.share_session_epoch = 0;
    member_add_ack(m, 0, 0, "a");
    assert_string_equal(member_fetch(m), "INVALID_REQUEST");
    assert_int_equal(m->response->acquisition_lock_timeout_ms, 0);
    m->request.share_session_epoch = 0;
    assert_string_equal(member_fetch(m), "0-3x1");
    assert_int_equal(m->response->acquisition_lock_timeout_ms, 30000);
    assert_int_equal(member_ack(m, 0, 0, "a"), KE_NONE);
    m->request.share_session_epoch = 1;
    assert_int_equal(member_ack(m, 1, 1, "r"), KE_INVALID_SHARE_SESSION_EPOCH);
    assert_string_equal(member_fetch(m), "");
    assert_int_equal(m->response->responses_count, 0);
    m->request.member_id = SLICE_LIT("");
    assert_string_equal(member_fetch(m), "INVALID_REQUEST");
}

// KAFKA-19953: another member's records lie in between.
static void closing_a_session_acknowledges_and_then_releases(void **unused)
{
    struct member *m = member_connect(0, 1);
    struct member *other = member_connect(1, 1);
    share_append(0, 6);
    m->request.share_acquire_mode = other->request.share_acquire_mode = 1;
    m->request.max_records = other->request.max_records = 2;
    assert_string_equal(member_fetch(m), "0-1x1");
    assert_string_equal(member_fetch(other), "2-3x1");
    assert_string_equal(member_fetch(m), "4-5x1");
    m->request.share_session_epoch = SHARE_EPOCH_CLOSE;
    assert_int_equal(member_ack(m, 0, 0, "a"), KE_NONE);
    other->request.max_records = 10;
    assert_string_equal(member_fetch(other), "1-1x2 4-5x2");
    m->request.share_session_epoch = SHARE_EPOCH_CLOSE;
    assert_string_equal(member_fetch(m), "SHARE_SESSION_NOT_FOUND");
}

static void a_member_keeps_its_records_when_it_opens_another_session(void **unused)
{
    struct member *old = member_connect(0, 1);
    struct member *m = member_connect(1, 1);
    share_append(0, 4);
    assert_string_equal(member_fetch(old), "0-3x1");
    member_send_fetch(old, LONG_WAIT_MS);
    m->request.member_id = old->request.member_id;
    member_send_fetch(m, LONG_WAIT_MS);
    share_append(0, 1);
    assert_string_equal(prompt_response(old), "");
    assert_string_equal(prompt_response(m), "4-4x1");
    member_disconnect(old);
    assert_int_equal(member_ack(m, 0, 4, "a"), KE_NONE);
}

static void a_forgotten_partition_can_still_be_acknowledged(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append(0, 4);
    assert_string_equal(member_fetch(m), "0-3x1");
    share_append(0, 4);
    m->request.topics_count = 0;
    m->request.forgotten_topics_data = &(struct kp_share_fetch_request_forgotten_topic){
        .topic_id = SHARE_TOPIC_ID, .partitions = &(int32_t){0}, .partitions_count = 1};
    m->request.forgotten_topics_data_count = 1;
    assert_string_equal(member_fetch(m), "");
    assert_int_equal(member_ack(m, 0, 1, "a"), KE_NONE);
    member_disconnect(m);
    assert_string_equal(member_fetch(member_connect(1, 1)), "2-3x2 4-7x1");
}

static void waiting_fetches_are_served_in_order(void **unused)
{
    struct member *members[4];
    for (unsigned i = 0; i < 4; i++) {
        members[i] = member_connect(i, 1);
        members[i]->request.max_records = 1;
        members[i]->request.share_acquire_mode = 1;
        member_send_fetch(members[i], LONG_WAIT_MS);
    }
    share_append(0, 1);
    assert_string_equal(prompt_response(members[0]), "0-0x1");
    member_send_fetch(members[0], LONG_WAIT_MS);
    share_append(0, 2);
    assert_string_equal(prompt_response(members[1]), "1-1x1");
    assert_string_equal(prompt_response(members[2]), "2-2x1");
    assert_int_equal(member_ack(members[1], 1, 1, "r"), KE_NONE);
    assert_string_equal(prompt_response(members[3]), "1-1x2");
    assert_false(client_has_reply(members[0]->client));
}

static void a_fetch_that_wants_more_bytes_lets_others_pass(void **unused)
{
    struct member *patient = member_connect(0, 1);
    patient->request.min_bytes = 1000;
    member_send_fetch(patient, LONG_WAIT_MS);
    struct member *m = waiting_member(1);
    share_append(0, 1);
    assert_string_equal(prompt_response(m), "0-0x1");
    share_append(0, 1);
    assert_false(client_has_reply(patient->client));
    share_append(0, 100);
    assert_string_equal(prompt_response(patient), "1-101x1");
    share_append(0, 1);
    assert_string_equal(member_fetch(patient), "102-102x1"); // at the deadline
}

static void a_closed_connection_is_noticed_while_its_fetch_waits(void **unused)
{
    struct member *dead = waiting_member(0);
    share_append(0, 2);
    assert_string_equal(prompt_response(dead), "0-1x1");
    member_send_fetch(dead, LONG_WAIT_MS);
    struct member *m = waiting_member(1);
    member_disconnect(dead);
    assert_string_equal(prompt_response(m), "0-1x2");
    share_append(0, 2);
    assert_string_equal(member_fetch(m), "2-3x1");
}

static void a_connection_may_close_during_its_write(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append(0, 4);
    assert_string_equal(member_fetch(m), "0-3x1");
    coordinator.holds = true;
    member_add_ack(m, 0, 1, "a");
    member_send_fetch(m, LONG_WAIT_MS);
    member_disconnect(m);
    share_append(0, 1);
    coordinator.holds = false;
    share_release_calls();
    assert_string_equal(member_fetch(member_connect(1, 1)), "2-3x2 4-4x1");
}

static void overlapping_requests_of_a_session_run_in_order(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append(0, 4);
    assert_string_equal(member_fetch(m), "0-3x1");
    member_send_fetch(m, LONG_WAIT_MS);
    coordinator.holds = true;
    member_add_ack(m, 0, 1, "a");
    member_send_fetch(m, LONG_WAIT_MS);
    member_add_ack(m, 2, 3, "a");
    member_send_acks(m);
    assert_string_equal(prompt_response(m), "");
    coordinator.holds = false;
    share_release_calls();
    assert_string_equal(prompt_response(m), "");
    assert_int_equal(member_receive_acks(m), KE_NONE);
    assert_int_equal(coordinator.states[0].start, 4);
}

static void a_deposed_leader_names_its_successor(void **unused)
{
    struct member *holder = member_connect(0, 1);
    share_append(0, 4);
    assert_string_equal(member_fetch(holder), "0-3x1");
    struct member *m = waiting_member(1);
    share_elect(2);
    assert_string_equal(prompt_response(m), "NOT_LEADER_OR_FOLLOWER");
    assert_int_equal(m->response->responses->partitions->current_leader.leader_id, 2);
    assert_int_equal(m->response->responses->partitions->current_leader.leader_epoch, 1);
    assert_true(slice_equal_str(m->response->node_endpoints->host, "other"));
    assert_int_equal(member_ack(holder, 0, 3, "a"), KE_NOT_LEADER_OR_FOLLOWER);
    coordinator.states[0] = (struct share_state){.leader_epoch = 1, .start = 3};
    share_elect(1);
    assert_string_equal(member_fetch(m), "3-3x1");
    assert_int_equal(coordinator.states[0].leader_epoch, 2);
}

static void locks_survive_a_new_epoch_only_if_nobody_else_has_led(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append(0, 4);
    assert_string_equal(member_fetch(m), "0-3x1");
    share_elect(1);
    assert_int_equal(member_ack(m, 0, 0, "a"), KE_NONE);
    assert_int_equal(coordinator.states[0].leader_epoch, 1);
    share_elect(2);
    coordinator.states[0] = (struct share_state){.leader_epoch = 2, .start = 3};
    share_elect(1);
    assert_string_equal(member_fetch(m), "3-3x1");
}

static void a_leader_that_the_coordinator_has_fenced_stops_serving(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append(0, 4);
    assert_string_equal(member_fetch(m), "0-3x1");
    share_append(0, 4);
    coordinator.states[0].leader_epoch = 1;
    member_add_ack(m, 0, 3, "a");
    assert_string_equal(member_fetch(m), "ack:NOT_LEADER_OR_FOLLOWER NOT_LEADER_OR_FOLLOWER");
}

static void delete_queue(struct record_list *l)
{
    record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = SHARE_TOPIC_ID;
}

// KAFKA-20533. Without a hint the leader is -1, which some clients would otherwise take for broker 0.
static void a_deleted_topic_gets_its_own_error(void **unused)
{
    struct member *m = waiting_member(0);
    fixture_change(&f, delete_queue);
    assert_string_equal(prompt_response(m), "UNKNOWN_TOPIC_OR_PARTITION");
    assert_string_equal(member_fetch(m), "UNKNOWN_TOPIC_ID");
    assert_int_equal(m->response->responses->partitions->current_leader.leader_id, -1);
    assert_int_equal(member_ack(m, 0, 0, "a"), KE_UNKNOWN_TOPIC_ID);
    assert_int_equal(share_figures().partitions_count, 0);
}

static void a_fetch_outlasts_a_coordinator_that_is_away(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append(0, 1);
    coordinator.error = KE_INVALID_REQUEST; // not initialized
    assert_string_equal(member_fetch(m), "UNKNOWN_TOPIC_OR_PARTITION");
    coordinator.error = KE_COORDINATOR_NOT_AVAILABLE;
    assert_string_equal(member_fetch(m), "");
    assert_in_range(coordinator.reads, 2, 10);
    member_send_fetch(m, LONG_WAIT_MS);
    coordinator.error = KE_NONE;
    assert_string_equal(member_receive(m), "0-0x1");
}

static void turn_off(struct record_list *l)
{
    record_list_add(l, METADATA_FEATURE_LEVEL, 0)->body.feature_level.name = SLICE_LIT(FEATURE_SHARE_VERSION);
}

static void both_apis_are_refused_while_share_groups_are_off(void **unused)
{
    struct member *m = member_connect(0, 1);
    fixture_change(&f, turn_off);
    assert_string_equal(member_fetch(m), "UNSUPPORTED_VERSION");
    assert_int_equal(member_ack(m, 0, 0, "a"), KE_UNSUPPORTED_VERSION);
}

static void a_full_session_table_evicts_nobody(void **unused)
{
    share_set(CONFIG_RESOURCE_BROKER, "", "group.share.max.share.sessions", "1");
    struct member *first = waiting_member(0);
    struct member *m = waiting_member(1);
    assert_string_equal(member_receive(m), "SHARE_SESSION_LIMIT_REACHED");
    assert_string_equal(member_receive(first), "");
    member_disconnect(first);
    m->request.share_session_epoch = 0;
    assert_string_equal(member_fetch(m), "");
}

static void the_memory_budget_limits_sessions_and_windows(void **unused)
{
    static struct budget_share share;
    share = (struct budget_share){.limit = 1 << 20};
    f.broker.share_leader->budget = &share;
    struct member *m = member_connect(0, 1);
    assert_string_equal(member_fetch(m), "");
    assert_in_range(share.used, 1, 2560);
    share.limit = share.used + 512;
    assert_string_equal(member_fetch(member_connect(1, SHARE_PARTITIONS)), "SHARE_SESSION_LIMIT_REACHED");
    assert_int_equal(share.refusals, 1);
    share.limit = 0;
    share_append(0, 500);
    m->request.share_acquire_mode = 1;
    assert_string_equal(member_fetch(m), "0-99x1");
}

static void an_unused_share_partition_is_unloaded(void **unused)
{
    struct member *m = member_connect(0, 1);
    share_append(0, 4);
    assert_string_equal(member_fetch(m), "0-3x1");
    member_disconnect(m);
    world_run(f.world, 60000);
    assert_true(list_is_empty(&f.broker.share_leader->loops[0].partitions));
    assert_string_equal(member_fetch(member_connect(0, 1)), "0-3x2");
}

static void limit_fetches(struct record_list *l)
{
    static struct kp_client_quota_record_entity_data client;
    client.entity_type = SLICE_LIT("client-id");
    record_list_add(l, METADATA_CLIENT_QUOTA, 0)->body.client_quota = (struct kp_client_quota_record){
        .entity = &client, .entity_count = 1, .key = SLICE_LIT("consumer_byte_rate"), .value = 100};
}

static void create_ledger(void *unused)
{
    f.listener.quotas = quota_ledger_create(11, 1);
}

static void a_member_over_its_quota_acquires_nothing(void **unused)
{
    assert_true(world_call(world_host_node(f.host), create_ledger, NULL));
    fixture_change(&f, limit_fetches);
    share_append(0, 200);
    share_append(0, 200);
    struct member *m = member_connect(0, 1);
    assert_string_equal(member_fetch(m), "0-199x1");
    assert_true(m->response->throttle_time_ms > 0);
    struct member *again = member_connect(1, 1);
    assert_string_equal(member_fetch(again), "");
    assert_true(again->response->throttle_time_ms > 0);
    assert_int_equal(share_figures().partitions->acquired, 200);
    world_run(f.world, 60000); // a paused connection's end is not seen
}

#define SHARE_TEST(name) cmocka_unit_test_setup_teardown(name, share_start, share_stop)

TEST_GROUP("share_sessions")
{
    const struct CMUnitTest tests[] = {
        SHARE_TEST(both_apis_advance_one_epoch),
        SHARE_TEST(closing_a_session_acknowledges_and_then_releases),
        SHARE_TEST(a_member_keeps_its_records_when_it_opens_another_session),
        SHARE_TEST(a_forgotten_partition_can_still_be_acknowledged),
        SHARE_TEST(waiting_fetches_are_served_in_order),
        SHARE_TEST(a_fetch_that_wants_more_bytes_lets_others_pass),
        SHARE_TEST(a_closed_connection_is_noticed_while_its_fetch_waits),
        SHARE_TEST(a_connection_may_close_during_its_write),
        SHARE_TEST(overlapping_requests_of_a_session_run_in_order),
        SHARE_TEST(a_deposed_leader_names_its_successor),
        SHARE_TEST(locks_survive_a_new_epoch_only_if_nobody_else_has_led),
        SHARE_TEST(a_leader_that_the_coordinator_has_fenced_stops_serving),
        SHARE_TEST(a_deleted_topic_gets_its_own_error),
        SHARE_TEST(a_fetch_outlasts_a_coordinator_that_is_away),
        SHARE_TEST(both_apis_are_refused_while_share_groups_are_off),
        SHARE_TEST(a_full_session_table_evicts_nobody),
        SHARE_TEST(the_memory_budget_limits_sessions_and_windows),
        SHARE_TEST(an_unused_share_partition_is_unloaded),
        SHARE_TEST(a_member_over_its_quota_acquires_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
