// SPDX-License-Identifier: Apache-2.0
// The contract of broker_client, against a scripted broker that echoes the generation of each Heartbeat.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/protocol/gen/act_for_client_request.h"
#include "core/protocol/gen/act_for_client_response.h"
#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/heartbeat_request.h"
#include "core/protocol/gen/heartbeat_response.h"
#include "core/protocol/header.h"
#include "core/server/link/broker_client.h"
#include "tests/sim/world/world.h"
#include "tests/unit/test_group.h"

#define PORT 9092
#define CALLS 3
#define TIMEOUT_MS 1000
#define SOON_MS 100 // enough for a handshake and a few requests
#define PENDING (-1)

struct call {
    struct broker_request request;
    int err; // PENDING until `done`
    int32_t echo;
    char reason[32];
};

static struct {
    struct world *world;
    struct world_host *caller, *broker;
    struct node_loop *loop;
    unsigned blocks; // of the caller's memory without a client

    int16_t ignored_api;  // the broker does not answer it; -1: none
    int16_t acting_error; // its answer to ActForClient
    bool lists_acting;
    unsigned accepted;
    char seen[128]; // the users and generations that it got, in order

    struct broker_client_opts opts;
    struct broker_client *client; // NULL once it is freed
    const char *hosts[2];         // that the cursor chooses from; NULL: unknown
    struct call calls[CALLS];
    void (*then)(void *call); // runs inside the next `done`
} f;

static const struct request_context carol = {.principal_name = SLICE_LIT("carol")};

// ---- the broker

static void reply(struct node_conn *conn, const struct kp_request_header *h, const void *message)
{
    struct rope out;
    rope_init(&out);
    uint8_t *length = rope_reserve(&out, 4);
    kp_header_write_response(&out, kp_api_find(h->request_api_key), h->request_api_version,
                             h->correlation_id);
    assert_int_equal(kp_message_encode(kp_message_of_api(h->request_api_key, KP_RESPONSE), message, &out,
                                       h->request_api_version),
                     0);
    bytes_store_be32(length, (uint32_t)out.len - 4);
    if (h->request_api_key != f.ignored_api)
        node_conn_send(conn, &out);
    rope_clear(&out);
}

static int frame_cb(struct node_conn *conn, uint8_t *data, size_t len)
{
    struct arena arena;
    struct kp_reader reader;
    struct kp_request_header h;
    const struct kp_api_info *api;
    size_t at = strlen(f.seen);
    arena_init(&arena);
    kp_reader_init(&reader, slice_of(data, len), &arena, NULL);
    assert_int_equal(kp_header_read_request(&reader, &h, &api), 0);
    assert_true(slice_equal_str(h.client_id, "tester"));
    if (h.request_api_key == KP_API_API_VERSIONS) {
        struct kp_api_versions_response_api_version apis[] = {{.api_key = KP_API_HEARTBEAT, .max_version = 2},
                                                              {.api_key = KP_API_ACT_FOR_CLIENT}};
        reply(conn, &h,
              &(struct kp_api_versions_response){.api_keys = apis, .api_keys_count = f.lists_acting ? 2 : 1});
    } else if (h.request_api_key == KP_API_ACT_FOR_CLIENT) {
        struct kp_act_for_client_request q;
        assert_int_equal(kp_act_for_client_request_decode(&q, &reader, 0), 0);
        (void)snprintf(f.seen + at, sizeof f.seen - at, SLICE_FMT " ", SLICE_ARG(q.user));
        reply(conn, &h,
              &(struct kp_act_for_client_response){.error_code = f.acting_error,
                                                   .error_message = SLICE_LIT("No.")});
    } else {
        struct kp_heartbeat_request q;
        assert_int_equal(kp_heartbeat_request_decode(&q, &reader, h.request_api_version), 0);
        (void)snprintf(f.seen + at, sizeof f.seen - at, "%d ", q.generation_id);
        reply(conn, &h, &(struct kp_heartbeat_response){.throttle_time_ms = q.generation_id});
    }
    arena_fini(&arena);
    return 0;
}

static void closed_cb(struct node_conn *conn, int reason) {}

static int accept_cb(struct node_conn *conn, void *data)
{
    static const struct node_conn_ops ops = {.frame = frame_cb, .closed = closed_cb};
    node_conn_set_ops(conn, &ops);
    f.accepted++;
    return 0;
}

static void start_broker(void *data)
{
    struct node *node = world_host_node(f.broker);
    struct node_loop *loop = node_loop_create(node, "broker");
    struct node_listener *listener;
    struct node_listen_opts opts = {.port = PORT, .loops = &loop, .loops_count = 1, .accept = accept_cb};
    assert_int_equal(node_listen(node, &opts, &listener, NULL), 0);
}

// ---- the caller

