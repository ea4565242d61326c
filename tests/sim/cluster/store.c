// SPDX-License-Identifier: Apache-2.0
// Wraps the directory store in the faults of a store.
//
//   store-error  a call fails; half of the failed puts and deletes have taken effect all the same
//   store-slow   a call holds its thread, and the job ends that much later
//   store-late   a put or delete times out, and takes effect afterwards
//   store-unmounted  a node that knows the store's identity sees an empty one, and must not change it
//   store-loss   committed segments vanish
#include "tests/sim/cluster/store.h"

#include <stdlib.h>

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/metadata/tier_heads.h"
#include "storage/store/directory_store.h"
#include "storage/store/store_impl.h"
#include "tests/sim/cluster/cluster_priv.h"
#include "tests/sim/plan/plan_random.h"

#define FAULT_KINDS (PLAN_STORE_LATE - PLAN_STORE_ERROR + 1)
#define JOB_US_MAX 4000000 // a stop waits for the job

struct late_call {
    struct late_call *next; // in the store's list
    struct sim_store *store;
    char key[STORE_KEY_BYTES];
    bool is_put;
    size_t len;
    uint8_t body[];
};

struct sim_store {
    struct sim *sim;
    struct world_host *host;
    struct object_store *direct;
    struct plan_random random;
    const struct plan_event *faults[CLUSTER_NODES_MAX][FAULT_KINDS]; // by the node that the event names
    struct late_call *late;                                          // all of the run
    uint64_t *strays; // hashes of the keys that were put for deleted topics
    size_t strays_count;
    struct sim_lost_object *lost; // all of the run
};

struct store_link {
    struct object_store base;
    struct sim_node *node;
    struct object_store *inner;
};

// The node with the newest image decides. A key is CLUSTER/TOPIC-ID/...
static bool topic_is_deleted(struct sim *s, const char *key)
{
    const struct image *newest = NULL;
    for (unsigned i = 0; i < sim_cluster_count(s->cluster); i++) {
        struct sim_node *n = sim_cluster_node(s->cluster, i);
        const struct image *img = n->stopping || n->stopped ? NULL : sim_node_image(n); // a stop releases it
        if (img && (!newest || image_offset(img) > image_offset(newest)))
            newest = img;
    }
    struct uuid topic;
    bool parsed = uuid_parse(slice_of(strchr(key, '/') + 1, UUID_TEXT_BYTES - 1), &topic);
    MUST(parsed);
    return newest && !image_topic(newest, topic);
}

static void note_put(struct sim_store *store, const char *key)
{
    if (strstr(key, "/presence/") || strstr(key, "/store/") || !topic_is_deleted(store->sim, key))
        return;
    store->strays = realloc(store->strays, (store->strays_count + 1) * sizeof *store->strays);
    MUST(store->strays != NULL);
    store->strays[store->strays_count++] = hash_bytes_seeded(key, strlen(key), 0);
}

bool sim_store_was_put_for_nobody(const struct sim_store *store, const char *key)
{
    uint64_t hash = hash_bytes_seeded(key, strlen(key), 0);
    for (size_t i = 0; i < store->strays_count; i++)
        if (store->strays[i] == hash)
            return true;
    return false;
}

// ---- faults ---------------------------------------------------------------------------------------------
void sim_store_fault(struct sim_store *store, const struct plan_event *e, const struct sim_node *n, bool on)
{
    store->faults[n->index][e->kind - PLAN_STORE_ERROR] = on ? e : NULL;
}

void sim_store_heal(struct sim_store *store)
{
    if (store)
        memset((void *)store->faults, 0, sizeof store->faults);
}

bool sim_store_has_fault(const struct sim_store *store)
{
    for (unsigned i = 0; i < CLUSTER_NODES_MAX; i++)
        for (unsigned k = 0; k < FAULT_KINDS; k++)
            if (store->faults[i][k])
                return true;
    return false;
}

// The largest `a` of the faults of this kind that hit the node; 0 none.
static int64_t strength(const struct store_link *link, enum plan_kind kind)
{
    const struct sim_store *store = link->node->sim->store;
    int64_t most = 0;
    for (unsigned i = 0; i < CLUSTER_NODES_MAX; i++) {
        const struct plan_event *e = store->faults[i][kind - PLAN_STORE_ERROR];
        if (e && (e->b || i == link->node->index) && e->a > most)
            most = e->a;
    }
    return most;
}

