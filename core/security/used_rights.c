// SPDX-License-Identifier: Apache-2.0
// A table of uses under a lock, behind a filter without one that stops the repetitions.
#include "core/security/used_rights.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/base/strbuf.h"

#define FILTER_SETS 16384
#define FILTER_WAYS 8        // of a set, which then fills a cache line
#define PERIOD_MASK 0xffffff // a mark is a hash with the number of its period in these bits
#define UNMARKED_MAX 65536 // uses that are written down in a period although the filter has no room for them
#define SHARES 256

// The start of a use's key. The principal's type and name, the host and the resource's name follow.
struct key_head {
    uint32_t type_len, name_len, host_len;
    uint8_t operation, alternative, resource, scope;
    uint32_t standing;
};

struct entry {
    struct list_node link; // in its share
    const char *api_name;
    mono_us time;
    struct slice client_ids[USED_RIGHTS_CLIENTS_MAX]; // owned; the least recent first
    uint8_t clients_count;
    bool more_clients;
    size_t key_len;
    uint8_t key[];
};

// A job may take a new transactional id or group every few seconds. If the oldest use always made room, such
// a job would soon push out the clients that come rarely. So uses are spread over shares by principal and
// type of resource, and room is made in the largest share.
struct share {
    struct list entries; // the least recent first
    size_t bytes;
};

struct used_rights {
    _Atomic uint64_t marks[FILTER_SETS][FILTER_WAYS]; // of what was written down lately
    _Atomic mono_us
        skips_until;   // before this time, a use that the filter has no room for is not written down
    struct mutex lock; // guards the rest, and writes to `marks`
    struct hmap by_key;
    struct share shares[SHARES];
    size_t bytes;
    mono_us since;
    bool overflowed;
    mono_us unmarked_until; // the end of the period in which ...
    uint32_t unmarked;      // ... the filter had no room for so many uses
};

struct used_rights *used_rights_create(mono_us now)
{
    struct used_rights *u = mem_zalloc(sizeof *u);
    mutex_init(&u->lock, LOCK_LEAF);
    hmap_init_for_peers(&u->by_key, HMAP_SLICE);
    for (int i = 0; i < SHARES; i++)
        list_init(&u->shares[i].entries);
    u->since = now;
    return u;
}

static void free_entry(struct entry *e)
{
    for (int i = 0; i < e->clients_count; i++)
        mem_free((void *)e->client_ids[i].data);
    mem_free(e);
}

void used_rights_free(struct used_rights *u)
{
    if (!u)
        return;
    for (int i = 0; i < SHARES; i++)
        for (struct list_node *n; (n = list_pop(&u->shares[i].entries));)
            free_entry(LIST_ENTRY(n, struct entry, link));
    hmap_fini(&u->by_key);
    mutex_fini(&u->lock);
    mem_free(u);
}

// ---- writing down

static size_t size_of(const struct entry *e)
{
    size_t bytes = sizeof *e + e->key_len + (2 * sizeof(struct hmap_slot));
    for (int i = 0; i < e->clients_count; i++)
        bytes += e->client_ids[i].len;
    return bytes;
}

static void add_client(struct entry *e, struct slice id)
{
    if (id.len == 0)
        return;
    int at = 0;
    while (at < e->clients_count && !slice_equal(e->client_ids[at], id))
        at++;
    struct slice kept =
        at < e->clients_count ? e->client_ids[at] : slice_of(mem_dup(id.data, id.len), id.len);
    if (at == USED_RIGHTS_CLIENTS_MAX) {
        at = 0;
        mem_free((void *)e->client_ids[0].data);
        e->more_clients = true;
    } else if (at == e->clients_count) {
        e->clients_count++;
    }
    for (; at + 1 < e->clients_count; at++)
        e->client_ids[at] = e->client_ids[at + 1];
    e->client_ids[at] = kept;
}

