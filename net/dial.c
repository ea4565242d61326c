// SPDX-License-Identifier: Apache-2.0
// Dialling: resolve off the loop, then try each address until one connects.
//
// 1. A numeric address is used directly. For a name the dial takes the first lookup of it that completes,
//    even one that an earlier dial started, so a name server that is slower than the timeout still works.
// 2. Each address gets a share of the remaining time. Addresses that recently timed out are tried last.
//    The result is ERR_REFUSED only if all of them refused, because callers take that for a dead process.
// 3. `done` is called from a task, never from inside node_dial.
#include "net/world.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/mem.h"

struct net_dial {
    struct list_node link;      // in loop.dials until answered
    struct node_loop *loop;     // where it runs
    struct node_dial d;         // what was asked; host is a copy
    char *host;                 // the copy
    struct node_timer timer;    // the whole time
    struct node_task task;      // answers, or begins
    struct node_timer attempt;  // the current address's share of it
    mono_us deadline;           // when `timer` fires; UINT64_MAX if never
    bool queued;                // `task` is posted
    bool resolving;             // waits for dial_resolved
    bool answered;              // `done` was called
    struct addresses addresses; // of the name
    unsigned next;              // index of the next one to try
    int fd;                     // connecting socket; -1: none
    uv_poll_t *poll;            // watches it; freed by its own close callback
    int err;                    // worst failure so far
    bool no_way;                // `err` only says that this host cannot reach addresses of that kind
};

static void dial_free(struct net_dial *d)
{
    mem_free(d->host);
    mem_free(d);
}

static void free_handle(uv_handle_t *h)
{
    mem_free(h);
}

static void stop_polling(struct net_dial *d)
{
    if (!d->poll)
        return;
    uv_close((uv_handle_t *)d->poll, free_handle);
    d->poll = NULL;
}

// Calls `done`. Afterwards the dial is gone, or goes when its posted task runs.
static void answer(struct net_dial *d, int err)
{
    struct node_loop *l = d->loop;
    struct node *n = l->node;
    MUST(!d->answered);
    loop_touch(l);
    d->answered = true;
    node_timer_stop(l, &d->timer);
    list_remove(&d->link);
    node_timer_stop(l, &d->attempt);
    stop_polling(d);
    struct node_conn *c = NULL;
    if (!err) {
        c = conn_new(l, d->fd, &d->d.limits);
        if (!c)
            err = ERR_IO;
        else
            d->fd = -1;
    }
    if (d->fd >= 0)
        (void)close(d->fd);
    d->fd = -1;
    net_count(n, err ? NET_DIAL_FAILED : NET_DIALLED, 1);
    if (c && d->d.security && d->d.security->tls)
        conn_use_tls(c, d->d.security->tls, d->host);
    if (c && d->d.magic) {
        uint8_t magic[4];
        struct rope r;
        bytes_store_be32(magic, d->d.magic);
        rope_init(&r);
        rope_write(&r, magic, sizeof magic);
        node_conn_send(c, &r);
    }
    d->d.done(c, err, d->d.data);
    if (c)
        conn_start(c);
    if (!d->queued)
        dial_free(d);
}

static void note_failure(struct net_dial *d, int errno_value)
{
    int err = errno_value == ECONNREFUSED ? ERR_REFUSED
              : errno_value == ETIMEDOUT  ? ERR_TIMEOUT
              : errno_value == ECONNRESET ? ERR_RESET
                                          : ERR_IO;
    // An address of a kind that this host does not have (::1 of "localhost" without IPv6) says nothing of the
    // peer.
    bool no_way = errno_value == EADDRNOTAVAIL || errno_value == EAFNOSUPPORT || errno_value == ENETUNREACH;
    if (!d->err || d->no_way || (d->err == ERR_REFUSED && !no_way)) {
        d->err = err;
        d->no_way = no_way;
    }
}

static void try_next(struct net_dial *d);

static union address *find_silent(struct node_loop *l, const union address *a)
{
    for (unsigned i = 0; i < NET_SILENT_ADDRESSES; i++)
        if (address_equal(&l->silent[i], a))
            return &l->silent[i];
    return NULL;
}

static void attempt_failed(struct net_dial *d, int errno_value)
{
    node_timer_stop(d->loop, &d->attempt);
    stop_polling(d);
    (void)close(d->fd);
    d->fd = -1;
    note_failure(d, errno_value);
    try_next(d);
}

static void on_attempt_timeout(struct node_timer *t)
{
    struct net_dial *d = LIST_ENTRY(t, struct net_dial, attempt);
    const union address *a = &d->addresses.items[d->next - 1];
    if (!find_silent(d->loop, a))
        d->loop->silent[d->loop->silent_next++ % NET_SILENT_ADDRESSES] = *a;
    attempt_failed(d, ETIMEDOUT);
}

