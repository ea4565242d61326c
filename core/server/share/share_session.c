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
    if (!budget_has_room(s->leader->budget, item_bytes(s))) {
        budget_count_refusal(s->leader->budget);
        return NULL;
    }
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
    share_partition_detach(&item->seat);
    (void)hmap_remove(&s->by_key, slice_of(&item->key, ITEM_KEY_BYTES));
    list_remove(&item->link);
    mem_free(item);
    charge(s, -item_bytes(s));
}

// ---- the end of a session

static void dispose(struct node_task *t)
{
    struct share_session *s = LIST_ENTRY(t, struct share_session, disposal);
    if (s->watch.conn)
        request_watch_drop(&s->watch);
    for (struct list_node *n; (n = list_pop(&s->items));) {
        struct session_item *item = LIST_ENTRY(n, struct session_item, link);
        if (s->releases && item->seat.partition)
            share_partition_abandon(&item->seat, s->holder, NULL);
        share_session_remove(s, item);
    }
    hmap_fini(&s->by_key);
    charge(s, -s->charged);
    mem_free(s);
}

static struct slice key_of(const struct share_session *s)
{
    return slice_of(s->key, 1 + s->member.len + s->group.len);
}

static void close_locked(struct share_session *s, bool releases)
{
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
    if (s->closed)
        node_loop_post(s->home, &s->disposal);
    mutex_unlock(&stripe->lock);
}

// ---- the beginning of a request

static struct share_session *create(struct request *rq, struct slice key, struct share_session_stripe *stripe)
{
    struct share_session *s = mem_zalloc(sizeof *s + key.len);
    memcpy(s->key, key.data, key.len);
    s->leader = request_broker(rq)->share_leader;
    s->member = slice_of(s->key + 1, s->key[0]);
    s->group = slice_of(s->key + 1 + s->member.len, key.len - 1 - s->member.len);
    s->holder = hash_bytes_seeded(s->member.data, s->member.len, 0);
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

static bool take_slot(struct request *rq, size_t key_bytes)
{
    struct share_leader *leader = request_broker(rq)->share_leader;
    if (!budget_has_room(leader->budget, (int64_t)(sizeof(struct share_session) + key_bytes))) {
        budget_count_refusal(leader->budget);
        return false;
    }
    if (atomic_fetch_add(&leader->sessions_count, 1) <
        share_leader_loop(rq->loop->data)->settings.sessions_max)
        return true;
    atomic_fetch_sub(&leader->sessions_count, 1);
    return false;
}

static int16_t begin_locked(struct request *rq, struct slice key, struct share_session_stripe *stripe,
                            int32_t epoch, struct share_session **out)
{
    struct share_session *s = hmap_get(&stripe->sessions, key);
    if (epoch == SHARE_EPOCH_OPEN) {
        if (s)
            close_locked(s, false);
        if (!take_slot(rq, key.len))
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
    struct share_session_stripe *stripe =
        &request_broker(rq)->share_leader->stripes[hash_bytes_seeded(key, len, 0) % SHARE_SESSION_STRIPES];
    mutex_lock(&stripe->lock);
    int16_t error = begin_locked(rq, slice_of(key, len), stripe, epoch, out);
    mutex_unlock(&stripe->lock);
    if (key != short_key)
        mem_free(key);
    return error;
}