static mono_us end_of_period(mono_us time)
{
    return (time / USED_RIGHTS_PERIOD_US + 1) * USED_RIGHTS_PERIOD_US;
}

static void note_gap_locked(struct used_rights *u, mono_us until)
{
    MUST_HOLD(&u->lock);
    u->since = until > u->since ? until : u->since;
    u->overflowed = true;
}

static void make_room_locked(struct used_rights *u)
{
    MUST_HOLD(&u->lock);
    while (u->bytes > USED_RIGHTS_BYTES_MAX) {
        struct share *largest = u->shares;
        for (struct share *s = u->shares; s < u->shares + SHARES; s++)
            largest = s->bytes > largest->bytes ? s : largest;
        struct entry *e = LIST_ENTRY(list_pop(&largest->entries), struct entry, link);
        largest->bytes -= size_of(e);
        u->bytes -= size_of(e);
        note_gap_locked(u, end_of_period(e->time)); // the filter hides the use until then
        (void)hmap_remove(&u->by_key, slice_of(e->key, e->key_len));
        free_entry(e);
    }
}

static void write_down_locked(struct used_rights *u, struct share *share, struct slice key,
                              const struct request_context *ctx, mono_us now)
{
    MUST_HOLD(&u->lock);
    struct entry *e = hmap_get(&u->by_key, key);
    size_t before = e ? size_of(e) : 0;
    if (!e) {
        e = mem_zalloc(sizeof *e + key.len);
        e->api_name = ctx->api_name;
        e->key_len = key.len;
        (void)hmap_put(&u->by_key, slice_of(memcpy(e->key, key.data, key.len), key.len), e);
    }
    e->time = now > e->time ? now : e->time;
    add_client(e, ctx->client_id);
    list_remove(&e->link);
    list_add_tail(&share->entries, &e->link);
    share->bytes += size_of(e) - before;
    u->bytes += size_of(e) - before;
    make_room_locked(u);
}

// The place of a mark of another period; NULL if there is none.
static _Atomic uint64_t *find_room(_Atomic uint64_t *set, uint64_t mark)
{
    for (size_t i = 0; i < FILTER_WAYS; i++) {
        uint64_t old = atomic_load_explicit(&set[i], memory_order_relaxed);
        if (old == 0 || (old & PERIOD_MASK) != (mark & PERIOD_MASK))
            return &set[i];
    }
    return NULL;
}

// With more uses than the filter holds, every Produce and Fetch would queue for the one lock. So those
// without a mark are written down only so often, and the record then admits that it has a gap.
static void count_unmarked_locked(struct used_rights *u, mono_us now)
{
    MUST_HOLD(&u->lock);
    if (now >= u->unmarked_until) {
        u->unmarked_until = end_of_period(now);
        u->unmarked = 0;
    }
    if (++u->unmarked < UNMARKED_MAX)
        return;
    atomic_store_explicit(&u->skips_until, u->unmarked_until, memory_order_relaxed);
    note_gap_locked(u, u->unmarked_until);
}

static void add_key(struct strbuf *key, const struct request_context *ctx, const struct acl_need *need)
{
    const struct key_head head = {.type_len = (uint32_t)ctx->principal_type.len,
                                  .name_len = (uint32_t)ctx->principal_name.len,
                                  .host_len = (uint32_t)ctx->client_host.len,
                                  .operation = (uint8_t)need->operation,
                                  .alternative = (uint8_t)need->alternative,
                                  .resource = (uint8_t)need->resource,
                                  .scope = (uint8_t)need->scope,
                                  .standing = ctx->standing};
    strbuf_add(key, &head, sizeof head);
    strbuf_add_slice(key, ctx->principal_type);
    strbuf_add_slice(key, ctx->principal_name);
    strbuf_add_slice(key, ctx->client_host);
    strbuf_add_slice(key, need->name);
}

static uint64_t hash_more(uint64_t hash, struct slice text)
{
    return hash_bytes_seeded(text.data, text.len, hash);
}