static bool strikes(const struct store_link *link, enum plan_kind kind)
{
    int64_t percent = strength(link, kind);
    return percent > 0 && plan_chance(&link->node->sim->store->random, (uint32_t)percent);
}

static bool is_unmounted(const struct store_link *link)
{
    return strength(link, PLAN_STORE_UNMOUNTED) > 0 &&
           tier_store_identity_of(link->node->server->broker.image).id != 0;
}

// Returns the error that the call is to report.
static int begin_call(const struct store_link *link, const char *what, const char *key, struct errmsg *msg)
{
    struct sim *s = link->node->sim;
    uint64_t us = (uint64_t)strength(link, PLAN_STORE_SLOW) * 1000;
    if (!world_prolong_job(s->world, us > 0 ? plan_between(&s->store->random, us / 2, us) : 0, JOB_US_MAX))
        sim_fail(s, "store-is-off-the-loops", "node %d calls the store on a loop: %s %s", link->node->id,
                 what, key);
    bool fails = strikes(link, PLAN_STORE_ERROR);
    world_note(s->world, link->node->host, "store %s %s%s", what, key, fails ? " fails" : "");
    return fails ? err_set(msg, ERR_IO, "the store does not respond") : 0;
}

static void take_effect(void *data)
{
    struct late_call *c = data;
    world_note(c->store->sim->world, NULL, "store late %s %s", c->is_put ? "put" : "delete", c->key);
    int err = c->is_put ? store_put_bytes(c->store->direct, c->key, slice_of(c->body, c->len), NULL, NULL)
                        : store_delete(c->store->direct, c->key, NULL, NULL);
    MUST(err == 0);
}

// `body` is NULL for a delete.
static int time_out(const struct store_link *link, const char *key, const struct rope *body,
                    struct errmsg *msg)
{
    struct sim *s = link->node->sim;
    struct late_call *c = calloc(1, sizeof *c + (body ? body->len : 0));
    MUST(c != NULL);
    c->next = s->store->late;
    s->store->late = c;
    c->store = s->store;
    c->is_put = body != NULL;
    c->len = body ? body->len : 0;
    (void)snprintf(c->key, sizeof c->key, "%s", key);
    mono_us at = world_now(s->world) + 1000 * plan_scaled(&s->store->random, 1, SIM_STORE_LATE_MS_MAX);
    if (!body || store_read_body(body, 0, c->body, c->len) == 0)
        world_at(s->world, at, take_effect, c);
    return err_set(msg, ERR_TIMEOUT, "the request timed out");
}

// ---- a node's store -------------------------------------------------------------------------------------
static int change(struct object_store *s, const char *key, const struct rope *body,
                  const struct store_call *call, struct errmsg *msg)
{
    const struct store_link *link = (struct store_link *)s;
    struct sim_store *store = link->node->sim->store;
    int failure = begin_call(link, body ? "put" : "delete", key, msg);
    if (is_unmounted(link))
        sim_fail(store->sim, "wrong-store-is-left-alone", "node %d changes %s in an empty store",
                 link->node->id, key);
    if (body)
        note_put(store, key);
    if (failure != 0 && plan_chance(&store->random, 50))
        return failure;
    if (failure == 0 && strikes(link, PLAN_STORE_LATE))
        return time_out(link, key, body, msg);
    const struct store_ops *ops = link->inner->ops;
    int err = body ? ops->put(link->inner, key, body, call, msg) : ops->remove(link->inner, key, call, msg);
    return failure != 0 ? failure : err;
}

static int remove_object(struct object_store *s, const char *key, const struct store_call *call,
                         struct errmsg *msg)
{
    return change(s, key, NULL, call, msg);
}

static int get_range(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                     const struct store_call *call, struct errmsg *msg)
{
    const struct store_link *link = (struct store_link *)s;
    int err = begin_call(link, "get", key, msg);
    if (err == 0 && is_unmounted(link))
        return ERR_NOTFOUND;
    return err != 0 ? err : link->inner->ops->get_range(link->inner, key, pos, len, buf, call, msg);
}

