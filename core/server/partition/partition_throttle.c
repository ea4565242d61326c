// SPDX-License-Identifier: Apache-2.0
// Chooses the throttle of a replica, from the move plan and the topic's configs.
#include "core/server/partition/partition_throttle.h"

#include "core/base/mem.h"
#include "core/controller/moves/plan_throttle.h"
#include "core/server/partition/partition_priv.h"

struct partition_reassignment {
    enum move_limit limit;
    int32_t added_count;
    broker_id added[];
};

// NULL if no replica is being added.
static struct partition_reassignment *read_reassignment(const struct partition *p, const struct image *image,
                                                        struct arena *arena)
{
    const struct image_partition *assigned = image_partition(image, p->topic_id, p->index);
    if (assigned == NULL)
        return NULL;
    struct plan_move move;
    bool is_planned = plan_find_running(image, p->topic_id, p->index, arena, &move);
    struct broker_list added = is_planned && plan_move_renews(&move) ? plan_move_receivers(&move, arena)
                                                                     : PARTITION_LIST(assigned, adding);
    if (added.count == 0)
        return NULL;
    struct partition_reassignment *r = mem_alloc(sizeof *r + (size_t)added.count * sizeof *r->added);
    struct plan plan = plan_read(image);
    r->limit = is_planned ? throttle_limit_of(&plan, &move) : MOVE_LIMIT_CONFIGS;
    r->added_count = added.count;
    memcpy(r->added, added.ids, (size_t)added.count * sizeof *r->added);
    return r;
}

void partition_set_reassignment(struct partition *p, const struct image *image)
{
    struct arena arena;
    arena_init(&arena);
    struct partition_reassignment *next = read_reassignment(p, image, &arena);
    arena_fini(&arena);
    if (next == NULL && p->reassignment == NULL)
        return;
    mutex_lock(&p->lock);
    mem_free(p->reassignment);
    p->reassignment = next;
    mutex_unlock(&p->lock);
}

bool partition_is_adding_locked(const struct partition *p, broker_id replica)
{
    MUST_HOLD(&p->lock);
    struct partition_reassignment *r = p->reassignment;
    return r != NULL && broker_list_has(broker_list_of(r->added, r->added_count), replica);
}

enum follower_need partition_need_locked(const struct partition *p, broker_id replica)
{
    MUST_HOLD(&p->lock);
    const struct partition_state *s = &p->state;
    if (partition_state_under_min_isr(s))
        return NEED_MIN_ISR;
    bool is_spare =
        partition_is_adding_locked(p, replica) && s->isr_count >= s->replicas_count - s->uncounted;
    return is_spare ? NEED_MOVE : NEED_REDUNDANCY;
}

// While a broker of Apache Kafka is registered, the plan also lists the replicas of its moves in the
// topic's configs. Such an entry names a leader, and would throttle an old follower that has restarted too.
// So only "*" counts for a partition that the plan throttles.
bool partition_throttle_locked(const struct partition *p, broker_id replica, enum throttle_kind *out)
{
    MUST_HOLD(&p->lock);
    bool receives = replica == p->state.self;
    const struct throttled_partitions *listed =
        receives ? &p->rules->throttled_followers : &p->rules->throttled_leaders;
    enum move_limit limit = p->reassignment != NULL ? p->reassignment->limit : MOVE_LIMIT_CONFIGS;
    *out = receives ? THROTTLE_FOLLOWER : THROTTLE_LEADER;
    if (limit == MOVE_LIMIT_CONFIGS)
        return throttled_partitions_has(listed, p->index);
    if (!partition_is_adding_locked(p, replica))
        return listed->all;
    enum throttle_kind of_plan = receives ? THROTTLE_PLAN_FOLLOWER : THROTTLE_PLAN_LEADER;
    struct throttle *throttles = p->env->throttles;
    if (limit == MOVE_LIMIT_PLAN || throttle_rate(&throttles[of_plan]) < throttle_rate(&throttles[*out]))
        *out = of_plan;
    return true;
}
