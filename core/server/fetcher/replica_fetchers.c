// SPDX-License-Identifier: Apache-2.0
// Turns each image into changes for the fetchers and posts them to the data loops.
//
// A leader is copied in lanes (fetcher_routes.h), each a set of fetchers on one loop. A lane with more than
// its share hands partitions to the others. Routes change, and changes are posted, only under one lock, so
// each loop gets a partition's changes in order. A lane gives nothing away while changes are on their way to
// its loop.
#include "core/server/fetcher/replica_fetchers.h"

#include "core/base/broker_list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/fetcher/fetcher.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/replica_observer.h"
#include "core/server/fetcher/fetcher_routes.h"
#include "core/server/fetcher/repair.h"

struct change {
    struct partition_key key;         // which partition
    struct lane_id lane;              // whose fetchers
    struct partition *partition;      // one reference; NULL: it leaves that lane, unless it has luggage
    leader_epoch epoch;               // to follow in
    struct followed_luggage *luggage; // it comes from another lane; owned. Else NULL
};

// What one image, or one lane's hand-over, changes on one loop.
struct update {
    struct node_task task; // to that loop
    struct loop_fetchers *target;
    const struct image *image; // one reference
    struct change *changes;    // in order
    size_t count, capacity;    // of `changes`
};

struct loop_fetchers {
    struct replica_fetchers *all;
    struct broker_loop *home;   // the loop
    struct repairer *repairer;  // on the first loop only
    struct hmap lanes;          // lane_key -> lane; on the loop
    bool stopped;               // on the loop
    struct node_task stop_task; // sets `stopped`
    struct update *draft;       // not posted yet; under the lock
    unsigned posted;            // updates that have not run yet; under the lock
};

struct lane {
    struct fetcher_owner owner;
    struct loop_fetchers *loop;
    struct lane_id id;
    struct fetcher *set;
    mono_us reported_at, loop_busy_us; // at the last report
    mono_us work_us;                   // since
};

struct replica_fetchers {
    struct replica_observer observer; // of the replica manager
    struct broker *broker;
    struct catch_up_signals signals;
    struct mutex lock; // guards the next three
    struct fetcher_routes routes;
    const struct image *image;    // that the routes follow; one reference. NULL before the first
    bool stopping;                // lanes no longer post to each other
    unsigned loops_count;         // of `loops`
    struct loop_fetchers loops[]; // one for each data loop
};

static void answered_cb(struct fetcher_owner *owner, struct fetcher *f, mono_us work_us);

static uint64_t lane_key(struct lane_id id)
{
    return (uint64_t)id.leader << 32 | id.lane;
}

// ---- on a data loop -------------------------------------------------------------------------------------

static struct lane *open_lane(struct loop_fetchers *l, struct lane_id id, const struct image *image)
{
    struct node_loop *loop = l->home->requests.loop;
    struct lane *lane = mem_alloc(sizeof *lane);
    *lane = (struct lane){.owner = {.signals = &l->all->signals, .answered = answered_cb},
                          .loop = l,
                          .id = id,
                          .reported_at = node_clock(l->home->broker->node),
                          .loop_busy_us = node_loop_busy_us(loop)};
    lane->set = fetcher_create(l->home, id.leader, id.lane, &lane->owner);
    (void)hmap_put_u64(&l->lanes, lane_key(id), lane);
    fetcher_locate(lane->set, image);
    return lane;
}

static void close_lane(struct lane *lane)
{
    fetcher_destroy(lane->set);
    mem_free(lane);
}

static void apply_change(struct loop_fetchers *l, struct change *c, const struct image *image)
{
    struct lane *lane = hmap_get_u64(&l->lanes, lane_key(c->lane));
    if (!lane && (c->partition || c->luggage))
        lane = open_lane(l, c->lane, image);
    if (c->luggage) {
        fetcher_take_over(lane->set, c->luggage);
        c->luggage->partition = NULL;
    } else if (c->partition) {
        fetcher_follow(fetcher_of_set(lane->set, &c->key), c->partition, c->epoch);
    } else if (lane) {
        fetcher_unfollow(fetcher_of_set(lane->set, &c->key), &c->key);
    }
}

