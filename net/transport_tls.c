// SPDX-License-Identifier: Apache-2.0
// TLS between a connection and its socket.
//
// The connection's user does not see the handshake: frames arrive only after it, output waits for it, and its
// failure closes the connection.
#include "net/world.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>

#include "core/base/mem.h"
#include "core/base/time_limit.h"
#include "net/certificates.h"
#include "net/tls/mapping_rules.h"
#include "net/tls/stream.h"
#include "net/tls/subject.h"

struct tls_conn {
    struct tls_stream stream;          // the session
    struct node_conn *conn;            // whose
    const struct mapping_rules *rules; // NULL: the peer's certificate names no user
    struct node_timer deadline;        // of the handshake
    struct time_limit limit;           // for that timer
    bool established;                  // it is complete
    char peer[INET6_ADDRSTRLEN];       // for log lines; a reset socket no longer tells
    uint16_t peer_port;                // the same
};

static void log_failure(const struct tls_conn *t, const char *reason, const char *detail)
{
    struct node *n = t->conn->loop->node;
    bool accepted = t->conn->accepted;
    net_log_limited(n, accepted ? &n->limit_tls_in : &n->limit_tls_out, LOG_LEVEL_WARN,
                    accepted ? "incoming TLS connection failed" : "outgoing TLS connection failed",
                    "peer=%s:%u reason=\"%s%s\"", t->peer, t->peer_port, reason, detail);
}

// Tells the connection what the stream has buffered, and logs a failure.
static ssize_t report(struct tls_conn *t, ssize_t result)
{
    struct node_conn *c = t->conn;
    c->buffered_in = t->established && tls_stream_has_input(&t->stream);
    c->buffered_out = tls_stream_has_output(&t->stream);
    c->watching_write |= c->buffered_out;
    if (result == -EPROTO)
        log_failure(t, t->stream.failure, "");
    return result;
}

static bool map_principal(struct tls_conn *t)
{
    const X509 *certificate = SSL_get0_peer_certificate(t->stream.session);
    if (!t->rules || !certificate)
        return true;
    struct strbuf subject = {0}, name = {0};
    subject_format(X509_get_subject_name(certificate), &subject);
    bool mapped = mapping_rules_apply(t->rules, strbuf_slice(&subject), &name) &&
                  (name.len > 0 || subject.len == 0); // as in Kafka, an empty subject is the user ""
    if (mapped)
        t->conn->principal = slice_dup_str(strbuf_slice(&name));
    else
        log_failure(t, "ssl.principal.mapping.rules gives no user name for ", strbuf_text(&subject));
    strbuf_fini(&name);
    strbuf_fini(&subject);
    return mapped;
}

static int handshake(struct tls_conn *t)
{
    struct node_conn *c = t->conn;
    int err = tls_stream_handshake(&t->stream);
    if (err)
        return err;
    if (!map_principal(t))
        return -EACCES;
    t->established = true;
    node_timer_stop(c->loop, &t->deadline);
    // Nothing answers the client's last message, so with Nagle's algorithm its request would wait for a
    // delayed ACK.
    if (c->accepted && !tls_stream_has_input(&t->stream))
        (void)setsockopt(c->fd, IPPROTO_TCP, TCP_QUICKACK, &(int){1}, sizeof(int));
    if (c->out.len)
        conn_queue_flush(c);
    return 0;
}

static ssize_t tls_recv(struct node_conn *c, const struct iovec *iov, int count)
{
    struct tls_conn *t = c->transport_data;
    int err = t->established ? 0 : handshake(t);
    return report(t, err ? err : tls_stream_read(&t->stream, iov, count));
}

static ssize_t tls_send(struct node_conn *c, const struct iovec *iov, int count, bool more)
{
    struct tls_conn *t = c->transport_data;
    return report(t, tls_stream_write(&t->stream, iov, count, more));
}

static int tls_flush(struct node_conn *c)
{
    struct tls_conn *t = c->transport_data;
    int err = (int)report(t, tls_stream_flush(&t->stream));
    return err || t->established ? err : -EAGAIN;
}

static void tls_close(struct node_conn *c)
{
    struct tls_conn *t = c->transport_data;
    node_timer_stop(c->loop, &t->deadline);
    tls_stream_fini(&t->stream);
    mem_free(t);
}

static void deadline_cb(struct node_timer *timer)
{
    struct tls_conn *t = LIST_ENTRY(timer, struct tls_conn, deadline);
    log_failure(t, "the handshake timed out", "");
    conn_fail(t->conn, ERR_TIMEOUT);
}

bool conn_tls_is_pending(const struct node_conn *c)
{
    return c->transport->recv == tls_recv && !((const struct tls_conn *)c->transport_data)->established;
}

void conn_tls_hold(struct node_conn *c, bool held)
{
    struct tls_conn *t = c->transport_data;
    time_limit_hold(&t->limit, c->loop, &t->deadline, held);
    // A client that has given up waiting is not worth a key exchange, which would make further ones give up.
    if (!held && !t->stream.greeted && poll(&(struct pollfd){.fd = c->fd, .events = POLLRDHUP}, 1, 0) > 0)
        conn_fail(c, 0);
}

void conn_use_tls(struct node_conn *c, struct node_tls *tls, const char *host)
{
    static const struct transport transport = {
        .name = "tls", .recv = tls_recv, .send = tls_send, .flush = tls_flush, .close = tls_close};
    struct tls_conn *t = mem_alloc(sizeof *t);
    *t = (struct tls_conn){.conn = c,
                           .rules = host ? NULL : certificates_rules(tls),
                           .deadline.fire = deadline_cb,
                           .limit.left_us = NET_HANDSHAKE_MS * 1000ULL};
    node_conn_peer(c, t->peer, sizeof t->peer, &t->peer_port);
    tls_stream_init(&t->stream, certificates_session(tls, host), c->fd);
    time_limit_hold(&t->limit, c->loop, &t->deadline, false);
    c->transport = &transport;
    c->transport_data = t;
    c->buffered_in = host != NULL; // the client speaks first, from its first read
}
