// SPDX-License-Identifier: Apache-2.0
// The cache of fetch sessions.
#include "core/server/broker/fetch_session.h"

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/base/thread_slot.h"
#include "core/protocol/gen/errors.h"
#include "core/server/partition/partition.h"

#define TOPIC_IDS_FROM 13       // fetch version that asks by topic id
#define ITEM_OVERHEAD_BYTES 112 // its slot in the map, and the allocator's part
#define REFUSAL_US 1000000      // for which a full cache refuses sessions of no higher rank without a search

// The sessions whose ids have the same remainder.
struct session_shard {
    _Alignas(CACHE_LINE_BYTES) struct mutex lock; // guards the map, and its sessions' `epoch`, `in_use`,
                                                  // `closed`, `size` and `last_used`
    struct hmap by_id;                            // id -> session; changed under the cache's lock too
};

struct fetch_sessions {
    struct mutex lock;             // held to add, remove or search sessions; before a shard's
    int32_t slots;                 // most sessions
    int32_t count;                 // in the shards; under `lock`
    _Atomic mono_us refuses_until; // before this, no session of `refused_rank` or less gets a slot
    _Atomic uint64_t refused_rank; // the lowest rank in the full cache
    _Atomic int64_t evictions;     // for lack of slots or memory
    struct budget_share *budget;   // NULL: no limit
    struct session_shard shards[THREAD_SLOTS];
};

// What a search knows of a session; these fields change while no search holds its shard.
struct candidate {
    struct fetch_session *session; // NULL none
    bool in_use;                   // then `charged` is 0
    mono_us last_used;
    size_t size;
    int64_t charged;
};

struct search {
    unsigned shard; // position
    size_t at;      // in that shard's map
};

static struct session_shard *shard_of(struct fetch_sessions *c, int32_t id)
{
    return &c->shards[(uint32_t)id % THREAD_SLOTS];
}

// With the cache's lock or the shard's.
static struct fetch_session *lookup(struct fetch_sessions *c, int32_t id)
{
    return hmap_get_u64(&shard_of(c, id)->by_id, (uint64_t)(uint32_t)id);
}

// With the cache's lock. False: there is no further session.
static bool search_next(struct fetch_sessions *c, struct search *at, struct candidate *out)
{
    for (; at->shard < THREAD_SLOTS; at->shard++, at->at = 0) {
        struct session_shard *shard = &c->shards[at->shard];
        const struct hmap_slot *slot = hmap_next(&shard->by_id, &at->at);
        if (slot != NULL) {
            struct fetch_session *s = slot->value;
            mutex_lock(&shard->lock);
            *out = (struct candidate){s, s->in_use, s->last_used, s->size, s->in_use ? 0 : s->charged};
            mutex_unlock(&shard->lock);
            return true;
        }
    }
    return false;
}

struct fetch_sessions *fetch_sessions_create(int32_t slots)
{
    struct fetch_sessions *c = memset(mem_aligned(CACHE_LINE_BYTES, sizeof *c), 0, sizeof *c);
    mutex_init(&c->lock, LOCK_FETCH_SESSIONS);
    c->slots = slots;
    for (unsigned i = 0; i < THREAD_SLOTS; i++) {
        mutex_init(&c->shards[i].lock, LOCK_FETCH_SESSION_SHARD);
        hmap_init(&c->shards[i].by_id, HMAP_U64);
    }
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
    item->cursor = FETCH_CURSOR_NONE;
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
    for (struct session_shard *shard = c->shards; shard < c->shards + THREAD_SLOTS; shard++) {
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(&shard->by_id, &at)) != NULL;) {
            free_session(slot->value);
        }
        hmap_fini(&shard->by_id);
        mutex_fini(&shard->lock);
    }
    mutex_fini(&c->lock);
    mem_free(c);
}

int32_t fetch_sessions_count(struct fetch_sessions *c)
{
    mutex_lock(&c->lock);
    int32_t n = c->count;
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
    struct search at = {0};
    mutex_lock(&c->lock);
    for (struct candidate o; search_next(c, &at, &o);)
        n += o.in_use;
    mutex_unlock(&c->lock);
    return n;
}