static int get(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
               const struct store_call *call, struct errmsg *msg)
{
    const struct store_link *link = (struct store_link *)s;
    int err = begin_call(link, "get", key, msg);
    if (err == 0 && is_unmounted(link))
        return ERR_NOTFOUND;
    return err != 0 ? err : link->inner->ops->get(link->inner, key, bytes_max, out, call, msg);
}

static int list(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
                void *data, const struct store_call *call, struct errmsg *msg)
{
    const struct store_link *link = (struct store_link *)s;
    int err = begin_call(link, "list", directory, msg);
    return err != 0 || is_unmounted(link)
               ? err
               : link->inner->ops->list(link->inner, directory, depth, each, data, call, msg);
}

static void close_link(struct object_store *s)
{
    struct store_link *link = (struct store_link *)s;
    store_close(link->inner);
    mem_free(link);
}

static const struct store_ops link_ops = {.name = "directory",
                                          .put = change,
                                          .get_range = get_range,
                                          .get = get,
                                          .remove = remove_object,
                                          .list = list,
                                          .close = close_link};

static struct world *clock_world; // a store's clock takes no argument

static mono_us world_clock(void)
{
    return world_now(clock_world);
}

struct object_store *sim_store_open(struct sim_node *n)
{
    if (!n->sim->store || !(n->roles & SIM_BROKER))
        return NULL;
    struct store_link *link = mem_zalloc(sizeof *link);
    object_store_init(&link->base, &link_ops, SIM_STORE_ROOT);
    clock_world = n->sim->world;
    link->base.clock = world_clock;
    link->node = n;
    link->inner = directory_store_open(world_host_fs(n->sim->store->host), SIM_STORE_ROOT, n->id, n->life);
    return &link->base;
}

// ---- the store itself -----------------------------------------------------------------------------------
struct sim_store *sim_store_new(struct sim *s)
{
    struct sim_store *store = calloc(1, sizeof *store);
    MUST(store != NULL);
    store->sim = s;
    store->host = world_host_new(s->world, "store");
    store->direct = directory_store_open(world_host_fs(store->host), SIM_STORE_ROOT, 0, 0);
    store->random = plan_random_make(s->plan->seed, "store");
    return store;
}

void sim_store_free(struct sim_store *store)
{
    if (!store)
        return;
    while (store->late) {
        struct late_call *c = store->late;
        store->late = c->next;
        free(c);
    }
    while (store->lost) {
        struct sim_lost_object *o = store->lost;
        store->lost = o->next;
        free(o);
    }
    store_close(store->direct);
    free(store->strays);
    free(store);
}

struct object_store *sim_store_direct(struct sim_store *store)
{
    return store->direct;
}

static struct slice stored_bytes(struct sim_store *store, const char *key)
{
    char path[sizeof SIM_STORE_ROOT + STORE_KEY_BYTES];
    (void)snprintf(path, sizeof path, SIM_STORE_ROOT "/%s", key);
    return vfs_faulty_peek(world_host_disk(store->host), path, false);
}

bool sim_store_has(struct sim_store *store, const char *key)
{
    return stored_bytes(store, key).len > 0;
}

struct slice sim_store_peek(struct sim_store *store, const char *key)
{
    struct slice bytes = stored_bytes(store, key);
    for (const struct sim_lost_object *o = store->lost; o && bytes.len == 0; o = o->next)
        if (strcmp(o->key, key) == 0)
            bytes = slice_of(o->bytes, o->len);
    return bytes;
}

void sim_store_lose(struct sim_store *store, const struct remote_entry *segment, partition_id partition,
                    uint32_t percent)
{
    char key[REMOTE_KEY_BYTES];
    struct slice bytes = stored_bytes(store, remote_key(&segment->ref, partition, REMOTE_SEGMENT, key));
    if (bytes.len == 0 || !plan_chance(&store->random, percent))
        return;
    struct sim_lost_object *o = malloc(sizeof *o + bytes.len);
    MUST(o != NULL);
    *o = (struct sim_lost_object){
        .next = store->lost, .entry = *segment, .partition = partition, .len = bytes.len};
    memcpy(o->key, key, sizeof key);
    memcpy(o->bytes, bytes.data, bytes.len);
    store->lost = o;
    world_note(store->sim->world, NULL, "store loses %s", key);
    int err = store_delete(store->direct, key, NULL, NULL);
    MUST(err == 0);
}

const struct sim_lost_object *sim_store_lost(const struct sim_store *store)
{
    return store->lost;
}
