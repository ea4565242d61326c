// SPDX-License-Identifier: Apache-2.0
// Runs the SASL client over a connection of this node.
#include "core/server/link/peer_login.h"

#include "core/base/bytes.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/security/audit.h"
#include "core/server/request/limits.h"

#define TICKET_POLL_MS 10

struct peer_login {
    struct peer_identity *identity; // who logs in
    struct node_conn *conn;         // where
    struct node_loop *loop;         // its loop
    struct sasl_client client;      // its `request` is null between logins
    uint64_t due_ms;                // monotonic time of the next login
    struct rope waiting;            // what was sent during the login
    struct node_timer ticket;       // runs while the login waits for a Kerberos ticket
    char host[];                    // as it was dialed
};

static uint64_t now_ms(const struct peer_login *p)
{
    return node_now(node_conn_loop(p->conn)) / 1000;
}

static bool is_running(const struct peer_login *p)
{
    return !slice_is_null(p->client.request);
}

struct peer_login *peer_login_create(struct peer_identity *identity, struct node_conn *conn, const char *host,
                                     const char *client_id)
{
    struct peer_login *p = mem_alloc(sizeof *p + strlen(host) + 1);
    *p = (struct peer_login){
        .identity = identity,
        .conn = conn,
        .client = {.credentials = &identity->credentials, .client_id = client_id, .host = p->host},
        .loop = node_conn_loop(conn)};
    memcpy(p->host, host, strlen(host) + 1);
    rope_init(&p->waiting);
    return p;
}

void peer_login_free(struct peer_login *p)
{
    if (!p)
        return;
    node_timer_stop(p->loop, &p->ticket);
    sasl_client_fini(&p->client);
    rope_clear(&p->waiting);
    mem_free(p);
}

static void send_request(struct peer_login *p)
{
    struct rope frame;
    rope_init(&frame);
    bytes_store_be32(rope_reserve(&frame, 4), (uint32_t)p->client.request.len);
    rope_write(&frame, p->client.request.data, p->client.request.len);
    node_conn_send(p->conn, &frame);
    rope_clear(&frame);
}

static void begin_cb(struct node_timer *t)
{
    struct peer_login *p = LIST_ENTRY(t, struct peer_login, ticket);
    struct kerberos_tickets *tickets = p->identity->credentials.tickets;
    if (!tickets || kerberos_tickets_want(tickets, slice_str(p->host), (int64_t)now_ms(p),
                                          node_wall(node_loop_node(p->loop))))
        send_request(p);
    else
        node_timer_start(p->loop, t, TICKET_POLL_MS);
}

void peer_login_send(struct peer_login *p, struct rope *bytes)
{
    if (!is_running(p) && now_ms(p) >= p->due_ms) {
        node_random(node_loop_node(node_conn_loop(p->conn)), p->client.random, sizeof p->client.random);
        sasl_client_begin(&p->client);
        p->ticket.fire = begin_cb;
        begin_cb(&p->ticket);
    }
    if (is_running(p))
        rope_move(&p->waiting, bytes);
    else
        node_conn_send(p->conn, bytes);
}

static void report(struct peer_login *p, const struct errmsg *msg)
{
    struct peer_identity *own = p->identity;
    if (!log_limit_allow(&own->failures, now_ms(p) * 1000, REFUSED_LOG_PERIOD_US, 1, NULL))
        return;
    char host[HOST_TEXT_BYTES];
    uint16_t port;
    node_conn_peer(p->conn, host, sizeof host, &port);
    log_error(own->log, "sasl", "login to another node failed", "peer=%s:%u mechanism=%s user=%s error=%s",
              host, port, sasl_mechanism_name(own->credentials.mechanism),
              own->credentials.user ? AUDIT_TEXT(slice_str(own->credentials.user)) : "-",
              AUDIT_TEXT(slice_str(msg->text)));
}

int peer_login_receive(struct peer_login *p, struct slice frame)
{
    struct errmsg msg = {"a response that was not requested"};
    time_ms wall = node_wall(node_loop_node(node_conn_loop(p->conn)));
    int err = is_running(p) && !node_timer_running(&p->ticket)
                  ? sasl_client_step(&p->client, frame, wall, &msg)
                  : ERR_MALFORMED;
    if (err != 0) {
        report(p, &msg);
        return err;
    }
    if (is_running(p)) {
        send_request(p);
        return 0;
    }
    p->due_ms = p->client.renew_ms > 0 ? now_ms(p) + (uint64_t)p->client.renew_ms : UINT64_MAX;
    sasl_client_fini(&p->client);
    node_conn_send(p->conn, &p->waiting);
    return 0;
}

// A dial whose owner gets the connection only after the login.
struct login_dial {
    struct node_dial dial;    // the owner's
    struct peer_login *login; // once connected
    struct node_timer timer;  // limits the login
    int err;                  // to report if the connection closes without a reason
    char host[];              // a copy of the dial's
};

static void finish_dial(struct login_dial *d, struct node_conn *c, int err)
{
    if (d->login)
        node_timer_stop(node_conn_loop(d->login->conn), &d->timer);
    peer_login_free(d->login);
    d->dial.done(c, err, d->dial.data);
    mem_free(d);
}

static int frame_cb(struct node_conn *c, uint8_t *data, size_t len)
{
    struct login_dial *d = node_conn_data(c);
    int err = peer_login_receive(d->login, slice_of(data, len));
    if (err == 0 && !is_running(d->login))
        finish_dial(d, c, 0);
    return err;
}

static void closed_cb(struct node_conn *c, int reason)
{
    struct login_dial *d = node_conn_data(c);
    finish_dial(d, NULL, reason ? reason : d->err);
}

static void timeout_cb(struct node_timer *t)
{
    struct login_dial *d = LIST_ENTRY(t, struct login_dial, timer);
    d->err = ERR_TIMEOUT;
    node_conn_close(d->login->conn, false);
}

static void connected_cb(struct node_conn *c, int err, void *data)
{
    static const struct node_conn_ops ops = {.frame = frame_cb, .closed = closed_cb};
    struct login_dial *d = data;
    if (err != 0) {
        finish_dial(d, NULL, err);
        return;
    }
    node_conn_set_data(c, d);
    node_conn_set_ops(c, &ops);
    node_timer_start(node_conn_loop(c), &d->timer, d->dial.timeout_ms);
    d->login = peer_login_create(d->dial.security->login, c, d->host, "kraft");
    struct rope magic;
    rope_init(&magic);
    if (d->dial.magic)
        bytes_store_be32(rope_reserve(&magic, 4), d->dial.magic);
    peer_login_send(d->login, &magic);
    rope_clear(&magic);
}

void peer_login_dial(struct node_loop *loop, const struct node_dial *dial)
{
    struct login_dial *d = mem_alloc(sizeof *d + strlen(dial->host) + 1);
    *d = (struct login_dial){.dial = *dial, .timer.fire = timeout_cb, .err = ERR_RESET};
    memcpy(d->host, dial->host, strlen(dial->host) + 1);
    struct node_dial inner = *dial;
    inner.magic = 0;
    inner.done = connected_cb;
    inner.data = d;
    node_dial(loop, &inner);
}
