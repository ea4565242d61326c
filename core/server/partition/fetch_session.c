// SPDX-License-Identifier: Apache-2.0
// The cache of fetch sessions.
#include "core/server/partition/fetch_session.h"

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/protocol/gen/errors.h"
#include "core/server/partition/partition.h"

#define TOPIC_IDS_FROM 13       // fetch version that asks by topic id
#define ITEM_OVERHEAD_BYTES 112 // its slot in the map, and the allocator's part

struct fetch_sessions {
    struct mutex lock;           // guards all that follows, and `in_use` and `closed` of the sessions
    int32_t slots;               // most sessions
    struct hmap by_id;           // id -> session
    _Atomic int64_t evictions;   // for lack of slots or memory
    struct budget_share *budget; // NULL: no limit
};

struct fetch_sessions *fetch_sessions_create(int32_t slots)
{
    struct fetch_sessions *c = mem_zalloc(sizeof *c);
    mutex_init(&c->lock);
    c->slots = slots;
    hmap_init(&c->by_id, HMAP_U64);
    return c;
}

void fetch_sessions_set_budget(struct fetch_sessions *c, struct budget_share *share)
{
    c->budget = share;
}

void fetch_item_bind(struct fetch_item *item, struct partition *p)
{
    if (item->partition == p) {
        return;
    }
    if (item->partition != NULL) {
        partition_watch_remove(item->partition, &item->watch);
        partition_unref(item->partition);
    }
    item->partition = p != NULL ? partition_ref(p) : NULL;
}

static int64_t item_bytes(const struct fetch_item *item)
{
    return (int64_t)(sizeof *item + item->key_len) + ITEM_OVERHEAD_BYTES;
}

static void free_item(struct fetch_session *s, struct fetch_item *item)
{
    if (item != NULL) {
        s->bytes -= item_bytes(item);
        fetch_item_bind(item, NULL);
        list_remove(&item->link);
        mem_free(item);
    }
}

// Takes partition locks, so the cache's must not be held. NULL allowed.
static void free_session(struct fetch_session *s)
{
    if (s == NULL) {
        return;
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->by_key, &at)) != NULL;) {
        free_item(s, slot->value);
    }
    watch_set_fini(&s->watches);
    hmap_fini(&s->by_key);
    mem_free(s);
}

void fetch_sessions_destroy(struct fetch_sessions *c)
{
    if (c == NULL) {
        return;
    }
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(&c->by_id, &at)) != NULL) {
        free_session(slot->value);
    }
    hmap_fini(&c->by_id);
    mutex_fini(&c->lock);
    mem_free(c);
}

int32_t fetch_sessions_count(struct fetch_sessions *c)
{
    mutex_lock(&c->lock);
    int32_t n = (int32_t)hmap_count(&c->by_id);
    mutex_unlock(&c->lock);
    return n;
}

int64_t fetch_sessions_evictions(const struct fetch_sessions *c)
{
    return c->evictions;
}

int32_t fetch_sessions_busy(struct fetch_sessions *c)
{
    int32_t n = 0;
    size_t at = 0;
    const struct hmap_slot *slot;
    mutex_lock(&c->lock);
    while ((slot = hmap_next(&c->by_id, &at)) != NULL)
        n += ((const struct fetch_session *)slot->value)->in_use;
    mutex_unlock(&c->lock);
    return n;
}

int64_t fetch_sessions_partitions(struct fetch_sessions *c)
{
    int64_t n = 0;
    size_t at = 0;
    const struct hmap_slot *slot;
    mutex_lock(&c->lock);
    while ((slot = hmap_next(&c->by_id, &at)) != NULL)
        n += (int64_t)((const struct fetch_session *)slot->value)->size;
    mutex_unlock(&c->lock);
    return n;
}

// ---- contents -------------------------------------------------------------------------------------------

static size_t make_key(uint8_t *key, bool by_id, const struct uuid *id, struct slice topic,
                       partition_id index)
{
    size_t n = by_id ? sizeof id->b : topic.len;
    if (n > 0) {
        memcpy(key, by_id ? id->b : topic.data, n);
    }
    bytes_store_be32(key + n, (uint32_t)index);
    return n + 4;
}

#define KEY_BYTES_MAX (INT16_MAX + 4) // the longest topic name that a request can carry, and the index

static void make_pending(struct fetch_session *s, struct fetch_item *item)
{
    if (!list_is_linked(&item->link)) {
        list_add_tail(&s->pending, &item->link);
    }
}

void fetch_session_set_reader(struct fetch_session *s, broker_id replica, broker_epoch epoch, bool committed)
{
    if (s->replica == replica && s->replica_epoch == epoch && s->committed == committed) {
        return;
    }
    s->replica = replica;
    s->replica_epoch = epoch;
    s->committed = committed;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->by_key, &at)) != NULL;) {
        make_pending(s, slot->value);
    }
}