void used_rights_note(struct used_rights *u, const struct request_context *ctx, const struct acl_need *need,
                      mono_us now)
{
    uint64_t holder = hash_more(hash_u64(need->resource), ctx->principal_name);
    uint64_t codes = need->operation | need->alternative << 8 | need->scope << 16 | ctx->standing << 24;
    uint64_t hash = hash_more(holder ^ hash_u64(codes), ctx->principal_type);
    hash = hash_more(hash_more(hash_more(hash, ctx->client_host), ctx->client_id), need->name);
    _Atomic uint64_t *set = u->marks[hash % FILTER_SETS];
    uint64_t mark = (hash & ~(uint64_t)PERIOD_MASK) | (now / USED_RIGHTS_PERIOD_US & PERIOD_MASK);
    for (int i = 0; i < FILTER_WAYS; i++)
        if (atomic_load_explicit(&set[i], memory_order_relaxed) == mark)
            return;
    if (now < atomic_load_explicit(&u->skips_until, memory_order_relaxed) && !find_room(set, mark))
        return;
    struct strbuf key = {0};
    add_key(&key, ctx, need);
    mutex_lock(&u->lock);
    write_down_locked(u, &u->shares[holder % SHARES], strbuf_slice(&key), ctx, now);
    _Atomic uint64_t *room = find_room(set, mark);
    if (room)
        atomic_store_explicit(room, mark, memory_order_relaxed);
    else
        count_unmarked_locked(u, now);
    mutex_unlock(&u->lock);
    strbuf_fini(&key);
}

// ---- reading

static struct slice take(struct slice *rest, size_t len)
{
    struct slice first = slice_of(rest->data, len);
    *rest = slice_of(rest->data + len, rest->len - len);
    return first;
}

static struct right_use use_of(const struct entry *e, struct arena *arena)
{
    struct key_head head;
    struct slice rest = arena_dup_slice(arena, slice_of(e->key, e->key_len));
    memcpy(&head, take(&rest, sizeof head).data, sizeof head);
    struct right_use use = {.standing = (enum node_standing)head.standing,
                            .need = {.operation = (enum acl_operation)head.operation,
                                     .alternative = (enum acl_operation)head.alternative,
                                     .resource = (enum acl_resource)head.resource,
                                     .scope = (enum need_scope)head.scope},
                            .api_name = e->api_name,
                            .time = e->time,
                            .clients_count = e->clients_count,
                            .more_clients = e->more_clients};
    use.principal_type = take(&rest, head.type_len);
    use.principal_name = take(&rest, head.name_len);
    use.host = take(&rest, head.host_len);
    use.need.name = rest;
    for (int i = 0; i < e->clients_count; i++)
        use.client_ids[i] = arena_dup_slice(arena, e->client_ids[i]);
    return use;
}

struct share_size {
    size_t bytes;
    int index;
};

static int by_size(const void *left, const void *right)
{
    const struct share_size *a = left, *b = right;
    return a->bytes != b->bytes ? (a->bytes > b->bytes) - (a->bytes < b->bytes) : a->index - b->index;
}

struct used_rights_copy used_rights_copy(struct used_rights *u, struct arena *arena)
{
    struct share_size order[SHARES];
    mutex_lock(&u->lock);
    struct used_rights_copy copy = {.since = u->since, .overflowed = u->overflowed};
    copy.uses = arena_alloc(arena, (hmap_count(&u->by_key) + 1) * sizeof *copy.uses);
    for (int i = 0; i < SHARES; i++)
        order[i] = (struct share_size){u->shares[i].bytes, i};
    qsort(order, SHARES, sizeof *order, by_size);
    for (int i = 0; i < SHARES; i++) {
        LIST_FOR_EACH(it, &u->shares[order[i].index].entries)
        {
            copy.uses[copy.count++] = use_of(LIST_ENTRY(it, struct entry, link), arena);
        }
    }
    mutex_unlock(&u->lock);
    return copy;
}
