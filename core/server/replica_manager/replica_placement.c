// SPDX-License-Identifier: Apache-2.0
// Log directories that were chosen for replicas before the manager has them: preferences and interrupted
// moves.
#include <stdio.h>
#include "core/base/mem.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/log/log_future.h"

#define PREFERENCES_MAX 10000 // clients choose the names; without a preference the replica is moved later
#define NAME_BYTES 272        // "TOPIC-N", or a directory name

// A directory for a replica that the manager does not have yet.
struct placement {
    struct list_node link; // in `interrupted`, `planned_moves` or `preferences`
    unsigned dir;          // index in log.dirs
    struct uuid topic_id;  // of a move
    partition_id index;    // of a move
    char name[NAME_BYTES]; // its future log's directory, or "TOPIC-N" of a preference
};

static struct slice partition_name(char name[NAME_BYTES], struct slice topic, partition_id index)
{
    (void)snprintf(name, NAME_BYTES, SLICE_FMT "-%d", SLICE_ARG(topic), index);
    return slice_str(name);
}

static int take_preference_locked(struct replica_manager *m, struct slice name)
{
    MUST_HOLD(&m->lock);
    struct placement *found = hmap_remove(&m->preferences_by_name, name);
    if (!found)
        return -1;
    int dir = (int)found->dir;
    list_remove(&found->link);
    mem_free(found);
    return dir;
}

void replica_prefer_dir(struct replica_manager *m, struct slice topic, partition_id index, unsigned dir)
{
    struct placement *fresh = mem_zalloc(sizeof *fresh);
    struct slice name = partition_name(fresh->name, topic, index);
    fresh->dir = dir;
    mutex_lock(&m->lock);
    (void)take_preference_locked(m, name);
    (void)hmap_put(&m->preferences_by_name, name, fresh);
    list_add_tail(&m->preferences, &fresh->link);
    if (hmap_count(&m->preferences_by_name) > PREFERENCES_MAX)
        (void)take_preference_locked(
            m, slice_str(LIST_ENTRY(list_first(&m->preferences), struct placement, link)->name));
    mutex_unlock(&m->lock);
}

int replica_take_preferred_dir(struct replica_manager *m, struct slice topic, partition_id index)
{
    char name[NAME_BYTES];
    mutex_lock(&m->lock);
    int dir =
        list_is_empty(&m->preferences) ? -1 : take_preference_locked(m, partition_name(name, topic, index));
    mutex_unlock(&m->lock);
    return dir;
}

void replica_note_interrupted_move(struct replica_manager *m, unsigned dir, const char *name,
                                   struct uuid topic_id, partition_id index)
{
    struct placement *found = mem_alloc(sizeof *found);
    *found = (struct placement){.dir = dir, .topic_id = topic_id, .index = index};
    (void)snprintf(found->name, sizeof found->name, "%s", name);
    list_add_tail(&m->interrupted, &found->link);
}

void replica_resume_moves(struct replica_manager *m, int16_t (*move)(struct partition *p, unsigned dir))
{
    LIST_FOR_EACH(node, &m->interrupted)
    {
        const struct placement *found = LIST_ENTRY(node, struct placement, link);
        if (!replica_manager_dir_is_online(m, found->dir))
            continue;
        struct partition *p = replica_manager_find(m, &found->topic_id, found->index);
        if (p && atomic_load(&p->dir) != m->dirs[found->dir].dir)
            (void)move(p, found->dir);
        else
            log_dir_remove_future(m->dirs[found->dir].dir, found->name);
        partition_unref(p);
    }
}

void replica_plan_move(struct replica_manager *m, struct uuid topic_id, partition_id index, unsigned dir)
{
    struct placement *planned = mem_alloc(sizeof *planned);
    *planned = (struct placement){.topic_id = topic_id, .index = index, .dir = dir};
    list_add_tail(&m->planned_moves, &planned->link);
}

void replica_start_planned_moves(struct replica_manager *m,
                                 int16_t (*move)(struct partition *p, unsigned dir))
{
    for (struct list_node *node; (node = list_pop(&m->planned_moves)) != NULL;) {
        struct placement *planned = LIST_ENTRY(node, struct placement, link);
        struct partition *p = replica_manager_find(m, &planned->topic_id, planned->index);
        if (p && replica_manager_dir_is_online(m, planned->dir))
            (void)move(p, planned->dir);
        partition_unref(p);
        mem_free(planned);
    }
}

struct arrival_count {
    const struct log_dir *dir;
    int64_t count;
};

static void count_arrival(void *data, struct partition *p)
{
    struct arrival_count *arrivals = data;
    arrivals->count += p->cordoned_at_start == arrivals->dir && atomic_load(&p->dir) == arrivals->dir;
}

int64_t replica_manager_arrivals_in_cordon(struct replica_manager *m, unsigned index)
{
    struct arrival_count arrivals = {.dir = m->dirs[index].dir};
    if (arrivals.dir && replica_manager_dir_is_cordoned(m, index))
        replica_manager_each(m, count_arrival, &arrivals);
    return arrivals.count;
}

void replica_placements_init(struct replica_manager *m)
{
    list_init(&m->planned_moves);
    list_init(&m->interrupted);
    list_init(&m->preferences);
    hmap_init_for_peers(&m->preferences_by_name, HMAP_SLICE);
}

void replica_placements_fini(struct replica_manager *m)
{
    list_splice_tail(&m->preferences, &m->interrupted);
    list_splice_tail(&m->preferences, &m->planned_moves);
    LIST_FOR_EACH_SAFE(node, &m->preferences)
    {
        mem_free(LIST_ENTRY(node, struct placement, link));
    }
    hmap_fini(&m->preferences_by_name);
}