static void put_item(struct fetch_session *s, const struct kp_fetch_request_fetch_topic *t,
                     const struct kp_fetch_request_fetch_partition *p)
{
    uint8_t key[512];
    size_t key_len = (s->by_id ? sizeof t->topic_id.b : t->topic.len) + 4;
    struct fetch_item *item = NULL;
    if (key_len <= sizeof key) {
        (void)make_key(key, s->by_id, &t->topic_id, t->topic, p->partition);
        item = hmap_get(&s->by_key, slice_of(key, key_len));
    }
    if (item == NULL) {
        MUST(key_len <= KEY_BYTES_MAX * 2);
        item = mem_zalloc(sizeof *item + key_len);
        item->key_len = make_key(item->key, s->by_id, &t->topic_id, t->topic, p->partition);
        item->topic_id = s->by_id ? t->topic_id : UUID_ZERO;
        item->topic = s->by_id ? SLICE_NULL : slice_of(item->key, t->topic.len);
        item->index = p->partition;
        item->sent_high_watermark = item->sent_log_start = -1;
        item->slot = -1;
        item->watch.set = &s->watches;
        s->bytes += item_bytes(item);
        free_item(s, hmap_put(&s->by_key, slice_of(item->key, key_len), item));
    } else if (item->current_epoch != p->current_leader_epoch) {
        item->sent_high_watermark = item->sent_log_start = -1; // it may have dropped the last response
    }
    make_pending(s, item);
    item->known_high_watermark = p->high_watermark;
    item->offset = p->fetch_offset;
    item->max_bytes = p->partition_max_bytes;
    item->current_epoch = p->current_leader_epoch;
    item->last_epoch = p->last_fetched_epoch;
    item->log_start = p->log_start_offset;
}

static void forget(struct fetch_session *s, const struct kp_fetch_request_forgotten_topic *t)
{
    uint8_t key[512];
    for (int32_t i = 0; i < t->partitions_count; i++) {
        if ((s->by_id ? sizeof t->topic_id.b : t->topic.len) + 4 > sizeof key) {
            continue;
        }
        size_t n = make_key(key, s->by_id, &t->topic_id, t->topic, t->partitions[i]);
        free_item(s, hmap_remove(&s->by_key, slice_of(key, n)));
    }
}

static void update(struct fetch_session *s, const struct kp_fetch_request *in)
{
    for (int32_t i = 0; i < in->topics_count; i++) {
        for (int32_t k = 0; k < in->topics[i].partitions_count; k++) {
            put_item(s, &in->topics[i], &in->topics[i].partitions[k]);
        }
    }
    for (int32_t i = 0; i < in->forgotten_topics_data_count; i++) {
        forget(s, &in->forgotten_topics_data[i]);
    }
}

// ---- slots ----------------------------------------------------------------------------------------------

// Returns the session if the caller has to free it.
static struct fetch_session *evict(struct fetch_sessions *c, struct fetch_session *s)
{
    (void)hmap_remove_u64(&c->by_id, (uint64_t)(uint32_t)s->id);
    s->closed = true;
    if (s->in_use) {
        return NULL;
    }
    budget_add(c->budget, -s->charged);
    return s;
}

static bool is_idle(const struct fetch_session *s, mono_us now)
{
    return !s->in_use && now >= s->last_used + FETCH_SESSION_IDLE_US;
}

// Takes the session with the most memory out of the cache, among those that give way to `s`. With `s` NULL,
// only idle ones do. The caller frees it.
static struct fetch_session *take_largest(struct fetch_sessions *c, const struct fetch_session *s,
                                          mono_us now)
{
    struct fetch_session *largest = NULL;
    size_t at = 0;
    mutex_lock(&c->lock);
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->by_id, &at)) != NULL;) {
        struct fetch_session *o = slot->value;
        bool yields = s != NULL && !o->in_use &&
                      (o->privileged == s->privileged ? o->charged > s->bytes : s->privileged);
        if ((yields || is_idle(o, now)) && (largest == NULL || o->charged > largest->charged)) {
            largest = o;
        }
    }
    largest = largest != NULL ? evict(c, largest) : NULL;
    mutex_unlock(&c->lock);
    return largest;
}

void fetch_sessions_drop_idle(struct fetch_sessions *c, mono_us now)
{
    for (struct fetch_session *s; (s = take_largest(c, NULL, now)) != NULL;) {
        free_session(s);
    }
}

// Brings the charge of a session in use up to date. False: there is no room for what it has grown by.
static bool charge(struct fetch_sessions *c, struct fetch_session *s, mono_us now)
{
    int64_t growth = s->bytes - s->charged;
    while (growth > 0 && !budget_has_room(c->budget, growth)) {
        struct fetch_session *victim = take_largest(c, s, now);
        if (victim == NULL && s->privileged && budget_has_room(c->budget, growth - c->budget->limit / 2)) {
            break;
        }
        budget_count_refusal(c->budget);
        if (victim == NULL) {
            return false;
        }
        c->evictions++;
        free_session(victim);
    }
    budget_add(c->budget, growth);
    s->charged = s->bytes;
    return true;
}

static bool ranks_below(const struct fetch_session *a, const struct fetch_session *b)
{
    if (a->privileged != b->privileged) {
        return !a->privileged;
    }
    return a->size < b->size;
}