static void limit_attempt(struct net_dial *d)
{
    unsigned untried = d->addresses.count - d->next;
    mono_us now = node_now(d->loop);
    if (untried == 0 || now >= d->deadline)
        return;
    uint64_t share_ms = (d->deadline - now) / 1000 / (untried + 1);
    node_timer_start(d->loop, &d->attempt, share_ms < NET_CONNECT_MS_MAX ? share_ms : NET_CONNECT_MS_MAX);
}

static void on_connected(uv_poll_t *h, int status, int events)
{
    struct net_dial *d = h->data;
    int err = 0;
    socklen_t len = sizeof err;
    if (getsockopt(d->fd, SOL_SOCKET, SO_ERROR, &err, &len) != 0)
        err = errno;
    if (!err && status < 0)
        err = ECONNRESET;
    if (err) {
        attempt_failed(d, err);
        return;
    }
    union address *silent = find_silent(d->loop, &d->addresses.items[d->next - 1]);
    if (silent)
        *silent = (union address){0};
    answer(d, 0);
}

static void try_next(struct net_dial *d)
{
    while (d->next < d->addresses.count) {
        const union address *a = &d->addresses.items[d->next++];
        d->fd = socket(a->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (d->fd < 0) {
            note_failure(d, errno);
            continue;
        }
        socket_tune(d->loop->node, d->fd, true);
        if (connect(d->fd, &a->any, sizeof *a) == 0) {
            answer(d, 0);
            return;
        }
        if (errno == EINPROGRESS) {
            d->poll = mem_zalloc(sizeof *d->poll);
            MUST(uv_poll_init(&d->loop->uv, d->poll, d->fd) == 0);
            d->poll->data = d;
            MUST(uv_poll_start(d->poll, UV_WRITABLE, on_connected) == 0);
            limit_attempt(d);
            return;
        }
        note_failure(d, errno);
        (void)close(d->fd);
        d->fd = -1;
    }
    answer(d, d->err ? d->err : ERR_RESOLVE);
}

static int by_bytes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(union address));
}

static void connect_to(struct net_dial *d, const struct addresses *found)
{
    struct addresses all = *found;
    if (d->d.address > 0 || d->d.exact) // name servers rotate their answers
        qsort(all.items, all.count, sizeof *all.items, by_bytes);
    unsigned count = d->d.exact ? d->d.address < all.count : all.count;
    d->resolving = false;
    for (int silent = 0; silent <= 1; silent++)
        for (unsigned i = 0; i < count; i++) {
            union address a = all.items[(d->d.address + i) % all.count];
            address_set_port(&a, d->d.port);
            if ((find_silent(d->loop, &a) != NULL) == silent)
                d->addresses.items[d->addresses.count++] = a;
        }
    try_next(d);
}

void dial_resolved(struct node_loop *l, const char *host, const struct addresses *found)
{
    LIST_FOR_EACH_SAFE(it, &l->dials) // a callback may add dials but never removes one
    {
        struct net_dial *d = LIST_ENTRY(it, struct net_dial, link);
        if (d->resolving && strcmp(d->host, host) == 0)
            connect_to(d, found);
        else if (d->resolving)
            resolver_start(l, d->host, 1); // it may have found all threads busy
    }
}

static void begin(struct node_task *t)
{
    struct net_dial *d = LIST_ENTRY(t, struct net_dial, task);
    d->queued = false;
    if (d->answered) {
        dial_free(d);
        return;
    }
    if (d->loop->draining) {
        answer(d, ERR_CANCELED);
        return;
    }
    struct addresses found;
    d->resolving = !resolve(d->host, true, &found);
    if (d->resolving)
        resolver_start(d->loop, d->host, NET_LOOKUPS_OF_NAME);
    else
        connect_to(d, &found);
}

static void on_timeout(struct node_timer *t)
{
    struct net_dial *d = LIST_ENTRY(t, struct net_dial, timer);
    if (d->resolving)
        resolver_warn(d->loop->node, d->host, "no answer from the name server yet");
    answer(d, ERR_TIMEOUT);
}

void node_dial(struct node_loop *l, const struct node_dial *ask)
{
    MUST(node_loop_is_current(l));
    MUST(ask->done != NULL);
    struct net_dial *d = mem_zalloc(sizeof *d);
    d->loop = l;
    d->d = *ask;
    d->host = mem_strdup(ask->host);
    d->d.host = d->host;
    d->fd = -1;
    d->timer.fire = on_timeout;
    d->attempt.fire = on_attempt_timeout;
    d->deadline = ask->timeout_ms ? node_now(l) + ask->timeout_ms * 1000ull : UINT64_MAX;
    d->task.run = begin;
    list_add_tail(&l->dials, &d->link);
    if (ask->timeout_ms)
        node_timer_start(l, &d->timer, ask->timeout_ms);
    d->queued = true;
    node_loop_post(l, &d->task);
}

void dial_cancel_all(struct node_loop *l)
{
    struct list_node *n;
    resolver_abandon(l);
    while ((n = list_first(&l->dials)) != NULL) {
        struct net_dial *d = LIST_ENTRY(n, struct net_dial, link);
        MUST(!d->answered);
        answer(d, ERR_CANCELED);
    }
}
