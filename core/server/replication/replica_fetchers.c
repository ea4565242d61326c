// SPDX-License-Identifier: Apache-2.0
// Turns each image into changes for the fetchers and posts them to the data loops.
//
// A leader has a lane for each set of fetchers of the thread plan. A lane that has partitions runs on a
// fixed loop.
#include "core/server/replication/replica_fetchers.h"

#include "core/base/broker_list.h"
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replication/fetcher.h"
#include "core/server/replicas/replica_manager.h"
#include "core/server/replicas/replica_observer.h"
#include "core/server/replication/repair.h"

struct change {
    struct partition_key key;    // which partition
    uint64_t fetcher_id;         // leader * lanes + lane
    struct partition *partition; // one reference; NULL: it leaves that fetcher
    leader_epoch epoch;          // to follow in
};

// What one image changes on one loop.
struct update {
    struct node_task task;        // to that loop
    struct loop_fetchers *target; // whose
    const struct image *image;    // one reference
    struct change *changes;       // in order
    size_t count, capacity;       // of `changes`
};

struct loop_fetchers {
    struct broker_loop *home;   // the loop
    struct repairer *repairer;  // on the first loop only
    struct hmap fetchers;       // fetcher id -> fetcher; on the loop
    bool stopped;               // on the loop
    struct node_task stop_task; // sets `stopped`
    struct update *draft;       // not posted yet; on the thread that applies images
};

struct replica_fetchers {
    struct replica_observer observer; // of the replica manager
    struct broker *broker;            // whose
    unsigned loops_count;             // of `loops`
    struct loop_fetchers loops[];     // one for each data loop
};

static uint64_t lanes(const struct broker *b)
{
    return b->threads.fetchers;
}

static uint64_t fetcher_id_of(const struct broker *b, broker_id leader, const struct partition_key *key)
{
    uint64_t spread = hash_bytes_seeded(&key->topic_id, sizeof key->topic_id, (uint64_t)key->index);
    return (uint64_t)leader * lanes(b) + spread % lanes(b);
}

// ---- on a data loop -------------------------------------------------------------------------------------

static void apply_change(struct loop_fetchers *l, const struct change *c, const struct image *image)
{
    struct fetcher *f = hmap_get_u64(&l->fetchers, c->fetcher_id);
    if (!f && c->partition) {
        uint64_t n = lanes(l->home->broker);
        f = fetcher_create(l->home, (broker_id)(c->fetcher_id / n), (unsigned)(c->fetcher_id % n));
        (void)hmap_put_u64(&l->fetchers, c->fetcher_id, f);
        fetcher_locate(f, image);
    }
    if (c->partition)
        fetcher_follow(fetcher_of_set(f, &c->key), c->partition, c->epoch);
    else if (f)
        fetcher_unfollow(fetcher_of_set(f, &c->key), &c->key);
}

static void update_cb(struct node_task *t)
{
    struct update *u = LIST_ENTRY(t, struct update, task);
    struct loop_fetchers *l = u->target;
    for (size_t i = 0; i < u->count; i++) {
        if (!l->stopped)
            apply_change(l, &u->changes[i], u->image);
        partition_unref(u->changes[i].partition);
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&l->fetchers, &at)) != NULL;) {
        struct fetcher *f = slot->value;
        if (fetcher_set_is_empty(f)) {
            fetcher_destroy(hmap_remove_u64(&l->fetchers, slot->key.u64));
        } else {
            fetcher_locate(f, u->image);
            fetcher_advance_set(f);
        }
    }
    image_unref(u->image);
    mem_free(u->changes);
    mem_free(u);
}

static void stop_cb(struct node_task *t)
{
    struct loop_fetchers *l = LIST_ENTRY(t, struct loop_fetchers, stop_task);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&l->fetchers, &at)) != NULL;)
        fetcher_destroy(slot->value);
    hmap_clear(&l->fetchers);
    l->stopped = true;
    if (l->repairer)
        repairer_stop(l->repairer);
}

// ---- on the thread that applies images ------------------------------------------------------------------

static struct update *draft_for(struct loop_fetchers *l)
{
    if (!l->draft) {
        l->draft = mem_alloc(sizeof *l->draft);
        *l->draft = (struct update){.task.run = update_cb, .target = l};
    }
    return l->draft;
}

static void add_change(struct replica_fetchers *all, broker_id leader, struct change c)
{
    c.fetcher_id = fetcher_id_of(all->broker, leader, &c.key);
    struct update *u = draft_for(&all->loops[c.fetcher_id % all->loops_count]);
    if (u->count == u->capacity) {
        u->capacity = u->capacity ? 2 * u->capacity : 16;
        u->changes = mem_realloc(u->changes, u->capacity * sizeof *u->changes);
    }
    u->changes[u->count++] = c;
}

