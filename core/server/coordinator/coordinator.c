// SPDX-License-Identifier: Apache-2.0
// Follows the image on each data loop: elects and resigns hosts, and tells their shards what changed.
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/server/coordinator/host.h"
#include "core/server/coordinator/shared_deltas.h"
#include "core/shard/name_patterns.h"
#include "core/server/replica_manager/replica_manager.h"

static void resign_lost(struct coordinator_loop *l)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&l->hosts, &at));) {
        struct host *h = slot->value;
        if (!h->partition)
            continue;
        const struct image_partition *p =
            image_partition(l->image, partition_topic_id(h->partition), h->index);
        bool leads = !l->stopped && p && p->leader == l->coordinator->broker->settings.id;
        if (leads && h->shard && p->epoch == h->epoch + 1) {
            h->epoch = p->epoch; // nobody else has led in between, so the state is still right
            host_flush_soon(h);
        } else if (!leads || p->epoch != h->epoch) {
            host_resign(h);
        }
    }
}

static void elect_won(struct coordinator_loop *l)
{
    struct broker *b = l->coordinator->broker;
    const struct image_topic *t = image_topic_named(l->image, slice_str(l->coordinator->type->topic));
    for (partition_id i = (partition_id)l->data->index; t && i < topic_partition_count(t);
         i += (partition_id)b->loops_count) {
        const struct image_partition *p = topic_partition(t, i);
        struct host *h = hmap_get_u64(&l->hosts, (uint64_t)i);
        if (!p || p->leader != b->settings.id || (h && h->partition))
            continue;
        struct uuid id = topic_id(t);
        struct partition *local = replica_manager_find(b->replicas, &id, i);
        if (local)
            host_elect(h ? h : host_create(l, i), local, p->epoch);
    }
}

static void announce(struct coordinator_loop *l, const struct image *before)
{
    const struct image_delta *delta = NULL;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&l->hosts, &at));) {
        struct host *h = slot->value;
        if (!h->shard)
            continue;
        if (!delta)
            delta = shared_deltas_get(l->coordinator->deltas, l->data->index, before, l->image);
        host_begin_step(h);
        l->coordinator->type->image_changed(h->shard, delta);
        host_end_step(h);
    }
    shared_deltas_advance(l->coordinator->deltas, l->data->index, l->image);
}

static bool is_behind(const struct coordinator_loop *l)
{
    return l->image != l->data->image && !l->stopped;
}

static void follow_image(struct coordinator_loop *l)
{
    if (!is_behind(l))
        return;
    const struct image *before = l->image;
    l->image = image_ref(l->data->image);
    resign_lost(l);
    if (l->coordinator->type->image_changed)
        announce(l, before);
    elect_won(l);
    image_unref(before);
}

struct host *coordinator_find_host(struct coordinator_loop *l, partition_id index)
{
    follow_image(l);
    struct host *h = hmap_get_u64(&l->hosts, (uint64_t)index);
    return h && h->partition ? h : NULL;
}

struct node_loop *coordinator_loop_of(const struct coordinator *c, partition_id index)
{
    return c->loops[(unsigned)index % c->broker->loops_count].data->requests.loop;
}

struct shard *coordinator_peek(struct coordinator *c, partition_id index)
{
    struct host *h = coordinator_find_host(&c->loops[(unsigned)index % c->broker->loops_count], index);
    return h ? h->shard : NULL;
}

int64_t coordinator_timeouts(const struct coordinator *c)
{
    return c->timeouts;
}

struct pattern_table *coordinator_pattern_table(const struct coordinator *c)
{
    return c ? c->pattern_table : NULL;
}

static void follow_cb(struct node_task *t)
{
    struct coordinator_loop *l = LIST_ENTRY(t, struct coordinator_loop, follow);
    l->follow_posted = false;
    follow_image(l);
}

// This turn's replies are already sent, so the work is left to the next turn.
static void turn_end_cb(struct node_hook *hook)
{
    struct coordinator_loop *l = LIST_ENTRY(hook, struct coordinator_loop, turn_end);
    if (is_behind(l) && !l->follow_posted) {
        l->follow_posted = true;
        node_loop_post(l->data->requests.loop, &l->follow);
    }
}

static void stop_cb(struct node_task *t)
{
    struct coordinator_loop *l = LIST_ENTRY(t, struct coordinator_loop, stop);
    l->stopped = true;
    resign_lost(l);
}

struct coordinator *coordinator_create(struct broker *b, const struct shard_type *type, enum pool_kind pool,
                                       const char *commit_timeout_key, coordinator_perform *perform)
{
    struct coordinator *c = mem_zalloc(sizeof *c + b->loops_count * sizeof *c->loops);
    c->broker = b;
    c->type = type;
    c->perform = perform;
    c->pattern_table = type->judge_leftover ? pattern_table_create(b->budget[type->use]) : NULL;
    c->deltas = shared_deltas_create(b->loops_count);
    c->pool = pool_create(b->node, pool);
    c->commit_timeout_ms = config_resolve_long(&(struct config_chain){.file = b->settings.config},
                                               CONFIG_KIND_BROKER, commit_timeout_key);
    for (unsigned i = 0; i < b->loops_count; i++) {
        struct coordinator_loop *l = &c->loops[i];
        *l = (struct coordinator_loop){.coordinator = c,
                                       .data = &b->loops[i],
                                       .image = broker_image(b),
                                       .turn_end.run = turn_end_cb,
                                       .follow.run = follow_cb,
                                       .stop.run = stop_cb};
        hmap_init(&l->hosts, HMAP_U64);
        node_loop_add_turn_end(l->data->requests.loop, &l->turn_end);
    }
    return c;
}

void coordinator_run_job(struct coordinator *c, struct node_job *job)
{
    node_pool_run(c->pool, job);
}

void coordinator_stop(struct coordinator *c)
{
    for (unsigned i = 0; i < c->broker->loops_count; i++)
        node_loop_post(c->loops[i].data->requests.loop, &c->loops[i].stop);
}

void coordinator_free(struct coordinator *c)
{
    for (unsigned i = 0; c && i < c->broker->loops_count; i++) {
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(&c->loops[i].hosts, &at));) {
            struct host *h = slot->value;
            host_cancel_wait(h); // a node that ends without coordinator_stop still has shards
            if (h->shard)
                c->type->destroy(h->shard);
            h->term++;
            for (struct list_node *n; (n = list_first(&h->actions));)
                coordinator_action_done(LIST_ENTRY(n, struct shard_action, link));
            partition_unref(h->partition);
            mem_free(h);
        }
        hmap_fini(&c->loops[i].hosts);
        image_unref(c->loops[i].image);
    }
    if (c)
        shared_deltas_free(c->deltas);
    pattern_table_free(coordinator_pattern_table(c));
    mem_free(c);
}
