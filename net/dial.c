// SPDX-License-Identifier: Apache-2.0
// Dialling: resolve off the loop, then try each address until one connects.
//
// 1. A numeric address is used directly. For a name the dial takes the first lookup of it that completes,
//    even one that an earlier dial started, so a name server that is slower than the timeout still works.
// 2. Each address gets a share of the remaining time. Addresses that recently timed out are tried last.
//    The result is ERR_REFUSED only if all of them refused, because callers take that for a dead process.
// 3. `done` is called from a task, never from inside node_dial.
//
// While the lookup is late or fails, the dial tries the name's last addresses and goes on asking. Other
// addresses replace them at once. Another node may have the old address by now, so they also end a connection
// that was made to it.
#include "net/world.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "net/known_names.h"

enum dial_state {
    DIAL_STARTING,
    DIAL_RESOLVING,   // waits for a lookup
    DIAL_GUESSING,    // tries the last addresses meanwhile
    DIAL_MISSED,      // those have failed, and the lookup may yet bring others
    DIAL_CONNECTING,  // tries addresses that are current
    DIAL_UNCONFIRMED, // answered with a connection to a last address; waits for a lookup
    DIAL_ENDED,
};

struct net_dial {
    struct list_node link;      // in loop.dials until it has ended
    struct node_loop *loop;     // where it runs
    struct node_dial d;         // what was asked; host is a copy
    char *host;                 // the copy
    struct node_timer timer;    // the whole time
    struct node_task task;      // answers, or begins
    struct node_timer attempt;  // the current address's share of it
    mono_us deadline;           // when `timer` fires; UINT64_MAX if never
    bool queued;                // `task` is posted
    enum dial_state state;      // see there
    struct node_timer lookup;   // runs until one has succeeded
    mono_us patience;           // until then, other addresses are worth waiting for
    struct node_conn *conn;     // in DIAL_UNCONFIRMED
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

// Afterwards the dial is gone, or goes when its posted task runs.
static void end(struct net_dial *d)
{
    d->state = DIAL_ENDED;
    node_timer_stop(d->loop, &d->lookup);
    list_remove(&d->link);
    if (d->conn)
        d->conn->dial = NULL;
    if (!d->queued)
        dial_free(d);
}

void dial_forget(struct node_conn *c)
{
    if (c->dial)
        end(c->dial);
}

// Calls `done`, and may end the dial.
static void answer(struct net_dial *d, int err)
{
    struct node_loop *l = d->loop;
    struct node *n = l->node;
    MUST(d->state < DIAL_UNCONFIRMED);
    loop_touch(l);
    node_timer_stop(l, &d->timer);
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
    if (c && d->state == DIAL_GUESSING) {
        d->state = DIAL_UNCONFIRMED;
        d->conn = c;
        c->dial = d;
    } else {
        end(d);
    }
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

static int failure_of(const struct net_dial *d)
{
    return d->err ? d->err : ERR_RESOLVE;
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
    if (d->state == DIAL_GUESSING && node_now(d->loop) < d->patience)
        d->state = DIAL_MISSED;
    else
        answer(d, failure_of(d));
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
    node_timer_stop(d->loop, &d->attempt);
    stop_polling(d);
    if (d->fd >= 0)
        (void)close(d->fd);
    d->fd = -1;
    d->err = 0;
    d->addresses.count = d->next = 0;
    for (int silent = 0; silent <= 1; silent++)
        for (unsigned i = 0; i < count; i++) {
            union address a = all.items[(d->d.address + i) % all.count];
            address_set_port(&a, d->d.port);
            if ((find_silent(d->loop, &a) != NULL) == silent)
                d->addresses.items[d->addresses.count++] = a;
        }
    try_next(d);
}

static bool has_address_in_use(const struct net_dial *d, const struct addresses *found)
{
    union address used = d->addresses.items[d->next - 1];
    address_set_port(&used, 0);
    for (unsigned i = 0; i < found->count; i++)
        if (address_equal(&used, &found->items[i]))
            return true;
    return false;
}

static void lookup_succeeded(struct net_dial *d, const struct addresses *found)
{
    if (d->state == DIAL_UNCONFIRMED) {
        if (!has_address_in_use(d, found))
            conn_fail(d->conn, ERR_RESET);
        end(d);
        return;
    }
    bool goes_on = d->state == DIAL_GUESSING && found->count == 1 && d->addresses.count == 1 &&
                   has_address_in_use(d, found);
    node_timer_stop(d->loop, &d->lookup);
    d->state = DIAL_CONNECTING;
    if (!goes_on)
        connect_to(d, found);
}

// False if no address is known.
static bool guess(struct net_dial *d)
{
    struct addresses last;
    if (!known_names_get(d->loop->node, d->host, &last))
        return false;
    d->state = DIAL_GUESSING;
    connect_to(d, &last);
    return true;
}

static void lookup_failed(struct net_dial *d, int error)
{
    mono_us soon = node_now(d->loop) + NET_WITHDRAWN_MS * 1000ULL;
    if (d->state != DIAL_UNCONFIRMED && error == EAI_NONAME && soon < d->deadline) {
        d->deadline = soon;
        node_timer_start(d->loop, &d->timer, NET_WITHDRAWN_MS);
    }
    d->patience = 0;
    if (d->state == DIAL_MISSED || (d->state == DIAL_RESOLVING && !guess(d)))
        answer(d, failure_of(d));
}

void dial_resolved(struct node_loop *l, const char *host, const struct addresses *found)
{
    LIST_FOR_EACH_SAFE(it, &l->dials) // a callback may add dials but never removes one
    {
        struct net_dial *d = LIST_ENTRY(it, struct net_dial, link);
        if (d->state == DIAL_STARTING || d->state == DIAL_CONNECTING)
            continue;
        if (strcmp(d->host, host) != 0) {
            if (d->state == DIAL_RESOLVING)
                resolver_start(l, d->host, 1); // it may have found all threads busy
        } else if (found->count > 0) {
            lookup_succeeded(d, found);
        } else {
            lookup_failed(d, found->error);
        }
    }
}

static void on_lookup_late(struct node_timer *t)
{
    struct net_dial *d = LIST_ENTRY(t, struct net_dial, lookup);
    node_timer_start(d->loop, t, d->state == DIAL_UNCONFIRMED ? NET_LOOKUP_LOST_MS : NET_LOOKUP_AGAIN_MS);
    resolver_start(d->loop, d->host, 1);
    if (d->state == DIAL_RESOLVING)
        (void)guess(d);
    else if (d->state == DIAL_MISSED && node_now(d->loop) >= d->patience)
        answer(d, failure_of(d));
}

// The times count from the first lookup without an answer, so only the first dials of an outage wait.
static void look_up(struct net_dial *d)
{
    mono_us since = known_names_ask(d->loop->node, d->host), now = node_now(d->loop);
    mono_us late = since + NET_LOOKUP_LATE_MS * 1000ULL;
    d->state = DIAL_RESOLVING;
    d->patience = since + NET_LOOKUP_LOST_MS * 1000ULL;
    resolver_start(d->loop, d->host, NET_LOOKUPS_OF_NAME);
    node_timer_start(d->loop, &d->lookup, NET_LOOKUP_PROMPT_MS + (late > now ? (late - now) / 1000 : 0));
}

static void begin(struct node_task *t)
{
    struct net_dial *d = LIST_ENTRY(t, struct net_dial, task);
    d->queued = false;
    if (d->state == DIAL_ENDED) {
        dial_free(d);
        return;
    }
    if (d->loop->draining) {
        answer(d, ERR_CANCELED);
        return;
    }
    struct addresses found;
    d->state = DIAL_CONNECTING;
    if (resolve(d->host, true, &found))
        connect_to(d, &found);
    else
        look_up(d);
}

static void on_timeout(struct node_timer *t)
{
    struct net_dial *d = LIST_ENTRY(t, struct net_dial, timer);
    if (d->state >= DIAL_RESOLVING && d->state <= DIAL_MISSED)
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
    d->lookup.fire = on_lookup_late;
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
        if (d->state == DIAL_UNCONFIRMED)
            end(d);
        else
            answer(d, ERR_CANCELED);
    }
}