static bool locate(struct broker_client *c, broker_id broker, uint32_t *cursor, struct broker_address *out)
{
    const char *host = f.hosts[*cursor % 2];
    return host && broker_address_set(out, slice_str(host), PORT);
}

static void build(struct broker_request *r, void *message, struct arena *arena)
{
    struct kp_heartbeat_request *q = message;
    q->generation_id = (int32_t)(LIST_ENTRY(r, struct call, request) - f.calls);
}

static void done(struct broker_request *r, const struct broker_response *response)
{
    struct call *call = LIST_ENTRY(r, struct call, request);
    const struct kp_heartbeat_response *message = response->message;
    assert_int_equal(call->err, PENDING);
    assert_false(broker_request_is_active(r));
    call->err = response->err;
    call->echo = message ? message->throttle_time_ms : -1;
    if (response->err == ERR_STATE)
        (void)snprintf(call->reason, sizeof call->reason, SLICE_FMT, SLICE_ARG(response->body));
    void (*then)(void *) = f.then;
    f.then = NULL;
    if (then)
        then(call);
}

static void send_one(void *data)
{
    struct call *call = data;
    if (!f.client) {
        f.client = mem_alloc(sizeof *f.client);
        broker_client_init(f.client, &f.opts);
    }
    call->err = PENDING;
    int err = broker_client_send(f.client, &call->request);
    assert_int_equal(call->err, PENDING);
    if (err != 0)
        call->err = err;
}

static void send_all(void *data)
{
    for (int i = 0; i < CALLS; i++)
        send_one(&f.calls[i]);
}

static void cancel(void *data)
{
    broker_request_cancel(&((struct call *)data)->request);
}

static void cancel_the_last(void *data)
{
    cancel(&f.calls[CALLS - 1]);
}

static void stop(void *data)
{
    broker_client_stop(f.client);
}

static void free_client(void *data)
{
    if (f.client)
        broker_client_close(f.client);
    mem_free(f.client);
    f.client = NULL;
}

// Runs `step` on the caller's node, and then lets SOON_MS pass.
static void act(void (*step)(void *call), int index)
{
    assert_true(world_call(world_host_node(f.caller), step, &f.calls[index]));
    world_run(f.world, SOON_MS);
}

static void assert_outcomes(int first, int second, int third)
{
    assert_int_equal(f.calls[0].err, first);
    assert_int_equal(f.calls[1].err, second);
    assert_int_equal(f.calls[2].err, third);
}

static void start_caller(void *data)
{
    f.loop = node_loop_create(world_host_node(f.caller), "caller");
}

static int setup(void **state)
{
    memset(&f, 0, sizeof f);
    f.world = world_new(1);
    world_set_times(f.world, &(struct world_times){1000, 1000, 1000, 1000, 20, 0});
    f.caller = world_host_new(f.world, "caller");
    f.broker = world_host_new(f.world, "broker");
    assert_true(world_call(world_boot(f.caller), start_caller, NULL));
    assert_true(world_call(world_boot(f.broker), start_broker, NULL));
    f.blocks = world_host_blocks(f.caller);
    f.ignored_api = -1;
    f.lists_acting = true;
    f.hosts[0] = "broker";
    f.hosts[1] = "broker";
    f.opts = (struct broker_client_opts){.loop = f.loop,
                                         .client_id = "tester",
                                         .connect_timeout_ms = TIMEOUT_MS,
                                         .handshake_timeout_ms = TIMEOUT_MS,
                                         .response_timeout_ms = TIMEOUT_MS,
                                         .frame_bytes_max = 1 << 20,
                                         .decoded_bytes_max = 1 << 20,
                                         .locate = locate};
    for (int i = 0; i < CALLS; i++)
        f.calls[i] = (struct call){.request = {.api = KP_API_HEARTBEAT,
                                               .version_min = 1,
                                               .version_max = 4,
                                               .build = build,
                                               .done = done},
                                   .err = PENDING};
    return 0;
}

// Every test ends by closing the client, which must leave no memory, connection or active request.
static int teardown(void **state)
{
    act(free_client, 0);
    world_run(f.world, 10 * (uint64_t)TIMEOUT_MS);
    assert_int_equal(world_conns(f.caller), 0);
    assert_int_equal(world_host_blocks(f.caller), f.blocks);
    for (int i = 0; i < CALLS; i++)
        assert_false(broker_request_is_active(&f.calls[i].request));
    world_free(f.world);
    return 0;
}

// ---- connections

static void requests_share_a_connection_in_order(void **state)
{
    act(send_all, 0);
    assert_string_equal(f.seen, "0 1 2 ");
    assert_int_equal(f.accepted, 1);
    assert_outcomes(0, 0, 0);
    assert_int_equal(f.calls[2].echo, 2);
    assert_int_equal(f.calls[2].request.version, 2);
}