static void update_cb(struct node_task *t)
{
    struct update *u = LIST_ENTRY(t, struct update, task);
    struct loop_fetchers *l = u->target;
    for (struct change *c = u->changes; c < u->changes + u->count; c++) {
        if (!l->stopped)
            apply_change(l, c, u->image);
        partition_unref(c->luggage ? c->luggage->partition : c->partition);
        mem_free(c->luggage);
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&l->lanes, &at)) != NULL;) {
        struct lane *lane = slot->value;
        if (fetcher_set_is_empty(lane->set)) {
            close_lane(hmap_remove_u64(&l->lanes, slot->key.u64));
        } else {
            fetcher_locate(lane->set, u->image);
            fetcher_advance_set(lane->set);
        }
    }
    mutex_lock(&l->all->lock);
    l->posted--;
    mutex_unlock(&l->all->lock);
    image_unref(u->image);
    mem_free(u->changes);
    mem_free(u);
}

static void stop_cb(struct node_task *t)
{
    struct loop_fetchers *l = LIST_ENTRY(t, struct loop_fetchers, stop_task);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&l->lanes, &at)) != NULL;)
        close_lane(slot->value);
    hmap_clear(&l->lanes);
    l->stopped = true;
    if (l->repairer)
        repairer_stop(l->repairer);
}

// ---- posting changes ------------------------------------------------------------------------------------

static struct update *draft_locked(struct loop_fetchers *l)
{
    MUST_HOLD(&l->all->lock);
    if (!l->draft) {
        l->draft = mem_alloc(sizeof *l->draft);
        *l->draft = (struct update){.task.run = update_cb, .target = l};
    }
    return l->draft;
}

static void add_change_locked(struct replica_fetchers *all, struct change c)
{
    MUST_HOLD(&all->lock);
    struct update *u = draft_locked(&all->loops[c.lane.loop]);
    if (u->count == u->capacity) {
        u->capacity = u->capacity ? 2 * u->capacity : 16;
        u->changes = mem_realloc(u->changes, u->capacity * sizeof *u->changes);
    }
    u->changes[u->count++] = c;
}

static void post_drafts_locked(struct replica_fetchers *all)
{
    MUST_HOLD(&all->lock);
    for (struct loop_fetchers *l = all->loops; l < all->loops + all->loops_count; l++) {
        if (!l->draft)
            continue;
        l->draft->image = image_ref(all->image);
        l->posted++;
        node_loop_post(l->home->requests.loop, &l->draft->task);
        l->draft = NULL;
    }
}

// ---- from lane to lane ----------------------------------------------------------------------------------

// The partitions that were served last go first, so that the busy ones are dealt out evenly.
static void hand_over_locked(struct lane *lane, struct fetcher *f)
{
    MUST_HOLD(&lane->loop->all->lock);
    struct replica_fetchers *all = lane->loop->all;
    for (size_t surplus = fetcher_routes_surplus(&all->routes, lane->id);
         surplus > 0 && fetcher__has_fetched(f); surplus--) {
        enum followed_state state = fetcher__has(f, FOLLOWED_SYNCING) ? FOLLOWED_SYNCING : FOLLOWED_FETCHING;
        struct followed *e = LIST_ENTRY(f->in_state[state].head.prev, struct followed, link);
        struct change c = {.key = e->key, .luggage = mem_alloc(sizeof *c.luggage)};
        *c.luggage = followed_leave(e);
        fetcher_routes_remove(&all->routes, &c.key);
        c.lane = fetcher_routes_add(&all->routes, &c.key, lane->id.leader);
        add_change_locked(all, c);
    }
    if (fetcher_set_is_empty(lane->set)) // an update closes it
        (void)draft_locked(lane->loop);
    post_drafts_locked(all);
}

