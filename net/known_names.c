// SPDX-License-Identifier: Apache-2.0
// A bounded map from host names to their last addresses, and a set of nodes' addresses, under the node's
// mutex.
#include "net/known_names.h"

#include <arpa/inet.h>

#include "core/base/mem.h"
#include "net/world.h"

struct known_name {
    struct addresses last; // none before the first success
    mono_us used;          // by any call
    mono_us asked;         // when the last lookup began
    mono_us unanswered;    // when the first one since the last success began; 0: none has
    char host[];
};

static void forget_least_used(struct node *n)
{
    struct known_name *oldest = NULL;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&n->names, &at)) != NULL;)
        if (!oldest || ((struct known_name *)slot->value)->used < oldest->used)
            oldest = slot->value;
    if (oldest)
        mem_free(hmap_remove(&n->names, slice_str(oldest->host)));
}

// Takes the mutex, which the caller releases.
static struct known_name *acquire(struct node *n, const char *host)
{
    pthread_mutex_lock(&n->mutex);
    struct known_name *name = hmap_get(&n->names, slice_str(host));
    if (!name) {
        if (hmap_count(&n->names) >= NET_NAMES_MAX)
            forget_least_used(n);
        size_t size = strlen(host) + 1;
        name = mem_zalloc(sizeof *name + size);
        memcpy(name->host, host, size);
        (void)hmap_put(&n->names, slice_str(name->host), name);
    }
    name->used = node_clock(n);
    return name;
}

mono_us known_names_ask(struct node *n, const char *host)
{
    struct known_name *name = acquire(n, host);
    name->asked = name->used;
    mono_us since = name->unanswered = name->unanswered ? name->unanswered : name->asked;
    pthread_mutex_unlock(&n->mutex);
    return since;
}

void known_names_answer(struct node *n, const char *host, const struct addresses *found)
{
    if (found->count == 0)
        return;
    struct known_name *name = acquire(n, host);
    name->last = *found;
    name->unanswered = 0;
    pthread_mutex_unlock(&n->mutex);
}

bool known_names_get(struct node *n, const char *host, struct addresses *out)
{
    *out = acquire(n, host)->last;
    pthread_mutex_unlock(&n->mutex);
    return out->count > 0;
}

bool known_names_is_due(struct node *n, const char *host)
{
    const struct known_name *name = acquire(n, host);
    uint64_t age_ms = (name->used - name->asked) / 1000;
    // A name that has never resolved is asked for less and less often.
    bool is_due =
        (name->last.count == 0 && name->used - name->asked >= (name->asked - name->unanswered) / 4) ||
        age_ms >= NET_NAME_FRESH_MS + 1000 * hmap_count(&n->names);
    pthread_mutex_unlock(&n->mutex);
    return is_due;
}

static void forget_all(struct hmap *map)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(map, &at)) != NULL;)
        mem_free(slot->value);
    hmap_clear(map);
}

void known_names_add_addresses(struct node *n, const struct addresses *of_node)
{
    pthread_mutex_lock(&n->mutex);
    if (hmap_count(&n->addresses) >= NET_NAMES_MAX)
        forget_all(&n->addresses);
    for (unsigned i = 0; i < of_node->count; i++) {
        const union address *a = &of_node->items[i];
        const void *bytes = a->any.sa_family == AF_INET ? (const void *)&a->four.sin_addr : &a->six.sin6_addr;
        char text[INET6_ADDRSTRLEN];
        if (!inet_ntop(a->any.sa_family, bytes, text, sizeof text) ||
            hmap_get(&n->addresses, slice_str(text)))
            continue;
        char *kept = mem_strdup(text);
        (void)hmap_put(&n->addresses, slice_str(kept), kept);
    }
    pthread_mutex_unlock(&n->mutex);
}

bool known_names_has_address(struct node *n, const char *address)
{
    pthread_mutex_lock(&n->mutex);
    bool has = hmap_get(&n->addresses, slice_str(address)) != NULL;
    pthread_mutex_unlock(&n->mutex);
    return has;
}

void known_names_free(struct node *n)
{
    forget_all(&n->addresses);
    forget_all(&n->names);
    hmap_fini(&n->addresses);
    hmap_fini(&n->names);
}
