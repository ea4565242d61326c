// SPDX-License-Identifier: Apache-2.0
// Caches schemas. One that is loaded never changes, so readers use it without the lock.
#include "core/decode/registry.h"

#include "core/base/backoff.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/base/lock_rank.h"
#include "core/config/check.h"

#define URLS_MAX 8
#define WANTED_MAX 64
#define CACHE_BYTES (8u << 20)
#define OUTAGE_US 10000000  // how long the registry is left alone after it has failed
#define MISSING_US 60000000 // how long it is believed that a schema is missing or unusable
#define LATEST_US 2000000   // how long any answer about the latest version of a subject is believed
#define LOADING_US 30000000 // for a schema with all its references, without the pauses
#define RETRIES 2
#define PAUSE_MS_FIRST 250
#define PAUSE_MS_LIMIT 500

struct entry {
    struct schema schema;
    struct list_node link; // in `wanted` or `loaded`
    struct schema_key key;
    unsigned readers;
    int err;         // ERR_AGAIN: it is wanted or being loaded
    char *problem;   // of `err`
    mono_us expires; // a failure, or a latest version
};

struct registry {
    const struct registry_system *system;
    struct config_values settings; // its arena holds the URLs too
    const char *urls[URLS_MAX];
    unsigned urls_count;
    struct registry_retries retries;
    atomic_bool canceled;

    // These belong to the thread that loads.
    unsigned url; // the one that answered last
    mono_us deadline, outage_end;
    int outage_err;
    struct errmsg outage;

    struct mutex lock; // guards the rest
    struct hmap entries;
    struct list wanted, loaded; // the latter with the least recently used first
    unsigned wanted_count;
    size_t bytes; // of `loaded`
};

static int read_urls(struct registry *r, struct slice list, struct errmsg *msg)
{
    for (size_t at = 0; at <= list.len; at++) {
        const uint8_t *comma = memchr(list.data + at, ',', list.len - at);
        size_t end = comma ? (size_t)(comma - list.data) : list.len;
        struct slice url = config_trim(slice_of(list.data + at, end - at));
        while (url.len > 0 && url.data[url.len - 1] == '/')
            url.len--;
        const char *text = arena_printf(&r->settings.arena, SLICE_FMT, SLICE_ARG(url));
        if ((strncmp(text, "http://", 7) != 0 && strncmp(text, "https://", 8) != 0) || strpbrk(text, "?# ") ||
            r->urls_count == URLS_MAX)
            return err_set(msg, ERR_INVALID, "give one to %d URLs with commas, such as http://localhost:8081",
                           URLS_MAX);
        r->urls[r->urls_count++] = text;
        at = end;
    }
    return 0;
}

int registry_create(const struct registry_system *system, struct slice urls,
                    const struct config_values *values, const char *prefix, struct registry **out,
                    struct errmsg *msg)
{
    struct registry *r = mem_zalloc(sizeof *r);
    size_t len = strlen(prefix);
    r->system = system;
    r->retries = (struct registry_retries){RETRIES, PAUSE_MS_FIRST, PAUSE_MS_LIMIT};
    config_values_init(&r->settings);
    mutex_init(&r->lock, LOCK_LEAF);
    hmap_init_for_peers(&r->entries, HMAP_SLICE);
    list_init(&r->wanted);
    list_init(&r->loaded);
    for (size_t i = 0; i < values->count; i++) {
        const struct config_entry *e = values->items[i];
        if (e->key.len > len && memcmp(e->key.data, prefix, len) == 0)
            config_values_set(&r->settings, slice_of(e->key.data + len, e->key.len - len),
                              config_trim(e->value), e->origin, e->line);
    }
    int err = read_urls(r, urls, msg);
    if (err != 0)
        registry_free(r);
    else
        *out = r;
    return err;
}

void registry_set_retries(struct registry *r, struct registry_retries retries)
{
    r->retries = retries;
}

void registry_cancel(struct registry *r)
{
    if (r)
        r->canceled = true;
}

static void free_entry(struct entry *e)
{
    arena_fini(&e->schema.arena);
    mem_free(e->problem);
    mem_free(e);
}

void registry_free(struct registry *r)
{
    if (!r)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&r->entries, &at));)
        free_entry(slot->value);
    hmap_fini(&r->entries);
    mutex_fini(&r->lock);
    config_values_fini(&r->settings);
    mem_free(r);
}

// ---- the cache

static struct slice bytes_of_key(const struct schema_key *key)
{
    return slice_of(key, offsetof(struct schema_key, subject) + strlen(key->subject));
}

// An arena's blocks can be half empty.
static size_t bytes_of(const struct entry *e)
{
    return sizeof *e + ERRMSG_BYTES + (e->schema.arena.head ? 4096 + 2 * e->schema.arena.used : 0);
}

static void drop_locked(struct registry *r, struct entry *e)
{
    MUST_HOLD(&r->lock);
    r->bytes -= bytes_of(e);
    list_remove(&e->link);
    (void)hmap_remove(&r->entries, bytes_of_key(&e->key));
    free_entry(e);
}