static void answered_cb(struct fetcher_owner *owner, struct fetcher *f, mono_us work_us)
{
    struct lane *lane = LIST_ENTRY(owner, struct lane, owner);
    struct replica_fetchers *all = lane->loop->all;
    lane->work_us += work_us;
    bool reports = node_now(f->loop) >= lane->reported_at + FETCHER_REPORT_US;
    bool can_give = f->pending.count == 0;
    if (all->loops_count == 1 || !(reports || (owner->surplus_since > 0 && can_give)))
        return;
    mutex_lock(&all->lock);
    if (reports) {
        mono_us now = node_clock(all->broker->node), busy_us = node_loop_busy_us(f->loop);
        struct fetcher_report report = {now - lane->reported_at, busy_us - lane->loop_busy_us, lane->work_us};
        fetcher_routes_report(&all->routes, lane->id.leader, &report, now);
        lane->reported_at = now;
        lane->loop_busy_us = busy_us;
        lane->work_us = 0;
    }
    if (can_give && lane->loop->posted == 0 && !all->stopping)
        hand_over_locked(lane, f);
    if (fetcher_routes_surplus(&all->routes, lane->id) == 0)
        owner->surplus_since = 0;
    else if (owner->surplus_since == 0)
        owner->surplus_since = node_now(f->loop);
    mutex_unlock(&all->lock);
}

// ---- on the thread that applies images ------------------------------------------------------------------

// The broker that `self` fetches the partition from; -1 none.
static broker_id source(const struct image_partition *p, broker_id self)
{
    if (!p || p->leader == self || !partition_has_replica(p, self))
        return -1;
    return partition_abandons(p, self) ? -1 : p->leader;
}

// `partition` is the replica that `after` leads, if any, and takes the caller's reference along.
static void route_locked(struct replica_fetchers *all, const struct delta_partition *d, broker_id after,
                         struct partition *partition)
{
    MUST_HOLD(&all->lock);
    struct change c = {.key = {topic_id(d->topic), d->index}};
    bool is_routed = fetcher_routes_find(&all->routes, &c.key, &c.lane);
    if (is_routed && (c.lane.leader != after || !partition)) {
        add_change_locked(all, c);
        fetcher_routes_remove(&all->routes, &c.key);
        is_routed = false;
    }
    if (!partition)
        return;
    c.partition = partition;
    c.epoch = d->after->epoch;
    c.lane = is_routed ? c.lane : fetcher_routes_add(&all->routes, &c.key, after);
    add_change_locked(all, c);
}

static void applied_cb(struct replica_observer *o, const struct image *image, const struct image_delta *delta)
{
    struct replica_fetchers *all = LIST_ENTRY(o, struct replica_fetchers, observer);
    struct broker *b = all->broker;
    mutex_lock(&all->lock);
    const struct image *previous = all->image;
    all->image = image_ref(image);
    for (const struct delta_partition *d = delta->partitions; d < delta->partitions + delta->partitions_count;
         d++) {
        broker_id after = source(d->after, b->settings.id);
        struct uuid id = topic_id(d->topic);
        route_locked(all, d, after, after >= 0 ? replica_manager_find(b->replicas, &id, d->index) : NULL);
    }
    for (unsigned i = 0; i < all->loops_count && delta->brokers_count > 0; i++)
        (void)draft_locked(&all->loops[i]);
    post_drafts_locked(all);
    mutex_unlock(&all->lock);
    image_unref(previous);
}

// ---- cuts for the repairer ------------------------------------------------------------------------------

struct cut {
    struct node_task task;         // to the fetcher's loop
    struct loop_fetchers *target;  // that loop
    struct change where;           // the partition, its fetcher and the epoch
    struct follower_action action; // what to do
};

