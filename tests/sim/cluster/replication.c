// SPDX-License-Identifier: Apache-2.0
// Whether the partitions of a replicated cluster have recovered, and which brokers a move involves.
#include "core/controller/moves/controller_moves.h"
#include "core/metadata/image.h"
#include "core/metadata/private_state.h"
#include "core/server/partition/tier/partition_tier.h"
#include "tests/sim/cluster/cluster_priv.h"
#include "tests/sim/cluster/replica.h"

// After a recovery, such a leader refuses its followers while they still count as in sync.
static bool awaits_store(const struct partition *leader)
{
    struct mutex *lock = (struct mutex *)(uintptr_t)&leader->lock;
    mutex_lock(lock);
    bool awaits = leader->tier != NULL && partition_awaits_claim_locked(leader);
    mutex_unlock(lock);
    return awaits;
}

static const char *partition_unwell(const struct sim *s, const struct image_topic *t, partition_id index)
{
    const struct image_partition *p = topic_partition(t, index);
    if (p->leader < 0)
        return "has no leader";
    if (p->isr_count < p->replicas_count)
        return "has a replica out of sync";
    if (partition_reassigning(p))
        return "is being reassigned";
    const struct partition *leader = sim_node_replica(sim_broker(s, p->leader), topic_id(t), index);
    for (unsigned i = 0; i < p->replicas_count; i++) {
        const struct partition *r =
            sim_node_replica(sim_broker(s, partition_replicas(p)[i]), topic_id(t), index);
        if (!leader || !r || r->state.epoch != p->epoch)
            return "has a replica that is offline or in another leader epoch";
        if (s->quiet &&
            (r->state.log_end != leader->state.log_end || r->state.high_watermark != r->state.log_end))
            return "has a replica whose log end or high watermark lags although nobody writes";
    }
    return leader && awaits_store(leader) ? "has a leader that has yet to claim its tier" : NULL;
}

// The state is the first field of the status; plan_store.h cannot be included beside the simulator's plan.h.
static bool move_plan_is_running(const struct image *img)
{
    struct slice status = private_state_get(img, PRIVATE_PLAN, SLICE_LIT("status"));
    return status.len > 0 && status.data[0] == '0' + MOVE_PLAN_RUNNING;
}

const char *cluster_partitions_unwell(struct sim_cluster *c, const struct image *truth)
{
    for (const struct image_topic *t = image_topic_next(truth, NULL); t; t = image_topic_next(truth, t)) {
        for (partition_id i = 0; i < topic_partition_count(t); i++) {
            const char *why = partition_unwell(c->sim, t, i);
            if (!why)
                continue;
            (void)snprintf(c->why_unwell, sizeof c->why_unwell, SLICE_FMT "-%d %s", SLICE_ARG(topic_name(t)),
                           i, why);
            return c->why_unwell;
        }
    }
    return move_plan_is_running(truth) ? "a drain or rebalance is running" : NULL;
}

struct sim_node *sim_cluster_mover(struct sim_cluster *c, int role)
{
    struct sim_node *active = sim_cluster_active(c);
    struct image_walk w = {0};
    while (active && image_walk_reassigning(sim_node_image(active), &w)) {
        const struct image_partition *p = w.partition;
        if (p->adding_count == 0 || p->leader < 0)
            continue;
        if (role == PLAN_NODE_MOVE_CONTROLLER)
            return active;
        return sim_broker(c->sim, role == PLAN_NODE_MOVE_SOURCE ? p->leader : partition_adding(p)[0]);
    }
    return NULL;
}
