// SPDX-License-Identifier: Apache-2.0
// The table of share sessions, their epochs and their items.
//
// Whoever leaves a session closed and not busy posts its disposal to the loop of its connection.
#include "core/server/share/share_session.h"

#include "core/base/hash.h"
#include "core/base/mem.h"

#define ITEM_KEY_BYTES (sizeof(struct uuid) + sizeof(partition_id))
#define ITEM_BYTES ((int64_t)(sizeof(struct session_item) + 2 * sizeof(struct hmap_slot)))

_Static_assert(offsetof(struct session_item_key, index) == sizeof(struct uuid),
               "the key has no padding inside");

static void charge(struct share_session *s, int64_t bytes)
{
    s->charged += bytes;
    budget_add(s->leader->budget, bytes);
}

// ---- giving way

static void close_locked(struct share_session *s, bool releases);

struct holding {
    uint64_t user;
    int64_t amount;                      // bytes or sessions
    int64_t largest;                     // bytes of its largest session
    struct share_session_stripe *stripe; // of that session
};

static void add_holdings(struct hmap *holdings, struct share_session_stripe *stripe, bool by_count)
{
    size_t at = 0;
    mutex_lock(&stripe->lock);
    for (const struct hmap_slot *slot; (slot = hmap_next(&stripe->sessions, &at));) {
        const struct share_session *s = slot->value;
        struct holding *h = hmap_get_u64(holdings, s->user);
        int64_t bytes = s->charged;
        if (!h) {
            h = mem_zalloc(sizeof *h);
            h->user = s->user;
            (void)hmap_put_u64(holdings, s->user, h);
        }
        h->amount += by_count ? 1 : bytes;
        if (bytes > h->largest)
            *h = (struct holding){h->user, h->amount, bytes, stripe};
    }
    mutex_unlock(&stripe->lock);
}

// Closes the largest session of the user who holds the most, if that is more than `user` would hold with
// `wanted` more bytes, or with one more session if `wanted` is 0. Returns the bytes that this frees soon, or
// 0.
static int64_t evict(struct share_leader *leader, uint64_t user, int64_t wanted)
{
    struct hmap holdings;
    struct holding most = {0};
    int64_t own = wanted ? wanted : 1;
    size_t at = 0;
    hmap_init(&holdings, HMAP_U64);
    for (unsigned i = 0; i < SHARE_SESSION_STRIPES; i++)
        add_holdings(&holdings, &leader->stripes[i], wanted == 0);
    for (const struct hmap_slot *slot; (slot = hmap_next(&holdings, &at));) {
        struct holding *h = slot->value;
        if (h->user == user)
            own += h->amount;
        else if (h->amount > most.amount)
            most = *h;
        mem_free(h);
    }
    hmap_fini(&holdings);
    if (most.amount <= own)
        return 0;
    struct share_session *victim = NULL;
    at = 0;
    mutex_lock(&most.stripe->lock);
    for (const struct hmap_slot *slot; (slot = hmap_next(&most.stripe->sessions, &at));) {
        struct share_session *s = slot->value;
        if (s->user == most.user && (!victim || s->charged > victim->charged))
            victim = s;
    }
    int64_t freed = victim ? victim->charged : 0;
    if (victim)
        close_locked(victim, true);
    mutex_unlock(&most.stripe->lock);
    return freed;
}

// A closed session is freed later, on its own loop, and `*credit` stands for that memory meanwhile.
static bool make_room(struct share_leader *leader, uint64_t user, int64_t bytes, int64_t *credit)
{
    while (!budget_has_room(leader->budget, bytes - *credit)) {
        int64_t freed = evict(leader, user, bytes);
        if (freed == 0) {
            budget_refuse_client(leader->budget);
            return false;
        }
        *credit += freed;
    }
    return true;
}

// ---- items

struct session_item *share_session_find(const struct share_session *s, struct uuid topic_id,
                                        partition_id index)
{
    struct session_item_key key = {topic_id, index};
    return hmap_get(&s->by_key, slice_of(&key, ITEM_KEY_BYTES));
}

// An item also pays for a share partition, because it will load one unless another member has.
static int64_t item_bytes(const struct share_session *s)
{
    return ITEM_BYTES + (int64_t)share_partition_bytes(s->group);
}

struct session_item *share_session_add(struct share_session *s, struct uuid topic_id, partition_id index)
{
    struct session_item *item = share_session_find(s, topic_id, index);
    if (item)
        return item;
    if (!make_room(s->leader, s->user, item_bytes(s), &s->credit))
        return NULL;
    charge(s, item_bytes(s));
    item = mem_zalloc(sizeof *item);
    item->key = (struct session_item_key){topic_id, index};
    item->unannounced = true;
    list_add_tail(&s->items, &item->link);
    (void)hmap_put(&s->by_key, slice_of(&item->key, ITEM_KEY_BYTES), item);
    return item;
}

void share_session_remove(struct share_session *s, struct session_item *item)
{
    share_partition_detach(&item->waiter);
    (void)hmap_remove(&s->by_key, slice_of(&item->key, ITEM_KEY_BYTES));
    list_remove(&item->link);
    mem_free(item);
    charge(s, -item_bytes(s));
}

// ---- the end of a session

static struct slice key_of(const struct share_session *s)
{
    return slice_of(s->key, 1 + s->member.len + s->group.len);
}

static bool has_successor(const struct share_session *s)
{
    mutex_lock(&s->stripe->lock);
    bool has = hmap_get(&s->stripe->sessions, key_of(s)) != NULL;
    mutex_unlock(&s->stripe->lock);
    return has;
}