static void add_loaded_locked(struct registry *r, struct entry *loaded)
{
    MUST_HOLD(&r->lock);
    r->bytes += bytes_of(loaded);
    for (struct list_node *n = r->loaded.head.next; n != &r->loaded.head && r->bytes > CACHE_BYTES;) {
        struct entry *e = LIST_ENTRY(n, struct entry, link);
        n = n->next;
        if (e->readers == 0)
            drop_locked(r, e);
    }
    list_add_tail(&r->loaded, &loaded->link);
}

int registry_acquire(struct registry *r, const struct schema_key *key, const struct schema **out,
                     struct errmsg *msg)
{
    mutex_lock(&r->lock);
    struct entry *e = hmap_get(&r->entries, bytes_of_key(key));
    bool can_expire = e && e->err != ERR_AGAIN && e->readers == 0 && (e->problem || key->is_latest);
    if (can_expire && r->system->clock() >= e->expires) {
        drop_locked(r, e);
        e = NULL;
    }
    if (!e && r->wanted_count < WANTED_MAX) {
        e = mem_dup(&(struct entry){.key = *key, .err = ERR_AGAIN}, sizeof *e);
        (void)hmap_put(&r->entries, bytes_of_key(&e->key), e);
        list_add_tail(&r->wanted, &e->link);
        r->wanted_count++;
    }
    int err = e ? e->err : ERR_AGAIN;
    if (err == 0) {
        e->readers++;
        list_remove(&e->link);
        list_add_tail(&r->loaded, &e->link);
        *out = &e->schema;
    } else {
        (void)err_set(msg, err, "%s", err == ERR_AGAIN ? "the registry has not answered yet" : e->problem);
    }
    mutex_unlock(&r->lock);
    return err;
}

void registry_release(struct registry *r, const struct schema *schema)
{
    mutex_lock(&r->lock);
    LIST_ENTRY((uintptr_t)schema, struct entry, schema)->readers--;
    mutex_unlock(&r->lock);
}

bool registry_has_wanted(struct registry *r)
{
    mutex_lock(&r->lock);
    bool any = r->wanted_count > 0;
    mutex_unlock(&r->lock);
    return any;
}

// ---- loading

static bool is_answer(int err)
{
    return err == 0 || err == ERR_NOTFOUND || err == ERR_INVALID;
}

static bool may_ask(const struct registry *r)
{
    return !r->canceled && r->system->clock() < r->deadline;
}

// Asks each URL once, until one answers. *transient: one of the failures may pass soon.
static int ask_in_turn(struct registry *r, const char *path, struct strbuf *out, bool *transient,
                       struct errmsg *msg)
{
    struct strbuf url = {0};
    int err = err_set(msg, ERR_TIMEOUT, "the registry is too slow");
    *transient = false;
    for (unsigned i = 0; i < r->urls_count && may_ask(r); i++) {
        bool may_pass = false;
        strbuf_clear(&url);
        strbuf_clear(out);
        strbuf_printf(&url, "%s%s", r->urls[r->url], path);
        err = r->system->get(&(struct registry_request){url.data, &r->settings, &r->canceled, &may_pass}, out,
                             msg);
        if (is_answer(err))
            break;
        *transient |= may_pass;
        r->url = (r->url + 1) % r->urls_count;
    }
    strbuf_fini(&url);
    return err;
}

static int get_cb(void *data, const char *path, struct strbuf *out, struct errmsg *msg)
{
    struct registry *r = data;
    for (uint32_t failures = 1;; failures++) {
        bool transient = false;
        int err = ask_in_turn(r, path, out, &transient, msg);
        if (is_answer(err) || !transient || failures > r->retries.count || !may_ask(r))
            return err;
        uint64_t pause_us = 1000 * backoff_ms(r->retries.first_ms, r->retries.limit_ms, failures);
        r->system->sleep(pause_us, &r->canceled);
        r->deadline += pause_us;
    }
}

static int load(struct registry *r, struct entry *e, struct errmsg *msg)
{
    if (r->system->clock() >= r->outage_end) {
        r->deadline = r->system->clock() + LOADING_US;
        int err = schema_load(&e->key, get_cb, r, &e->schema, msg);
        e->expires = r->system->clock() + (err == ERR_REFUSED ? OUTAGE_US : MISSING_US);
        if (is_answer(err) && e->key.is_latest)
            e->expires = r->system->clock() + LATEST_US;
        if (is_answer(err) || err == ERR_REFUSED)
            return err;
        r->outage_end = r->system->clock() + OUTAGE_US;
        r->outage_err = err;
        r->outage = *msg;
    }
    e->expires = r->outage_end;
    *msg = r->outage;
    return r->outage_err;
}

void registry_load_wanted(struct registry *r)
{
    mutex_lock(&r->lock);
    for (struct list_node *n; (n = list_pop(&r->wanted)); r->wanted_count--) {
        struct entry *e = LIST_ENTRY(n, struct entry, link);
        struct errmsg msg;
        mutex_unlock(&r->lock);
        int err = load(r, e, &msg);
        mutex_lock(&r->lock);
        e->err = err;
        e->problem = err ? mem_strdup(msg.text) : NULL;
        add_loaded_locked(r, e);
    }
    mutex_unlock(&r->lock);
}
