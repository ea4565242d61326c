// SPDX-License-Identifier: Apache-2.0
// Decides whether a follower stops copying because its log directory hangs.
//
// A follower appends on its data loop. A write to a hung disk can block that loop, and with it the partitions
// on the broker's sound disks. But the write may also end in the page cache, and then it keeps a partition
// going that cannot commit without this replica. So a follower stops unless its leader keeps it in the ISR.
#include "core/metadata/demotion.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/fetcher/fetcher.h"

// Applies the leader's rule to the same image, since the leader's change of the ISR comes a moment later.
static bool is_leaving_isr(const struct image *image, const struct image_partition *p, broker_id self,
                           int32_t min_isr)
{
    struct isr_follower followers[PARTITION_STATE_REPLICAS_MAX], *own = NULL;
    int32_t count = 0;
    for (int32_t i = 0; i < p->replicas_count && count < PARTITION_STATE_REPLICAS_MAX; i++) {
        broker_id id = partition_replicas(p)[i];
        if (id == p->leader || !partition_in_isr(p, id))
            continue;
        if (id == self)
            own = &followers[count];
        followers[count++] = (struct isr_follower){
            .id = id,
            .state = demotion_of_follower(demotion_of_replica(image, p, id), p, id),
            .other_rack = brokers_differ_in_rack(image_broker(image, p->leader), image_broker(image, id))};
    }
    demotion_choose_leavers(followers, count, demotion_of_replica(image, p, p->leader), min_isr);
    return own != NULL && own->leaves;
}

static int32_t min_isr_of(struct partition *p)
{
    mutex_lock(&p->lock);
    int32_t min_isr = partition_state_min_isr(&p->state);
    mutex_unlock(&p->lock);
    return min_isr;
}

bool followed__avoids_hung_dir(const struct followed *e)
{
    const struct log_dir *dir = atomic_load(&e->partition->dir);
    if (dir == NULL || !atomic_load(&replica_dir_of(e->partition->env, dir)->is_hung) ||
        log_dir_is_offline(dir))
        return false;
    const struct image *image = e->fetcher->home->image;
    const struct image_partition *p = image_partition(image, e->key.topic_id, e->key.index);
    broker_id self = e->fetcher->broker->settings.id;
    return p == NULL || !partition_in_isr(p, self) ||
           is_leaving_isr(image, p, self, min_isr_of(e->partition));
}
