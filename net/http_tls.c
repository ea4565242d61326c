// SPDX-License-Identifier: Apache-2.0
// libmicrohttpd's own TLS is GnuTLS, which knows neither our stores nor their checks, so OpenSSL ends TLS
// here.
//
//   client <-- TLS --> outer [relay] inner <-- socket pair --> the HTTP server
//
// The HTTP server's limits and deadlines cover the handshake too: it closes its end, and the relay follows
// once it has sent the rest, or after LINGER_MS.
#include "net/http_tls.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>
#include <uv.h>

#include "core/base/list.h"
#include "core/base/mem.h"
#include "net/certificates.h"

#define PIECE_BYTES 16384 // one TLS record
#define LINGER_MS 5000
#define ACCEPT_PAUSE_MS 100 // when the process has no descriptor left
#define EVENTS_MAX 16       // connections served or accepted in one run

struct piece {
    uint8_t data[PIECE_BYTES];
    size_t sent, len; // it is refilled when they are equal
};

struct relay {
    struct list_node link;
    int outer, inner;
    SSL *session;
    struct piece request, response;
    bool client_ended;  // it sends no more
    bool ended;         // it is closed after this batch of events, which may name it again
    uint64_t linger_ms; // when it ends at the latest; 0 until one side has hung up
};

struct http_tls {
    struct http_tls_opts opts;
    int epoll_fd;             // edge-triggered for relays; the listener's event has no pointer
    struct list relays;       // the oldest first
    unsigned count;           // of them
    uint64_t accept_again_ms; // 0 unless accepting is paused
};

enum progress { BLOCKED, MOVED, ENDED };

static uint64_t now_ms(void)
{
    return uv_hrtime() / 1000000;
}

static void close_relay(struct http_tls *t, struct relay *r)
{
    SSL_free(r->session);
    (void)close(r->outer);
    (void)close(r->inner);
    list_remove(&r->link);
    t->count--;
    mem_free(r);
}

static bool would_block(const struct relay *r, int result)
{
    int reason = SSL_get_error(r->session, result);
    return reason == SSL_ERROR_WANT_READ || reason == SSL_ERROR_WANT_WRITE;
}

static enum progress move_request(struct relay *r)
{
    struct piece *p = &r->request;
    if (r->client_ended)
        return BLOCKED;
    if (p->sent == p->len) {
        ERR_clear_error();
        int len = SSL_read(r->session, p->data, sizeof p->data);
        if (len <= 0 && would_block(r, len))
            return BLOCKED;
        if (len <= 0) { // after an orderly end, the client may still read the response
            r->client_ended = true;
            (void)shutdown(r->inner, SHUT_WR);
            return SSL_get_error(r->session, len) == SSL_ERROR_ZERO_RETURN ? BLOCKED : ENDED;
        }
        p->sent = 0;
        p->len = (size_t)len;
    }
    ssize_t sent = send(r->inner, p->data + p->sent, p->len - p->sent, MSG_NOSIGNAL);
    p->sent += sent > 0 ? (size_t)sent : 0;
    return sent > 0 ? MOVED : BLOCKED; // a closed end shows in the other direction
}

static enum progress move_response(struct relay *r)
{
    struct piece *p = &r->response;
    ERR_clear_error();
    if (p->len == 0) {
        ssize_t len = recv(r->inner, p->data, sizeof p->data, 0);
        if (len < 0 && errno == EAGAIN)
            return BLOCKED;
        if (len <= 0) {
            (void)SSL_shutdown(r->session);
            return ENDED;
        }
        p->len = (size_t)len;
    }
    int sent = SSL_write(r->session, p->data, (int)p->len); // all or nothing
    if (sent <= 0)
        return would_block(r, sent) ? BLOCKED : ENDED;
    p->len = 0;
    return MOVED;
}

// The other end of the pair runs on this thread, so its buffers bound the work.
static void pump(struct relay *r)
{
    enum progress in = MOVED, out = MOVED;
    while (in != ENDED && out != ENDED && (in == MOVED || out == MOVED)) {
        in = move_request(r);
        out = in == ENDED ? ENDED : move_response(r);
    }
    ERR_clear_error();
    r->ended = out == ENDED;
}

static bool watch(struct http_tls *t, int operation, int fd, uint32_t events, void *data)
{
    return epoll_ctl(t->epoll_fd, operation, fd, &(struct epoll_event){events, {.ptr = data}}) == 0;
}