// The session that gives way to `s`; NULL if none ranks below it.
static struct fetch_session *find_victim(struct fetch_sessions *c, const struct fetch_session *s, mono_us now)
{
    struct fetch_session *idle = NULL;
    struct fetch_session *least = NULL;
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(&c->by_id, &at)) != NULL) {
        struct fetch_session *o = slot->value;
        if (is_idle(o, now) && (idle == NULL || o->last_used < idle->last_used)) {
            idle = o;
        }
        if (least == NULL || ranks_below(o, least)) {
            least = o;
        }
    }
    return idle != NULL ? idle : least != NULL && ranks_below(least, s) ? least : NULL;
}

static bool is_full(const struct fetch_sessions *c)
{
    return (int32_t)hmap_count(&c->by_id) >= c->slots;
}

static void take_slot(struct fetch_sessions *c, struct fetch_session *s, mono_us now, uint64_t random)
{
    s->size = hmap_count(&s->by_key);
    mutex_lock(&c->lock);
    struct fetch_session *victim = is_full(c) ? find_victim(c, s, now) : NULL;
    c->evictions += victim != NULL;
    struct fetch_session *unused = victim != NULL ? evict(c, victim) : NULL;
    if (!is_full(c)) {
        int32_t id = (int32_t)(random & INT32_MAX);
        while (id == 0 || hmap_get_u64(&c->by_id, (uint64_t)(uint32_t)id) != NULL) {
            id = id == INT32_MAX ? 1 : id + 1;
        }
        s->id = id;
        s->epoch = FETCH_SESSION_FIRST_EPOCH + 1;
        s->closed = false;
        (void)hmap_put_u64(&c->by_id, (uint64_t)(uint32_t)id, s);
    }
    mutex_unlock(&c->lock);
    free_session(unused);
}

void fetch_session_close(struct fetch_sessions *c, int32_t id)
{
    mutex_lock(&c->lock);
    struct fetch_session *s = hmap_get_u64(&c->by_id, (uint64_t)(uint32_t)id);
    struct fetch_session *unused = s != NULL ? evict(c, s) : NULL;
    mutex_unlock(&c->lock);
    free_session(unused);
}

static int16_t resume(struct fetch_sessions *c, const struct kp_fetch_request *in, bool by_id, mono_us now,
                      struct fetch_session **out)
{
    int16_t error = KE_NONE;
    mutex_lock(&c->lock);
    struct fetch_session *s = hmap_get_u64(&c->by_id, (uint64_t)(uint32_t)in->session_id);
    if (s == NULL) {
        error = KE_FETCH_SESSION_ID_NOT_FOUND;
    } else if (s->in_use || s->epoch != in->session_epoch) {
        error = KE_INVALID_FETCH_SESSION_EPOCH;
    } else if (s->by_id != by_id) {
        error = KE_FETCH_SESSION_TOPIC_ID_ERROR;
    } else {
        s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
        s->in_use = true;
    }
    mutex_unlock(&c->lock);
    *out = NULL;
    if (error != KE_NONE) {
        return error;
    }
    update(s, in);
    if (!charge(c, s, now)) { // the client starts over with a full fetch
        fetch_session_close(c, s->id);
        fetch_session_end(c, s, now);
        return KE_FETCH_SESSION_ID_NOT_FOUND;
    }
    *out = s;
    return KE_NONE;
}

int16_t fetch_session_begin(struct fetch_sessions *c, const struct kp_fetch_request *in, int16_t version,
                            bool privileged, mono_us now, uint64_t random, struct fetch_session **out,
                            bool *incremental)
{
    bool by_id = version >= TOPIC_IDS_FROM;
    *incremental =
        in->session_epoch != FETCH_SESSION_FINAL_EPOCH && in->session_epoch != FETCH_SESSION_FIRST_EPOCH;
    if (*incremental) {
        return resume(c, in, by_id, now, out);
    }
    if (in->session_id != 0) {
        fetch_session_close(c, in->session_id);
    }
    struct fetch_session *s = mem_alloc(sizeof *s);
    *s = (struct fetch_session){.by_id = by_id,
                                .privileged = privileged,
                                .in_use = true,
                                .closed = true,
                                .replica = -1,
                                .replica_epoch = -1};
    hmap_init_for_peers(&s->by_key, HMAP_SLICE);
    list_init(&s->pending);
    watch_set_init(&s->watches);
    update(s, in);
    if (in->session_epoch == FETCH_SESSION_FIRST_EPOCH && charge(c, s, now)) {
        take_slot(c, s, now, random);
    }
    *out = s;
    return KE_NONE;
}

void fetch_session_end(struct fetch_sessions *c, struct fetch_session *s, mono_us now)
{
    mutex_lock(&c->lock);
    s->in_use = false;
    s->size = hmap_count(&s->by_key);
    s->last_used = now;
    bool drop = s->closed;
    mutex_unlock(&c->lock);
    if (drop) {
        budget_add(c->budget, -s->charged);
        free_session(s);
    }
}