// A session that loses its connection during a request is disposed of when that request ends. The member may
// hold records of a new session by then, which others must not get. So only its last session releases.
static void dispose(struct node_task *t)
{
    struct share_session *s = LIST_ENTRY(t, struct share_session, disposal);
    bool releases = s->releases && !has_successor(s);
    if (s->watch.conn)
        request_watch_drop(&s->watch);
    for (struct list_node *n; (n = list_pop(&s->items));) {
        struct session_item *item = LIST_ENTRY(n, struct session_item, link);
        if (releases && item->waiter.partition)
            share_partition_abandon(&item->waiter, s->holder, NULL);
        share_session_remove(s, item);
    }
    hmap_fini(&s->by_key);
    charge(s, -s->charged);
    mem_free(s);
}

static void close_locked(struct share_session *s, bool releases)
{
    MUST_HOLD(&s->stripe->lock);
    if (s->closed)
        return;
    (void)hmap_remove(&s->stripe->sessions, key_of(s));
    atomic_fetch_sub(&s->leader->sessions_count, 1);
    atomic_store(&s->closed, true);
    s->releases = releases;
    if (!s->busy)
        node_loop_post(s->home, &s->disposal);
}

void share_session_close(struct share_session *s)
{
    mutex_lock(&s->stripe->lock);
    close_locked(s, true);
    mutex_unlock(&s->stripe->lock);
}

static void connection_gone(struct request_watch *w)
{
    share_session_close(LIST_ENTRY(w, struct share_session, watch));
}

void share_session_end(struct share_session *s)
{
    struct share_session_stripe *stripe = s->stripe;
    mutex_lock(&stripe->lock);
    s->busy = false;
    s->credit = 0;
    if (s->closed)
        node_loop_post(s->home, &s->disposal);
    mutex_unlock(&stripe->lock);
}

// ---- the beginning of a request

static uint64_t user_of(const struct request *rq)
{
    return hash_bytes_seeded(rq->ctx->principal_name.data, rq->ctx->principal_name.len, 0);
}

static struct share_session *create(struct request *rq, struct slice key, struct share_session_stripe *stripe)
{
    struct share_session *s = mem_zalloc(sizeof *s + key.len);
    memcpy(s->key, key.data, key.len);
    s->leader = request_broker(rq)->share_leader;
    s->member = slice_of(s->key + 1, s->key[0]);
    s->group = slice_of(s->key + 1 + s->member.len, key.len - 1 - s->member.len);
    s->holder = hash_bytes_seeded(s->member.data, s->member.len, 0);
    s->user = user_of(rq);
    list_init(&s->items);
    hmap_init_for_peers(&s->by_key, HMAP_SLICE);
    s->stripe = stripe;
    s->home = rq->loop->loop;
    s->watch.gone = connection_gone;
    s->disposal.run = dispose;
    request_watch_conn(rq, &s->watch);
    charge(s, (int64_t)(sizeof *s + key.len));
    (void)hmap_put(&stripe->sessions, key_of(s), s);
    return s;
}

static bool take_slot(struct request *rq)
{
    struct share_leader *leader = request_broker(rq)->share_leader;
    if (atomic_fetch_add(&leader->sessions_count, 1) <
        share_leader_loop(rq->loop->data)->settings.sessions_max)
        return true;
    atomic_fetch_sub(&leader->sessions_count, 1);
    return false;
}

static int16_t begin_locked(struct request *rq, struct slice key, struct share_session_stripe *stripe,
                            int32_t epoch, struct share_session **out)
{
    MUST_HOLD(&stripe->lock);
    struct share_session *s = hmap_get(&stripe->sessions, key);
    if (epoch == SHARE_EPOCH_OPEN) {
        if (s)
            close_locked(s, false);
        if (!take_slot(rq))
            return KE_SHARE_SESSION_LIMIT_REACHED;
        s = create(rq, key, stripe);
    }
    if (!s)
        return KE_SHARE_SESSION_NOT_FOUND;
    if (epoch != SHARE_EPOCH_CLOSE && epoch != s->epoch)
        return KE_INVALID_SHARE_SESSION_EPOCH;
    if (s->busy)
        return SHARE_SESSION_BUSY;
    s->busy = true;
    s->epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    if (epoch == SHARE_EPOCH_CLOSE)
        close_locked(s, false);
    *out = s;
    return KE_NONE;
}

int16_t share_session_begin(struct request *rq, struct slice group, struct slice member, int32_t epoch,
                            struct share_session **out)
{
    uint8_t short_key[256];
    size_t len = 1 + member.len + group.len;
    uint8_t *key = len <= sizeof short_key ? short_key : mem_alloc(len);
    key[0] = (uint8_t)member.len;
    memcpy(key + 1, member.data, member.len);
    memcpy(key + 1 + member.len, group.data, group.len);
    struct share_leader *leader = request_broker(rq)->share_leader;
    struct share_session_stripe *stripe =
        &leader->stripes[hash_bytes_seeded(key, len, 0) % SHARE_SESSION_STRIPES];
    int16_t error = KE_SHARE_SESSION_LIMIT_REACHED;
    int64_t credit = 0;
    bool go_on =
        epoch != SHARE_EPOCH_OPEN || make_room(leader, user_of(rq), (int64_t)(sizeof **out + len), &credit);
    while (go_on) {
        mutex_lock(&stripe->lock);
        error = begin_locked(rq, slice_of(key, len), stripe, epoch, out);
        mutex_unlock(&stripe->lock);
        go_on = error == KE_SHARE_SESSION_LIMIT_REACHED && evict(leader, user_of(rq), 0) > 0;
    }
    if (error == KE_NONE)
        (*out)->credit = credit;
    if (key != short_key)
        mem_free(key);
    return error;
}