// The broker that `self` fetches the partition from; -1 none.
static broker_id source(const struct image_partition *p, broker_id self)
{
    if (!p || p->leader == self || !partition_has_replica(p, self))
        return -1;
    return partition_abandons(p, self) ? -1 : p->leader;
}

static void route(struct replica_fetchers *all, const struct delta_partition *d)
{
    struct broker *b = all->broker;
    struct change c = {.key = {topic_id(d->topic), d->index}};
    broker_id before = source(d->before, b->settings.id);
    broker_id after = source(d->after, b->settings.id);
    if (before >= 0 && before != after)
        add_change(all, before, c);
    if (after >= 0) {
        c.partition = replica_manager_find(b->replicas, &c.key.topic_id, d->index);
        c.epoch = d->after->epoch;
        add_change(all, after, c);
    }
}

static void applied_cb(struct replica_observer *o, const struct image *image, const struct image_delta *delta)
{
    struct replica_fetchers *all = LIST_ENTRY(o, struct replica_fetchers, observer);
    for (int64_t i = 0; i < delta->partitions_count; i++)
        route(all, &delta->partitions[i]);
    for (struct loop_fetchers *l = all->loops; l < all->loops + all->loops_count; l++) {
        if (!l->draft && delta->brokers_count == 0)
            continue;
        draft_for(l)->image = image_ref(image);
        node_loop_post(l->home->requests.loop, &l->draft->task);
        l->draft = NULL;
    }
}

// ---- cuts for the repairer ------------------------------------------------------------------------------

struct cut {
    struct node_task task;         // to the fetcher's loop
    struct loop_fetchers *target;  // that loop
    struct change where;           // the partition, its fetcher and the epoch
    struct follower_action action; // what to do
};

// A fetcher that is busy with the disk ignores the cut, and the next attempt to repair asks again.
static void cut_cb(struct node_task *t)
{
    struct cut *c = LIST_ENTRY(t, struct cut, task);
    struct partition *p = c->where.partition;
    struct fetcher *f = hmap_get_u64(&c->target->fetchers, c->where.fetcher_id);
    f = f ? fetcher_of_set(f, &c->where.key) : NULL;
    struct followed *e = f ? fetcher__find(f, p->topic_id, p->index) : NULL;
    bool due = e && e->partition == p && e->at.epoch == c->where.epoch &&
               (e->state == FOLLOWED_FETCHING || e->state == FOLLOWED_DELAYED ||
                e->state == FOLLOWED_ASKING_START || e->state == FOLLOWED_ASKING_UNEXPIRED);
    if (due && c->action.step == FOLLOWER_TRUNCATE) { // starting over reports the loss by itself
        mutex_lock(&p->lock);
        due = partition_check_locked(p, c->where.epoch, false) == KE_NONE &&
              p->state.high_watermark <= c->action.offset;
        if (due)
            partition_report_loss_locked(p, p->state.log_end);
        mutex_unlock(&p->lock);
    }
    if (due) {
        followed__act(e, &c->action, &(struct errmsg){""});
        fetcher_advance(f);
    }
    partition_unref(p);
    mem_free(c);
}

void replica_fetchers_cut(struct replica_fetchers *all, struct partition *p, broker_id leader,
                          leader_epoch epoch, const struct follower_action *cut)
{
    struct partition_key key = {p->topic_id, p->index};
    uint64_t id = fetcher_id_of(all->broker, leader, &key);
    struct cut *c = mem_alloc(sizeof *c);
    *c = (struct cut){.task.run = cut_cb,
                      .target = &all->loops[id % all->loops_count],
                      .where = {.key = key, .fetcher_id = id, .partition = partition_ref(p), .epoch = epoch},
                      .action = *cut};
    node_loop_post(c->target->home->requests.loop, &c->task);
}

// ---- life -----------------------------------------------------------------------------------------------

struct replica_fetchers *replica_fetchers_start(struct broker *b)
{
    struct replica_fetchers *all = mem_zalloc(sizeof *all + b->loops_count * sizeof *all->loops);
    all->observer.applied = applied_cb;
    all->broker = b;
    all->loops_count = b->loops_count;
    for (unsigned i = 0; i < all->loops_count; i++) {
        all->loops[i].home = &b->loops[i];
        all->loops[i].stop_task.run = stop_cb;
        hmap_init(&all->loops[i].fetchers, HMAP_U64);
    }
    all->loops[0].repairer = repairer_create(b, all);
    replica_manager_observe(b->replicas, &all->observer);
    return all;
}

void replica_fetchers_stop(struct replica_fetchers *all)
{
    for (unsigned i = 0; i < all->loops_count; i++)
        node_loop_post(all->loops[i].home->requests.loop, &all->loops[i].stop_task);
}

void replica_fetchers_free(struct replica_fetchers *all)
{
    if (all)
        repairer_free(all->loops[0].repairer);
    for (unsigned i = 0; all && i < all->loops_count; i++)
        hmap_fini(&all->loops[i].fetchers);
    mem_free(all);
}
