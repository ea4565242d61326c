// SPDX-License-Identifier: Apache-2.0
// Creates and ends the tables of share sessions and share partitions.
#include "core/server/share/share_leader.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/server/share/share_partition_priv.h"

#define NO_IMAGE INT64_MIN

static void stop_cb(struct node_task *t)
{
    struct share_leader_loop *l = LIST_ENTRY(t, struct share_leader_loop, stop);
    l->stopped = true;
    LIST_FOR_EACH_SAFE(n, &l->partitions)
    {
        share_partition__run(LIST_ENTRY(n, struct share_partition, link));
    }
}

void share_leader_create(struct broker *b)
{
    struct share_leader *s = mem_zalloc(sizeof *s + b->loops_count * sizeof *s->loops);
    s->broker = b;
    s->budget = b->budget[BUDGET_SESSIONS];
    mutex_init(&s->lock, LOCK_SHARE_PARTITIONS);
    hmap_init_for_peers(&s->partitions, HMAP_SLICE);
    for (unsigned i = 0; i < SHARE_SESSION_STRIPES; i++) {
        mutex_init(&s->stripes[i].lock, LOCK_SHARE_SESSIONS);
        hmap_init_for_peers(&s->stripes[i].sessions, HMAP_SLICE);
    }
    for (unsigned i = 0; i < b->loops_count; i++) {
        s->loops[i] =
            (struct share_leader_loop){.data = &b->loops[i], .image_offset = NO_IMAGE, .stop.run = stop_cb};
        list_init(&s->loops[i].partitions);
    }
    b->share_leader = s;
}

void share_leader_stop(struct broker *b)
{
    for (unsigned i = 0; i < b->loops_count; i++)
        node_loop_post(b->loops[i].requests.loop, &b->share_leader->loops[i].stop);
}

// The sessions have ended with their connections.
void share_leader_free(struct broker *b)
{
    struct share_leader *s = b->share_leader;
    if (!s)
        return;
    for (unsigned i = 0; i < b->loops_count; i++)
        for (struct list_node *n; (n = list_pop(&s->loops[i].partitions));)
            share_partition__free(LIST_ENTRY(n, struct share_partition, link));
    for (unsigned i = 0; i < SHARE_SESSION_STRIPES; i++) {
        hmap_fini(&s->stripes[i].sessions);
        mutex_fini(&s->stripes[i].lock);
    }
    hmap_fini(&s->partitions);
    mutex_fini(&s->lock);
    mem_free(s);
    b->share_leader = NULL;
}

struct share_leader_loop *share_leader_loop(struct broker_loop *data)
{
    const struct broker *b = data->broker;
    struct share_leader_loop *l = &b->share_leader->loops[data->index];
    if (l->image_offset != image_offset(data->image)) {
        l->image_offset = image_offset(data->image);
        l->enabled = share_groups_enabled(data->image, NULL);
        share_broker_settings_read(data->image, b->settings.config, b->settings.id, &l->settings);
    }
    return l;
}
