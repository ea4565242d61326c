// SPDX-License-Identifier: Apache-2.0
// The guard of a broker's object store.
#include "core/server/broker/tier/store_identity.h"

#include "core/base/mem.h"
#include "core/metadata/tier_heads.h"
#include "core/server/broker/broker.h"
#include "storage/store/guarded_store.h"
#include "storage/tier/keys.h"

#define OBJECT_TEXT "This object identifies the store of a Kraft cluster. Copy it with the others.\n"
#define WITNESSES_MAX 32 // tiers whose objects are looked for in a store without an id

struct store_identity {
    struct broker *broker;      // constant
    struct object_store *inner; // constant
    uint64_t spare;             // constant: the id that this process gives to a new store
    _Atomic uint64_t chosen;    // stands in while the metadata has no id; 0 none yet
    _Atomic uint64_t found;     // by the last check; 0 none
    _Atomic uint64_t founded;   // the last id that this process has put on the operator's order
    atomic_bool wrong;          // by the last check
};

struct check {
    struct store_identity *identity;
    const struct store_call *call;
    struct errmsg *msg;
    const struct image *image; // one reference
    char cluster[REMOTE_CLUSTER_BYTES];
    unsigned witnesses; // asked so far
    bool confirmed;     // the store has objects of one
};

static int refuse(const struct store_identity *s, struct errmsg *msg)
{
    return err_set(
        msg, ERR_STATE,
        "this is not the cluster's store: check the mount or the bucket. If it is meant to replace "
        "that store, run 'kraft-admin tier adopt %d'",
        s->broker->settings.id);
}

static int put_id(const struct check *c, uint64_t id)
{
    char key[REMOTE_KEY_BYTES];
    return store_put_bytes(c->identity->inner, remote_identity_key(c->cluster, id, key),
                           SLICE_LIT(OBJECT_TEXT), c->call, c->msg);
}

// Leaves the caller's message about its own missing object as it is.
static int find_id(const struct check *c, uint64_t id)
{
    char key[REMOTE_KEY_BYTES], first;
    struct errmsg why;
    int err = store_get_range(c->identity->inner, remote_identity_key(c->cluster, id, key), 0, 1, &first,
                              c->call, &why);
    return err == 0 || err == ERR_NOTFOUND ? err : err_set(c->msg, err, "%s", why.text);
}

static int lowest_id_cb(void *data, const struct store_entry *entry)
{
    uint64_t *lowest = data, id;
    if (remote_identity_name_parse(entry->key, &id) && (*lowest == 0 || id < *lowest))
        *lowest = id;
    return 0;
}

static int confirm_cb(void *data, const struct store_entry *entry)
{
    ((struct check *)data)->confirmed = true;
    return ERR_EXISTS;
}

// Head copies prove nothing: release 0.2 put them into any store. ERR_EXISTS ends the search.
static int ask_witness(struct check *c, struct uuid topic, partition_id index)
{
    struct remote_head head;
    char directory[REMOTE_KEY_BYTES];
    if (!image_topic(c->image, topic) || tier_head_of(c->image, topic, index, &head) != 0 ||
        head.objects == 0)
        return 0;
    if (++c->witnesses > WITNESSES_MAX)
        return ERR_EXISTS;
    return store_list(c->identity->inner, remote_branch_directory(&head.manifest.place, index, directory),
                      STORE_ALL, confirm_cb, c, c->call, c->msg);
}

// For a cluster without an id. *id stays 0 for a store that may be read and has none, unless the call
// `writes`.
static int choose_id(struct check *c, bool writes, uint64_t *id)
{
    struct store_identity *s = c->identity;
    char directory[REMOTE_KEY_BYTES];
    int err = store_list(s->inner, remote_identity_directory(c->cluster, directory), STORE_ALL, lowest_id_cb,
                         id, c->call, c->msg);
    if (err == 0 && *id == 0) {
        for (struct private_walk w = {0}; err == 0 && private_state_next(c->image, PRIVATE_TIER, &w);)
            err = ask_witness(c, w.at.section.topic, w.at.section.index);
        if (err == 0 || err == ERR_EXISTS)
            err = c->witnesses > 0 && !c->confirmed ? ERR_NOTFOUND : 0;
        if (err == 0 && writes) {
            *id = s->spare;
            err = put_id(c, *id);
        }
    }
    if (err == 0 && *id != 0)
        atomic_store(&s->chosen, *id);
    return err;
}

// ERR_NOTFOUND: it is another store.
static int identify(struct check *c, bool writes, uint64_t *id)
{
    struct store_identity *s = c->identity;
    struct tier_store_identity recorded = tier_store_identity_of(c->image);
    *id = recorded.id != 0 ? recorded.id : atomic_load(&s->chosen);
    if (*id == 0)
        return choose_id(c, writes, id);
    if (recorded.founder < 0 || recorded.founder != atomic_load(&s->broker->epoch) ||
        atomic_load(&s->founded) == *id)
        return find_id(c, *id);
    int err = put_id(c, *id);
    if (err == 0)
        atomic_store(&s->founded, *id);
    return err;
}

static int guard_cb(void *data, bool writes, const struct store_call *call, struct errmsg *msg)
{
    struct store_identity *s = data;
    struct check c = {.identity = s, .call = call, .msg = msg, .image = broker_image(s->broker)};
    uint64_t id = 0;
    remote_cluster_name(s->broker->settings.cluster_id, c.cluster);
    int err = identify(&c, writes, &id);
    image_unref(c.image);
    if (err == 0 || err == ERR_NOTFOUND) {
        atomic_store(&s->found, err == 0 ? id : 0);
        atomic_store(&s->wrong, err != 0);
    }
    return err == ERR_NOTFOUND ? refuse(s, msg) : err;
}

int store_identity_check(struct store_identity *s, const struct store_call *call, struct errmsg *msg)
{
    return guard_cb(s, false, call, msg);
}

uint64_t store_identity_found(struct store_identity *s)
{
    return atomic_load(&s->found);
}

bool store_identity_is_wrong(struct store_identity *s, struct errmsg *why)
{
    return atomic_load(&s->wrong) && refuse(s, why) != 0;
}

void store_identity_open(struct broker *b, struct object_store *inner)
{
    if (inner == NULL)
        return;
    struct store_identity *s = mem_zalloc(sizeof *s);
    s->broker = b;
    s->inner = inner;
    s->spare = node_random_u64(b->node) | 1;
    b->store_identity = s;
    b->store = guarded_store_open(inner, guard_cb, s);
}

void store_identity_close(struct broker *b)
{
    store_close(b->store);
    mem_free(b->store_identity);
    b->store = NULL;
    b->store_identity = NULL;
}
