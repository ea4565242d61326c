// SPDX-License-Identifier: Apache-2.0
// The order in which a loop serves a wave of logins. Here a login is two frames, of which the first is
// costly.
#include "tests/unit/net/net_fixture.h"

#include "tests/unit/test_group.h"

#define WAVE 60
#define NODE_HOST "127.0.0.10"

struct client {
    int fd;
    int frames;       // that the server has read
    int served_at[3]; // the place of each among all frames
    bool held;
};

static struct client clients[WAVE + 1], *const other = &clients[WAVE];
static uint16_t ports[2];
static atomic_int accepted, served;
static bool answers_at_once; // each client sends its second frame when the first is read

static int64_t thread_cpu_ns(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (t.tv_sec * 1000000000LL) + t.tv_nsec;
}

// A handshake earns its rest by processor time.
static void work(int64_t ns)
{
    for (int64_t end = thread_cpu_ns() + ns; thread_cpu_ns() < end;)
        continue;
}

static int on_frame(struct node_conn *c, uint8_t *data, size_t len)
{
    struct client *client = node_conn_data(c);
    assert_false(client->held);
    if (client->frames == 0 && answers_at_once)
        client_send_frame(client->fd, "", 0);
    if (client->frames == 0)
        work(2000000);
    client->served_at[client->frames++] = served;
    served++;
    return 0;
}

static bool is_logging_in(struct node_conn *c)
{
    return ((struct client *)node_conn_data(c))->frames < 2;
}

static void hold_login(struct node_conn *c, bool held)
{
    struct client *client = node_conn_data(c);
    assert_true(client->held != held);
    client->held = held;
}

static int on_accept(struct node_conn *c, void *data)
{
    static const struct node_conn_ops ops = {
        .frame = on_frame, .is_logging_in = is_logging_in, .hold_login = hold_login};
    node_conn_set_ops(c, &ops);
    node_conn_set_data(c, &clients[accepted++]);
    return 0;
}

static void name_the_node(void *arg)
{
    net_keep_name(loops[0], NODE_HOST);
}

// Connects the wave to the first listener, and then the other client.
static void connect_all(const char *other_host, unsigned other_listener)
{
    struct node_listen_opts o = {.host = HOST,
                                 .loops = loops,
                                 .loops_count = 1,
                                 .limits = {.frame_bytes_max = 100},
                                 .accept = on_accept};
    accepted = served = 0;
    answers_at_once = false;
    node_up(NULL);
    for (int i = 0; i < 2; i++) {
        struct node_listener *listener;
        assert_int_equal(node_listen(node, &o, &listener, NULL), 0);
        ports[i] = node_listener_port(listener);
    }
    for (int i = 0; i < WAVE; i++)
        clients[i] = (struct client){.fd = client_connect(ports[0])};
    WAIT_UNTIL(accepted == WAVE);
    *other = (struct client){.fd = socket(AF_INET, SOCK_STREAM, 0)};
    struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr.s_addr = inet_addr(other_host)};
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_addr.s_addr = inet_addr(HOST), .sin_port = htons(ports[other_listener])};
    assert_int_equal(setsockopt(other->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(bind(other->fd, (struct sockaddr *)&from, sizeof from), 0);
    assert_int_equal(connect(other->fd, (struct sockaddr *)&to, sizeof to), 0);
    WAIT_UNTIL(accepted == WAVE + 1);
    on_loop(loops[0], name_the_node, NULL);
}

// On the loop, so that it finds all of them readable at once.
static void send_wave(void *arg)
{
    for (int i = 0; i <= WAVE; i++)
        client_send_frame(clients[i].fd, "", 0);
}

static void serve_wave(int frames)
{
    on_loop(loops[0], send_wave, NULL);
    WAIT_UNTIL(served >= frames);
    node_down();
    for (int i = 0; i <= WAVE; i++)
        close(clients[i].fd);
}

static void logins_are_served_oldest_first_although_all_of_them_stall(void **state)
{
    connect_all(HOST, 0);
    serve_wave(WAVE + 1);
    for (int i = 0; i <= WAVE; i++)
        assert_int_equal(clients[i].served_at[0], i);
}

static void a_login_that_has_begun_goes_before_new_ones(void **state)
{
    connect_all(HOST, 0);
    answers_at_once = true;
    serve_wave(2 * (WAVE + 1));
    for (int i = 0; i <= WAVE; i++)
        assert_in_range(clients[i].served_at[1] - clients[i].served_at[0], 1, WAVE / 3);
}

static void a_client_that_is_logged_in_does_not_wait(void **state)
{
    connect_all(HOST, 0);
    other->frames = 2;
    serve_wave(WAVE + 1);
    assert_in_range(other->served_at[2], 0, WAVE / 3);
}

static void a_node_does_not_wait_for_the_clients_of_its_listener(void **state)
{
    connect_all(NODE_HOST, 0);
    serve_wave(WAVE + 1);
    assert_in_range(other->served_at[0], 0, WAVE / 3);
}

static void listeners_take_turns(void **state)
{
    connect_all(HOST, 1);
    serve_wave(WAVE + 1);
    assert_in_range(other->served_at[0], 0, WAVE / 3);
}

static void a_node_stops_while_logins_wait(void **state)
{
    connect_all(HOST, 0);
    serve_wave(1);
}

TEST_GROUP("handshakes")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(logins_are_served_oldest_first_although_all_of_them_stall),
        cmocka_unit_test(a_login_that_has_begun_goes_before_new_ones),
        cmocka_unit_test(a_client_that_is_logged_in_does_not_wait),
        cmocka_unit_test(a_node_does_not_wait_for_the_clients_of_its_listener),
        cmocka_unit_test(listeners_take_turns),
        cmocka_unit_test(a_node_stops_while_logins_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
