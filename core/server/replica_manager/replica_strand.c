// SPDX-License-Identifier: Apache-2.0
// Takes the partitions of a stalled log directory out of service without taking their locks.
//
// A blocked thread may hold any of those locks for ever. So each partition is replaced in the table by one
// without a log, which answers KAFKA_STORAGE_ERROR, and the old one is kept until the manager closes.
#include "core/base/mem.h"
#include "core/server/replica_manager/partition_cache.h"
#include "core/server/replica_manager/replica_internal.h"

struct stranding {
    struct node_job job;             // ends the waits on the old partitions
    struct replica_manager *manager; // whose
    const struct log_dir *dir;       // the stalled one
    const struct image_delta *delta; // the change that was being applied; not valid in the job
    struct stranded *first, *end;    // this directory's part of the manager's list
};

static void replace(void *data, struct partition *p)
{
    const struct stranding *s = data;
    struct replica_manager *m = s->manager;
    if (atomic_load(&p->dir) != s->dir) {
        return;
    }
    const struct image *image =
        image_topic(s->delta->to, p->topic_id) != NULL ? s->delta->to : s->delta->from;
    const struct image_topic *topic = image_topic(image, p->topic_id);
    struct topic_rules *rules = topic_rules_make(image, m->env->settings, topic_name(topic));
    struct partition *offline =
        partition_new(m->env, p->topic_id, p->index, m->env->settings->id, NULL, rules);
    topic_rules_unref(rules);
    struct stranded *old = mem_alloc(sizeof *old);
    mutex_lock(&m->lock);
    *old = (struct stranded){.next = m->stranded, .partition = replica_table_put(&m->topics, offline)};
    m->stranded = old;
    mutex_unlock(&m->lock);
    partition_cache_note_removal(m, p);
    replica_notify(m, &(struct role_change){.partition = p,
                                            .topic = topic_name(topic),
                                            .role = REPLICA_NONE,
                                            .leader = -1,
                                            .epoch = topic_partition(topic, p->index)->epoch});
}

// May block for as long as the disk does; the requests that it does not reach time out.
static void end_waits(struct node_job *j)
{
    struct stranding *s = LIST_ENTRY(j, struct stranding, job);
    for (const struct stranded *old = s->first; old != s->end; old = old->next) {
        struct wake_list wl = {.count = 0};
        mutex_lock(&old->partition->lock);
        partition_end_waits_locked(old->partition, KE_KAFKA_STORAGE_ERROR, &wl);
        mutex_unlock(&old->partition->lock);
        wake_list_send(&wl);
    }
    mem_free(s);
}

void replica_manager_strand(struct replica_manager *m, const struct log_dir *dir,
                            const struct image_delta *delta, struct node_pool *pool)
{
    struct stranding *s = mem_alloc(sizeof *s);
    *s = (struct stranding){
        .job.work = end_waits, .manager = m, .dir = dir, .delta = delta, .end = m->stranded};
    replica_manager_each(m, replace, s);
    s->first = m->stranded;
    node_pool_run(pool, &s->job);
}