static void a_request_waits_only_behind_those_of_its_lane(void **state)
{
    f.ignored_api = KP_API_HEARTBEAT;
    f.calls[2].request.lane = 1;
    act(send_one, 0);
    act(send_one, 1);
    act(send_one, 2);
    assert_string_equal(f.seen, "0 2 ");
}

static void parallel_requests_get_a_connection_each_and_leave_it_to_the_next(void **state)
{
    f.opts.parallel = true;
    act(send_all, 0);
    act(send_all, 0);
    assert_outcomes(0, 0, 0);
    assert_int_equal(f.accepted, CALLS);
}

static void a_connection_is_closed_when_it_is_idle_but_not_under_a_request(void **state)
{
    f.opts.idle_ms = 3 * SOON_MS;
    act(send_one, 0);
    f.ignored_api = KP_API_HEARTBEAT;
    act(send_one, 1);
    world_run(f.world, f.opts.idle_ms);
    assert_int_equal(world_conns(f.caller), 1);
    f.ignored_api = -1;
    act(cancel, 1);
    act(send_one, 2);
    assert_int_equal(world_conns(f.caller), 1);
    world_run(f.world, f.opts.idle_ms);
    assert_int_equal(world_conns(f.caller), 0);
    assert_outcomes(0, PENDING, 0);
}

static void an_open_connection_outlasts_its_address_but_not_a_new_one(void **state)
{
    act(send_one, 0);
    f.hosts[0] = NULL;
    act(send_one, 1);
    f.hosts[0] = "caller"; // where nobody listens
    act(send_one, 2);
    assert_outcomes(0, 0, ERR_REFUSED);
}

// ---- failures

static void a_broker_without_an_address_is_not_found(void **state)
{
    f.hosts[0] = NULL;
    act(send_all, 0);
    assert_outcomes(ERR_NOTFOUND, ERR_NOTFOUND, ERR_NOTFOUND);
}

static void a_failed_connection_ends_all_its_requests_and_a_retry_takes_the_next_address(void **state)
{
    f.hosts[0] = "caller";
    f.then = send_one;
    act(send_all, 0);
    assert_outcomes(0, ERR_REFUSED, ERR_REFUSED);
}

static void a_request_that_cannot_be_sent_fails_alone(void **state)
{
    static const char long_name[INT16_MAX + 1];
    struct kp_heartbeat_request too_large = {.group_id = slice_of(long_name, sizeof long_name)};
    f.calls[0].request.version_min = 3;
    f.calls[1].request.message = &too_large;
    act(send_all, 0);
    assert_outcomes(ERR_UNSUPPORTED, ERR_TOO_LARGE, 0);
    assert_string_equal(f.seen, "2 ");
}

static void the_timeout_includes_the_wait_of_a_long_poll(void **state)
{
    f.ignored_api = KP_API_HEARTBEAT;
    f.calls[0].request.wait_ms = TIMEOUT_MS;
    act(send_all, 0);
    world_run(f.world, TIMEOUT_MS);
    assert_outcomes(PENDING, PENDING, PENDING);
    world_run(f.world, TIMEOUT_MS);
    assert_outcomes(ERR_TIMEOUT, ERR_TIMEOUT, ERR_TIMEOUT);
}

static void a_response_beyond_the_limit_is_malformed(void **state)
{
    f.opts.frame_bytes_max = 8;
    act(send_one, 0);
    assert_int_equal(f.calls[0].err, ERR_MALFORMED);
}

static int pause_then_reject(struct broker_client *c, int16_t api, const void *message, uint32_t *pause_ms)
{
    *pause_ms = TIMEOUT_MS;
    return f.calls[0].err == PENDING ? 0 : ERR_FENCED;
}

static void an_inspection_delays_the_next_request_or_fails_the_connection(void **state)
{
    f.opts.inspect = pause_then_reject;
    act(send_all, 0);
    assert_string_equal(f.seen, "0 ");
    world_run(f.world, TIMEOUT_MS);
    assert_outcomes(0, ERR_FENCED, ERR_FENCED);
    assert_int_equal(world_conns(f.caller), 0);
}

// ---- acting for a user

static void every_new_connection_is_handed_to_the_user_first(void **state)
{
    f.opts.acts_for = &carol;
    act(send_one, 0);
    act(send_one, 1);
    world_reset_links(f.world, f.caller, f.broker);
    world_run(f.world, SOON_MS);
    act(send_one, 2);
    assert_string_equal(f.seen, "carol 0 1 carol 2 ");
}

static void nothing_is_sent_until_the_broker_agrees_to_act_for_the_user(void **state)
{
    f.opts.acts_for = &carol;
    f.ignored_api = KP_API_ACT_FOR_CLIENT;
    act(send_one, 0);
    act(send_one, 1);
    world_run(f.world, TIMEOUT_MS);
    assert_outcomes(ERR_TIMEOUT, ERR_TIMEOUT, PENDING);
    assert_string_equal(f.seen, "carol ");
}

