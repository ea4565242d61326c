// SPDX-License-Identifier: Apache-2.0
// Decides when each host's ticket is fetched, and keeps the tickets.
#include "core/security/kerberos_tickets.h"

#include "core/base/backoff.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/check.h"

#define RETRY_MS_MIN 1000 // least time between two requests for one host
#define RETRY_MS_MAX 10000
#define FORGET_MS 3600000 // after a host was last wanted

struct host_ticket {
    struct list_node link;
    char *host;
    struct strbuf ticket; // empty before the first success
    time_ms expires;      // of the ticket
    int64_t wanted_ms;    // when it was last asked for
    int64_t fetched_ms;   // start of the last request
    int64_t due_ms;       // of the next one; it stays in the past during a request
    uint32_t failures;    // in a row
    struct errmsg why;    // of the last failure
};

int kerberos_tickets_open(const struct sasl_config *c, struct kerberos_tickets **out, struct errmsg *msg)
{
    static const char key[] = "sasl.kerberos.ticket.renew.window.factor";
    struct kerberos_tickets *t = arena_zalloc(c->arena, sizeof *t);
    int err = kerberos_login_read(c, &t->login, msg);
    if (err != 0)
        return err;
    if (!config_read_double(slice_str(sasl_config_text(c, key)), &t->renew_after) || t->renew_after < 0 ||
        t->renew_after > 1)
        return err_set(msg, ERR_INVALID, "%s must be from 0 to 1", key);
    t->system = c->system->kerberos;
    mutex_init(&t->lock, LOCK_SASL_CLIENT);
    list_init(&t->hosts);
    *out = t;
    return 0;
}

static void forget(struct host_ticket *h)
{
    list_remove(&h->link);
    strbuf_fini(&h->ticket);
    mem_free(h->host);
    mem_free(h);
}

void kerberos_tickets_close(struct kerberos_tickets *t)
{
    if (!t)
        return;
    while (!list_is_empty(&t->hosts))
        forget(LIST_ENTRY(list_first(&t->hosts), struct host_ticket, link));
    mutex_fini(&t->lock);
}

static struct host_ticket *find_locked(struct kerberos_tickets *t, struct slice host)
{
    MUST_HOLD(&t->lock);
    LIST_FOR_EACH(it, &t->hosts)
    {
        struct host_ticket *h = LIST_ENTRY(it, struct host_ticket, link);
        if (slice_equal_str(host, h->host))
            return h;
    }
    return NULL;
}

static void hasten(struct host_ticket *h)
{
    if (h->failures == 0 && h->due_ms > h->fetched_ms + RETRY_MS_MIN)
        h->due_ms = h->fetched_ms + RETRY_MS_MIN;
}

bool kerberos_tickets_want(struct kerberos_tickets *t, struct slice host, int64_t now_ms, time_ms wall)
{
    mutex_lock(&t->lock);
    struct host_ticket *h = find_locked(t, host);
    if (!h) {
        h = mem_zalloc(sizeof *h);
        h->host = slice_dup_str(host);
        list_add_tail(&t->hosts, &h->link);
    }
    h->wanted_ms = now_ms;
    bool valid = wall < h->expires;
    if (!valid) // the wall clock may have jumped
        hasten(h);
    bool settled = valid || h->failures > 0 || now_ms < h->due_ms;
    mutex_unlock(&t->lock);
    return settled;
}

int kerberos_tickets_get(struct kerberos_tickets *t, const char *host, time_ms wall, struct arena *arena,
                         struct slice *ticket, struct errmsg *msg)
{
    int err = 0;
    mutex_lock(&t->lock);
    const struct host_ticket *h = find_locked(t, slice_str(host));
    if (h && wall < h->expires)
        *ticket = arena_dup_slice(arena, strbuf_slice(&h->ticket));
    else
        err = err_set(msg, ERR_LOGIN, "%s", h && h->failures > 0 ? h->why.text : "no valid Kerberos ticket");
    mutex_unlock(&t->lock);
    return err;
}

void kerberos_tickets_doubt(struct kerberos_tickets *t, const char *host)
{
    mutex_lock(&t->lock);
    struct host_ticket *h = find_locked(t, slice_str(host));
    if (h)
        hasten(h);
    mutex_unlock(&t->lock);
}

static struct host_ticket *most_overdue(struct kerberos_tickets *t, int64_t now_ms)
{
    struct host_ticket *first = NULL;
    mutex_lock(&t->lock);
    LIST_FOR_EACH(it, &t->hosts)
    {
        struct host_ticket *h = LIST_ENTRY(it, struct host_ticket, link);
        if (h->due_ms <= now_ms && (!first || h->due_ms < first->due_ms))
            first = h;
    }
    if (first && now_ms - first->wanted_ms > FORGET_MS) {
        forget(first);
        first = NULL;
    }
    mutex_unlock(&t->lock);
    return first;
}

bool kerberos_tickets_are_due(struct kerberos_tickets *t, int64_t now_ms)
{
    return most_overdue(t, now_ms) != NULL;
}

int kerberos_tickets_refresh(struct kerberos_tickets *t, int64_t now_ms, time_ms wall, struct errmsg *msg)
{
    struct host_ticket *h = most_overdue(t, now_ms);
    if (!h)
        return 0;
    struct arena arena = {0};
    struct slice ticket;
    time_ms expires;
    struct errmsg why = {""};
    int err = t->system->fetch_ticket(&t->login, h->host, &arena, &ticket, &expires, &why);
    mutex_lock(&t->lock);
    h->failures = err ? h->failures + 1 : 0;
    h->why = why;
    int64_t pause_ms = (int64_t)backoff_ms(RETRY_MS_MIN, RETRY_MS_MAX, h->failures);
    if (err == 0) {
        strbuf_clear(&h->ticket);
        strbuf_add_slice(&h->ticket, ticket);
        h->expires = expires;
        pause_ms = (int64_t)((double)(expires - wall) * t->renew_after);
    }
    h->fetched_ms = now_ms;
    h->due_ms = now_ms + (pause_ms > RETRY_MS_MIN ? pause_ms : RETRY_MS_MIN);
    mutex_unlock(&t->lock);
    arena_fini(&arena);
    return err ? err_set(msg, err, "%s", why.text) : 0;
}
