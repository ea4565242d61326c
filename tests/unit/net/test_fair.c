// SPDX-License-Identifier: Apache-2.0
// Connections that always have more to say do not keep others from being heard.
#include "tests/unit/net/net_fixture.h"

#include "core/base/assert.h"
#include "tests/unit/test_group.h"

#define FLOODS 12
#define FRAME_BYTES 60000

static struct node_listener *listener;
static atomic_int accepted;
static atomic_bool over;

// Work for a frame: a great one takes a while, in which its sender fills the socket again.
static int on_frame(struct node_conn *c, uint8_t *data, size_t len)
{
    if (len == FRAME_BYTES)
        nanosleep(&(struct timespec){.tv_nsec = 50000}, NULL);
    else
        reply(c, data, len);
    return 0;
}
static void on_closed(struct node_conn *c, int reason) {}
static const struct node_conn_ops ops = {.frame = on_frame, .closed = on_closed};
static int on_accept(struct node_conn *c, void *data)
{
    node_conn_set_ops(c, &ops);
    atomic_fetch_add(&accepted, 1);
    return 0;
}

// Keeps the sockets of all connections full.
static void *flood(void *arg)
{
    const int *fds = arg;
    static uint8_t frame[4 + FRAME_BYTES];
    size_t at[FLOODS] = {0};
    bytes_store_be32(frame, FRAME_BYTES);
    while (!atomic_load(&over)) {
        bool any = false;
        for (int i = 0; i < FLOODS; i++) {
            ssize_t n;
            while ((n = send(fds[i], frame + at[i], sizeof frame - at[i], MSG_DONTWAIT | MSG_NOSIGNAL)) > 0) {
                at[i] = (at[i] + (size_t)n) % sizeof frame;
                any = true;
            }
        }
        if (!any)
            nanosleep(&(struct timespec){.tv_nsec = 200000}, NULL);
    }
    return NULL;
}

static void a_small_request_is_served_while_others_never_stop(void **state)
{
    struct errmsg msg;
    node_up(&(struct net_options){.receive_buffer_bytes = 400 << 10});
    struct node_listen_opts o = {.host = HOST,
                                 .backlog = 50,
                                 .loops = loops,
                                 .loops_count = 1,
                                 .limits = {.frame_bytes_max = 1 << 20},
                                 .accept = on_accept};
    assert_int_equal(node_listen(node, &o, &listener, &msg), 0);
    int fds[FLOODS];
    for (int i = 0; i < FLOODS; i++)
        fds[i] = client_connect(node_listener_port(listener));
    pthread_t t;
    assert_int_equal(pthread_create(&t, NULL, flood, fds), 0);
    WAIT_UNTIL(atomic_load(&accepted) == FLOODS);
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
    int fd = client_connect(node_listener_port(listener));
    struct timeval limit = {.tv_sec = 5};
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    int answered = 0;
    for (char back[8]; answered < 5; answered++) {
        client_send_frame(fd, "ping", 4);
        if (client_recv_frame(fd, back, sizeof back) != 4)
            break;
    }
    atomic_store(&over, true);
    pthread_join(t, NULL);
    close(fd);
    for (int i = 0; i < FLOODS; i++)
        close(fds[i]);
    node_down();
    assert_int_equal(answered, 5);
}

TEST_GROUP("fair")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_request_is_served_while_others_never_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