// The HTTP server keeps fewer connections than there are relays, so some of these only linger.
static void make_room(struct http_tls *t)
{
    struct relay *victim = NULL;
    LIST_FOR_EACH(it, &t->relays)
    {
        struct relay *r = LIST_ENTRY(it, struct relay, link);
        if (!victim || (r->linger_ms && !victim->linger_ms))
            victim = r;
    }
    if (victim)
        close_relay(t, victim);
}

static bool accept_one(struct http_tls *t)
{
    struct sockaddr_storage peer;
    socklen_t peer_len = sizeof peer;
    int pair[2];
    int fd = accept4(t->opts.listen_fd, (struct sockaddr *)&peer, &peer_len, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0 && errno != EAGAIN && errno != ECONNABORTED &&
        watch(t, EPOLL_CTL_MOD, t->opts.listen_fd, 0, NULL))
        t->accept_again_ms = now_ms() + ACCEPT_PAUSE_MS;
    if (fd < 0)
        return false;
    if (t->count >= HTTP_TLS_RELAYS_MAX)
        make_room(t);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
        (void)close(fd);
        return false;
    }
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    struct relay *r = mem_zalloc(sizeof *r);
    r->outer = fd;
    r->inner = pair[0];
    r->session = certificates_session(t->opts.tls, NULL);
    list_add_tail(&t->relays, &r->link);
    t->count++;
    if (r->session) // or a stream of key updates could keep the thread in SSL_read
        SSL_clear_mode(r->session, SSL_MODE_AUTO_RETRY);
    const uint32_t events = EPOLLIN | EPOLLOUT | EPOLLET;
    if (r->session && SSL_set_fd(r->session, fd) && watch(t, EPOLL_CTL_ADD, fd, events, r) &&
        watch(t, EPOLL_CTL_ADD, r->inner, events, r)) {
        t->opts.accepted(t->opts.data, pair[1], (struct sockaddr *)&peer, peer_len);
        return true;
    }
    (void)close(pair[1]);
    close_relay(t, r);
    return false;
}

// Returns whether a relay still lingers.
static bool close_finished(struct http_tls *t)
{
    bool lingering = false;
    uint64_t now = now_ms();
    for (unsigned left = t->count; left > 0; left--) {
        struct relay *r = LIST_ENTRY(list_pop(&t->relays), struct relay, link);
        list_add_tail(&t->relays, &r->link);
        if (r->ended || (r->linger_ms && r->linger_ms <= now))
            close_relay(t, r);
        else
            lingering |= r->linger_ms != 0;
    }
    return lingering;
}

int http_tls_run(struct http_tls *t)
{
    struct epoll_event events[EVENTS_MAX];
    bool waiting = false;
    for (int i = 0, count = epoll_wait(t->epoll_fd, events, EVENTS_MAX, 0); i < count; i++) {
        struct relay *r = events[i].data.ptr;
        waiting |= !r;
        if (r && !r->linger_ms && (events[i].events & EPOLLHUP))
            r->linger_ms = now_ms() + LINGER_MS;
        if (r && !r->ended)
            pump(r);
    }
    bool lingering = close_finished(t);
    for (int i = 0; waiting && i < EVENTS_MAX; i++)
        waiting = accept_one(t);
    if (t->accept_again_ms && t->accept_again_ms <= now_ms() &&
        watch(t, EPOLL_CTL_MOD, t->opts.listen_fd, EPOLLIN, NULL))
        t->accept_again_ms = 0;
    return lingering || t->accept_again_ms ? ACCEPT_PAUSE_MS : -1;
}

struct http_tls *http_tls_create(const struct http_tls_opts *opts)
{
    struct http_tls *t = mem_alloc(sizeof *t);
    *t = (struct http_tls){.opts = *opts, .epoll_fd = epoll_create1(EPOLL_CLOEXEC)};
    list_init(&t->relays);
    if (watch(t, EPOLL_CTL_ADD, opts->listen_fd, EPOLLIN, NULL))
        return t;
    http_tls_free(t);
    return NULL;
}

int http_tls_fd(const struct http_tls *t)
{
    return t->epoll_fd;
}

void http_tls_free(struct http_tls *t)
{
    if (!t)
        return;
    while (t->count > 0)
        make_room(t);
    (void)close(t->opts.listen_fd);
    (void)close(t->epoll_fd);
    mem_free(t);
}