static void a_broker_that_does_not_act_for_users_gets_no_request(void **state)
{
    f.opts.acts_for = &carol;
    f.acting_error = KE_CLUSTER_AUTHORIZATION_FAILED;
    act(send_one, 0);
    f.lists_acting = false;
    act(send_one, 1);
    assert_outcomes(ERR_STATE, ERR_STATE, PENDING);
    assert_string_equal(f.calls[0].reason, "No.");
    assert_string_equal(f.calls[1].reason, "That needs Kraft.");
    assert_string_equal(f.seen, "carol ");
}

// ---- canceling, closing and stopping

static void canceling_a_request_in_flight_lets_the_next_go_on_a_new_connection(void **state)
{
    f.ignored_api = KP_API_HEARTBEAT;
    act(send_all, 0);
    f.ignored_api = -1;
    act(cancel, 1);
    assert_int_equal(f.accepted, 1);
    act(cancel, 0);
    assert_outcomes(PENDING, PENDING, 0);
    assert_int_equal(f.accepted, 2);
}

static void a_handshake_is_abandoned_with_its_last_request(void **state)
{
    f.ignored_api = KP_API_API_VERSIONS;
    act(send_one, 0);
    act(send_one, 1);
    act(cancel, 0);
    assert_int_equal(world_conns(f.caller), 1);
    act(cancel, 1);
    assert_int_equal(world_conns(f.caller), 0);
}

static void a_callback_may_cancel_a_request_that_has_failed_with_its_own(void **state)
{
    f.hosts[0] = "caller";
    f.then = cancel_the_last;
    act(send_all, 0);
    assert_outcomes(ERR_REFUSED, ERR_REFUSED, PENDING);
}

static void a_callback_may_free_the_client_after_a_response_or_a_failure(void **state)
{
    f.then = free_client;
    act(send_all, 0);
    assert_outcomes(0, PENDING, PENDING);
    f.hosts[0] = "caller";
    f.then = free_client;
    act(send_all, 0);
    assert_outcomes(ERR_REFUSED, PENDING, PENDING);
}

static void a_stop_ends_every_request_and_refuses_a_retry(void **state)
{
    f.ignored_api = KP_API_HEARTBEAT;
    f.calls[2].request.lane = 1;
    act(send_all, 0);
    f.then = send_one;
    act(stop, 0);
    assert_outcomes(ERR_CANCELED, ERR_CANCELED, ERR_CANCELED);
    assert_int_equal(world_conns(f.caller), 0);
}

static void a_callback_may_free_the_client_during_a_stop(void **state)
{
    f.ignored_api = KP_API_HEARTBEAT;
    f.opts.parallel = true;
    act(send_all, 0);
    f.then = free_client;
    act(stop, 0);
    assert_outcomes(ERR_CANCELED, PENDING, PENDING);
}

TEST_GROUP("broker_client")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(requests_share_a_connection_in_order, setup, teardown),
        cmocka_unit_test_setup_teardown(a_request_waits_only_behind_those_of_its_lane, setup, teardown),
        cmocka_unit_test_setup_teardown(parallel_requests_get_a_connection_each_and_leave_it_to_the_next,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_connection_is_closed_when_it_is_idle_but_not_under_a_request, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_open_connection_outlasts_its_address_but_not_a_new_one, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_broker_without_an_address_is_not_found, setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_failed_connection_ends_all_its_requests_and_a_retry_takes_the_next_address, setup, teardown),
        cmocka_unit_test_setup_teardown(a_request_that_cannot_be_sent_fails_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(the_timeout_includes_the_wait_of_a_long_poll, setup, teardown),
        cmocka_unit_test_setup_teardown(a_response_beyond_the_limit_is_malformed, setup, teardown),
        cmocka_unit_test_setup_teardown(an_inspection_delays_the_next_request_or_fails_the_connection, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(every_new_connection_is_handed_to_the_user_first, setup, teardown),
        cmocka_unit_test_setup_teardown(nothing_is_sent_until_the_broker_agrees_to_act_for_the_user, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_broker_that_does_not_act_for_users_gets_no_request, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(canceling_a_request_in_flight_lets_the_next_go_on_a_new_connection,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_handshake_is_abandoned_with_its_last_request, setup, teardown),
        cmocka_unit_test_setup_teardown(a_callback_may_cancel_a_request_that_has_failed_with_its_own, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_callback_may_free_the_client_after_a_response_or_a_failure, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_stop_ends_every_request_and_refuses_a_retry, setup, teardown),
        cmocka_unit_test_setup_teardown(a_callback_may_free_the_client_during_a_stop, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