int64_t fetch_sessions_partitions(struct fetch_sessions *c)
{
    int64_t n = 0;
    struct search at = {0};
    mutex_lock(&c->lock);
    for (struct candidate o; search_next(c, &at, &o);)
        n += (int64_t)o.size;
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

static bool starts_anew(const struct fetch_item *item, const struct kp_fetch_request_fetch_partition *p)
{
    return item->cursor.offset >= 0 && !kp_tag_has(&p->unknown_tags, KP_TAG_READ_ON);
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
        item->cursor = FETCH_CURSOR_NONE;
        item->watch.set = &s->watches;
        s->bytes += item_bytes(item);
        free_item(s, hmap_put(&s->by_key, slice_of(item->key, key_len), item));
    } else if (item->current_epoch != p->current_leader_epoch || starts_anew(item, p)) {
        item->sent_high_watermark = item->sent_log_start = -1; // it may have dropped the last responses
        item->cursor = FETCH_CURSOR_NONE;
    }
    make_pending(s, item);
    item->cursor.has_reported = false;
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

// With the cache's lock. Returns the session if the caller has to free it.
static struct fetch_session *evict(struct fetch_sessions *c, struct fetch_session *s)
{
    struct session_shard *shard = shard_of(c, s->id);
    mutex_lock(&shard->lock);
    (void)hmap_remove_u64(&shard->by_id, (uint64_t)(uint32_t)s->id);
    s->closed = true;
    bool in_use = s->in_use;
    mutex_unlock(&shard->lock);
    c->count--;
    c->refuses_until = 0;
    if (in_use) {
        return NULL;
    }
    budget_add(c->budget, -s->charged);
    return s;
}

static bool is_idle(const struct candidate *o, mono_us now)
{
    return !o->in_use && now >= o->last_used + FETCH_SESSION_IDLE_US;
}

// Takes the session with the most memory out of the cache, among those that give way to `s`. With `s` NULL,
// only idle ones do. The caller frees it.
static struct fetch_session *take_largest(struct fetch_sessions *c, const struct fetch_session *s,
                                          mono_us now)
{
    struct candidate largest = {0};
    struct search at = {0};
    mutex_lock(&c->lock);
    for (struct candidate o; search_next(c, &at, &o);) {
        bool yields = s != NULL && !o.in_use &&
                      (o.session->privileged == s->privileged ? o.charged > s->bytes : s->privileged);
        if ((yields || is_idle(&o, now)) && (largest.session == NULL || o.charged > largest.charged)) {
            largest = o;
        }
    }
    struct fetch_session *taken = largest.session != NULL ? evict(c, largest.session) : NULL;
    mutex_unlock(&c->lock);
    return taken;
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

// Followers above consumers, then more partitions above fewer.
static uint64_t rank_of(const struct fetch_session *s, size_t size)
{
    return (uint64_t)s->privileged << 63 | size;
}

// The session that gives way to `s`; NULL if none ranks below it. With the cache's lock.
static struct fetch_session *find_victim(struct fetch_sessions *c, const struct fetch_session *s, mono_us now)
{
    struct candidate idle = {0};
    struct fetch_session *least = NULL;
    uint64_t least_rank = UINT64_MAX;
    struct search at = {0};
    for (struct candidate o; search_next(c, &at, &o);) {
        if (is_idle(&o, now) && (idle.session == NULL || o.last_used < idle.last_used)) {
            idle = o;
        }
        if (rank_of(o.session, o.size) < least_rank) {
            least = o.session;
            least_rank = rank_of(least, o.size);
        }
    }
    if (idle.session != NULL || least_rank < rank_of(s, s->size)) {
        return idle.session != NULL ? idle.session : least;
    }
    c->refused_rank = least_rank;
    c->refuses_until = now + REFUSAL_US;
    return NULL;
}

// A client that got no session asks again with every fetch. Takes no lock.
static bool was_just_refused(struct fetch_sessions *c, const struct fetch_session *s, mono_us now)
{
    return now < c->refuses_until && rank_of(s, hmap_count(&s->by_key)) <= c->refused_rank;
}

static bool is_full(const struct fetch_sessions *c)
{
    return c->count >= c->slots;
}

// An unused id in the calling loop's shard.
static int32_t choose_id(struct fetch_sessions *c, uint64_t random)
{
    for (;; random++) {
        int32_t id = (int32_t)((random * THREAD_SLOTS + thread_slot()) & INT32_MAX);
        if (id != 0 && lookup(c, id) == NULL) {
            return id;
        }
    }
}

static void take_slot(struct fetch_sessions *c, struct fetch_session *s, mono_us now, uint64_t random)
{
    s->size = hmap_count(&s->by_key);
    mutex_lock(&c->lock);
    struct fetch_session *victim = is_full(c) ? find_victim(c, s, now) : NULL;
    c->evictions += victim != NULL;
    struct fetch_session *unused = victim != NULL ? evict(c, victim) : NULL;
    if (!is_full(c)) {
        s->id = choose_id(c, random);
        s->epoch = FETCH_SESSION_FIRST_EPOCH + 1;
        s->closed = false;
        struct session_shard *shard = shard_of(c, s->id);
        mutex_lock(&shard->lock);
        (void)hmap_put_u64(&shard->by_id, (uint64_t)(uint32_t)s->id, s);
        mutex_unlock(&shard->lock);
        c->count++;
    }
    mutex_unlock(&c->lock);
    free_session(unused);
}

void fetch_session_close(struct fetch_sessions *c, int32_t id)
{
    mutex_lock(&c->lock);
    struct fetch_session *s = lookup(c, id);
    struct fetch_session *unused = s != NULL ? evict(c, s) : NULL;
    mutex_unlock(&c->lock);
    free_session(unused);
}

static int32_t epoch_after(int32_t epoch)
{
    return epoch == INT32_MAX ? 1 : epoch + 1;
}

// False: it has no memory and is closed, so the client starts over with a full fetch.
static bool update_in_slot(struct fetch_sessions *c, struct fetch_session *s,
                           const struct kp_fetch_request *in, mono_us now)
{
    update(s, in);
    if (charge(c, s, now)) {
        return true;
    }
    fetch_session_close(c, s->id);
    return false;
}

int16_t fetch_session_continue(struct fetch_sessions *c, struct fetch_session *s,
                               const struct kp_fetch_request *in, mono_us now)
{
    int16_t error = KE_NONE;
    struct session_shard *shard = shard_of(c, s->id);
    mutex_lock(&shard->lock);
    MUST(s->in_use);
    if (s->closed) {
        error = KE_FETCH_SESSION_ID_NOT_FOUND;
    } else if (s->epoch != in->session_epoch) {
        error = KE_INVALID_FETCH_SESSION_EPOCH;
    } else {
        s->epoch = epoch_after(s->epoch);
        s->size = hmap_count(&s->by_key);
    }
    mutex_unlock(&shard->lock);
    if (error == KE_NONE && !update_in_slot(c, s, in, now)) {
        error = KE_FETCH_SESSION_ID_NOT_FOUND;
    }
    return error;
}

static int16_t resume(struct fetch_sessions *c, const struct kp_fetch_request *in, bool by_id, mono_us now,
                      struct fetch_session **out)
{
    int16_t error = KE_NONE;
    struct session_shard *shard = shard_of(c, in->session_id);
    mutex_lock(&shard->lock);
    struct fetch_session *s = lookup(c, in->session_id);
    if (s == NULL) {
        error = KE_FETCH_SESSION_ID_NOT_FOUND;
    } else if (s->in_use || s->epoch != in->session_epoch) {
        error = KE_INVALID_FETCH_SESSION_EPOCH;
    } else if (s->by_id != by_id) {
        error = KE_FETCH_SESSION_TOPIC_ID_ERROR;
    } else {
        s->epoch = epoch_after(s->epoch);
        s->in_use = true;
    }
    mutex_unlock(&shard->lock);
    *out = NULL;
    if (error != KE_NONE) {
        return error;
    }
    if (!update_in_slot(c, s, in, now)) {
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
    list_init(&s->queue.queued);
    list_init(&s->queue.arrived);
    watch_set_init(&s->watches);
    update(s, in);
    if (in->session_epoch == FETCH_SESSION_FIRST_EPOCH && !was_just_refused(c, s, now) && charge(c, s, now)) {
        take_slot(c, s, now, random);
    }
    *out = s;
    return KE_NONE;
}

void fetch_session_end(struct fetch_sessions *c, struct fetch_session *s, mono_us now)
{
    bool drop = s->id == 0; // it never had a slot
    if (!drop) {
        struct session_shard *shard = shard_of(c, s->id);
        mutex_lock(&shard->lock);
        s->in_use = false;
        s->size = hmap_count(&s->by_key);
        s->last_used = now;
        drop = s->closed;
        mutex_unlock(&shard->lock);
    }
    if (drop) {
        budget_add(c->budget, -s->charged);
        free_session(s);
    }
}