// A fetcher that is busy with the disk, or has given the partition away, ignores the cut, and the next
// attempt to repair asks again.
static void cut_cb(struct node_task *t)
{
    struct cut *c = LIST_ENTRY(t, struct cut, task);
    struct partition *p = c->where.partition;
    struct lane *lane = hmap_get_u64(&c->target->lanes, lane_key(c->where.lane));
    struct fetcher *f = lane ? fetcher_of_set(lane->set, &c->where.key) : NULL;
    struct followed *e = f ? fetcher__find(f, p->topic_id, p->index) : NULL;
    bool due = e && e->partition == p && e->at.epoch == c->where.epoch &&
               (followed__is_fetched(e) || e->state == FOLLOWED_DELAYED ||
                e->state == FOLLOWED_ASKING_START || e->state == FOLLOWED_ASKING_UNEXPIRED);
    if (due && c->action.step == FOLLOWER_TRUNCATE && c->action.epoch >= 0) {
        due = e->at.start_unchecked; // else it fetches again, and may have left that divergence behind
    } else if (due && c->action.step == FOLLOWER_TRUNCATE) { // a full resync reports the loss by itself
        mutex_lock(&p->lock);
        due = partition_check_locked(p, c->where.epoch, WORK_USE) == KE_NONE &&
              p->state.high_watermark <= c->action.offset;
        if (due)
            partition_report_loss_locked(p, log_loss_shortened(p->state.log_end));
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
    struct lane_id lane;
    mutex_lock(&all->lock);
    bool is_routed = fetcher_routes_find(&all->routes, &key, &lane);
    mutex_unlock(&all->lock);
    if (!is_routed || lane.leader != leader)
        return;
    struct cut *c = mem_alloc(sizeof *c);
    *c = (struct cut){.task.run = cut_cb,
                      .target = &all->loops[lane.loop],
                      .where = {.key = key, .lane = lane, .partition = partition_ref(p), .epoch = epoch},
                      .action = *cut};
    node_loop_post(c->target->home->requests.loop, &c->task);
}

// ---- after an outage of the network ---------------------------------------------------------------------

struct redial {
    struct node_task task;        // to a loop
    struct loop_fetchers *target; // that loop
    broker_id leader;             // that answers probes again
};

static void redial_cb(struct node_task *t)
{
    struct redial *r = LIST_ENTRY(t, struct redial, task);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&r->target->lanes, &at)) != NULL;) {
        struct lane *lane = slot->value;
        if (lane->id.leader == r->leader)
            fetcher_redial_overdue(lane->set);
    }
    mem_free(r);
}

void replica_fetchers_peer_is_back(struct replica_fetchers *all, broker_id peer)
{
    mutex_lock(&all->lock);
    for (struct loop_fetchers *l = all->loops; !all->stopping && l < all->loops + all->loops_count; l++) {
        struct redial *r = mem_alloc(sizeof *r);
        *r = (struct redial){.task.run = redial_cb, .target = l, .leader = peer};
        node_loop_post(l->home->requests.loop, &r->task);
    }
    mutex_unlock(&all->lock);
}

// ---- life -----------------------------------------------------------------------------------------------

struct replica_fetchers *replica_fetchers_start(struct broker *b)
{
    struct replica_fetchers *all = mem_zalloc(sizeof *all + b->loops_count * sizeof *all->loops);
    all->observer.applied = applied_cb;
    all->broker = b;
    all->loops_count = b->loops_count;
    mutex_init(&all->lock, LOCK_FETCHER_ROUTES);
    struct node_loop **loops = (struct node_loop **)mem_calloc(b->loops_count, sizeof(void *));
    for (unsigned i = 0; i < all->loops_count; i++) {
        loops[i] = b->loops[i].requests.loop;
        all->loops[i].all = all;
        all->loops[i].home = &b->loops[i];
        all->loops[i].stop_task.run = stop_cb;
        hmap_init(&all->loops[i].lanes, HMAP_U64);
    }
    fetcher_routes_init(&all->routes, loops, b->loops_count, b->threads.fetchers);
    mem_free((void *)loops);
    all->loops[0].repairer = repairer_create(b, all);
    replica_manager_observe(b->replicas, &all->observer);
    return all;
}

void replica_fetchers_stop(struct replica_fetchers *all)
{
    mutex_lock(&all->lock);
    all->stopping = true;
    mutex_unlock(&all->lock);
    for (unsigned i = 0; i < all->loops_count; i++)
        node_loop_post(all->loops[i].home->requests.loop, &all->loops[i].stop_task);
}

void replica_fetchers_free(struct replica_fetchers *all)
{
    if (!all)
        return;
    repairer_free(all->loops[0].repairer);
    for (unsigned i = 0; i < all->loops_count; i++)
        hmap_fini(&all->loops[i].lanes);
    fetcher_routes_fini(&all->routes);
    image_unref(all->image);
    mutex_fini(&all->lock);
    mem_free(all);
}
