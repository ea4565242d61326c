// SPDX-License-Identifier: Apache-2.0
// Runs each getaddrinfo call on a short-lived thread.
//
// The call cannot be canceled and takes tens of seconds when no name server answers, so a shutdown detaches
// the thread instead of joining it. Whichever of thread and loop sets `settled` second frees the lookup.
#include "net/resolver.h"

#include <netdb.h>
#include <string.h>

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "net/known_names.h"
#include "net/world.h"

struct lookup {
    struct list_node link;  // in loop.lookups until the thread is joined or detached
    struct node_loop *loop; // receives the result
    struct node_task task;  // carries it there
    pthread_t thread;       // calls getaddrinfo
    atomic_bool settled;    // the thread has finished, or the loop has abandoned it
    bool joined;            // by resolver_abandon
    struct addresses found; // the result
    char host[];            // the name
};

bool address_equal(const union address *a, const union address *b)
{
    return memcmp((const uint8_t *)a, (const uint8_t *)b, sizeof *a) == 0;
}

void address_set_port(union address *a, uint16_t port)
{
    if (a->any.sa_family == AF_INET6)
        a->six.sin6_port = htons(port);
    else
        a->four.sin_port = htons(port);
}

bool resolve(const char *host, bool numeric_only, struct addresses *out)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = numeric_only ? AI_NUMERICHOST : 0},
                    *list;
    *out = (struct addresses){.error = getaddrinfo(host, NULL, &hints, &list)};
    if (out->error)
        return false;
    for (const struct addrinfo *ai = list; ai && out->count < NET_ADDRESSES_MAX; ai = ai->ai_next) {
        union address a = {0};
        bool seen = false;
        memcpy(&a, ai->ai_addr, ai->ai_addrlen < sizeof a ? ai->ai_addrlen : sizeof a);
        for (unsigned i = 0; i < out->count; i++)
            seen |= address_equal(&a, &out->items[i]);
        if (!seen)
            out->items[out->count++] = a;
    }
    freeaddrinfo(list);
    return true;
}

void resolver_warn(struct node *n, const char *host, const char *reason)
{
    uint64_t hash = hash_bytes(host, strlen(host));
    mono_us now = node_clock(n), grace_end = n->created + NET_NAME_GRACE_US;
    bool early = now < grace_end; // containers that start together get their names one after the other
    struct warned_name *slot = NULL;
    bool recent = false;
    pthread_mutex_lock(&n->mutex);
    for (struct warned_name *w = n->warned; w < n->warned + NET_WARNED_NAMES; w++) {
        if (w->quiet_until <= now)
            slot = w;
        else
            recent |= w->hash == hash;
    }
    if (slot && !recent)
        *slot = (struct warned_name){hash, early ? grace_end : now + NET_NAME_WARN_US};
    pthread_mutex_unlock(&n->mutex);
    if (slot && !recent)
        log_write(n->opts.log, early ? LOG_LEVEL_INFO : LOG_LEVEL_WARN, "net",
                  "cannot resolve a host name, still trying", "host=%s reason=\"%s\"", host, reason);
}

static void deliver(struct node_task *t)
{
    struct lookup *k = LIST_ENTRY(t, struct lookup, task);
    if (!k->joined) {
        pthread_join(k->thread, NULL);
        list_remove(&k->link);
        if (k->found.error)
            resolver_warn(k->loop->node, k->host, gai_strerror(k->found.error));
        known_names_answer(k->loop->node, k->host, &k->found);
        dial_resolved(k->loop, k->host, &k->found);
    }
    mem_free(k);
}

static void *lookup_main(void *arg)
{
    struct lookup *k = arg;
    (void)pthread_setname_np(pthread_self(), "resolver");
    (void)resolve(k->host, false, &k->found);
    if (atomic_exchange(&k->settled, true))
        mem_free(k);
    else
        node_loop_post(k->loop, &k->task);
    return NULL;
}

void resolver_start(struct node_loop *l, const char *host, unsigned per_name)
{
    unsigned all = 0, same = 0;
    LIST_FOR_EACH(it, &l->lookups)
    {
        all++;
        same += strcmp(LIST_ENTRY(it, struct lookup, link)->host, host) == 0;
    }
    if (same >= per_name || all >= NET_LOOKUPS_MAX)
        return;
    size_t size = strlen(host) + 1;
    struct lookup *k = mem_zalloc(sizeof *k + size);
    memcpy(k->host, host, size);
    k->loop = l;
    k->task.run = deliver;
    int err = pthread_create(&k->thread, NULL, lookup_main, k);
    if (err) { // the dial times out and is repeated
        resolver_warn(l->node, host, strerror(err));
        mem_free(k);
        return;
    }
    list_add_tail(&l->lookups, &k->link);
    (void)known_names_ask(l->node, host);
}

void net_keep_name(struct node_loop *l, const char *host)
{
    if (!*host || l->draining)
        return;
    struct addresses known;
    bool is_numeric = resolve(host, true, &known);
    if (is_numeric || known_names_get(l->node, host, &known))
        known_names_add_addresses(l->node, &known);
    if (!is_numeric && known_names_is_due(l->node, host))
        resolver_start(l, host, 1);
}

void resolver_abandon(struct node_loop *l)
{
    for (struct list_node *at; (at = list_pop(&l->lookups));) {
        struct lookup *k = LIST_ENTRY(at, struct lookup, link);
        pthread_t thread = k->thread;
        if (atomic_exchange(&k->settled, true)) {
            pthread_join(thread, NULL); // it only has its task left to post
            k->joined = true;
        } else {
            pthread_detach(thread);
        }
    }
}

bool net_lookup(const char *name, void (*found)(void *data, struct slice address), void *data)
{
    struct addresses all;
    if (!resolve(name, false, &all))
        return false;
    for (const union address *a = all.items; a < all.items + all.count; a++)
        found(data,
              a->any.sa_family == AF_INET ? slice_of(&a->four.sin_addr, 4) : slice_of(&a->six.sin6_addr, 16));
    return true;
}
