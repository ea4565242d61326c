// SPDX-License-Identifier: Apache-2.0
// Raises an id's epoch by a step of its coordinator, so that the record is written and replicated as usual.
#include "tests/sim/load/txn_aging.h"

#include "core/base/hash.h"
#include "core/server/coordinator/coordinator.h"
#include "core/txn/state.h"

static int16_t use_up_epochs(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    const struct txn_client *link = ((struct txn_aging *)state)->link;
    struct txn *t = link ? txn_find(s, call, slice_str(link->id)) : NULL;
    if (!t || t->state == TXN_ONGOING || txn_is_ending(t))
        return KE_NONE;
    int16_t epoch = (int16_t)(TXN_EPOCH_LAST - (int16_t)link->client->plan.epochs);
    if (t->epoch < epoch) {
        t->epoch = epoch;
        t->last_epoch = TXN_NONE;
        txn_enter(s, t, TXN_EMPTY, t->producer_id);
    }
    return KE_NONE;
}

static void ignore_result(void *state, int16_t error) {}

static struct coordinator *coordinator_of(const struct sim_node *n)
{
    return sim_node_is_up(n) && !n->stopping && n->server->broker_ready ? n->server->broker.transactions
                                                                        : NULL;
}

static partition_id partition_of(const struct txn_client *link)
{
    return hash_coordinator_partition(slice_str(link->id), SIM_TXN_STATE_PARTITIONS);
}

static void call_coordinator(struct node_task *task)
{
    static const struct coordinator_op op = {.writes = true, .run = use_up_epochs};
    const struct txn_aging_visit *v = LIST_ENTRY(task, struct txn_aging_visit, task);
    struct coordinator *c = coordinator_of(v->node);
    if (!c || !v->aging->link)
        return;
    partition_id index = partition_of(v->aging->link);
    coordinator_call(c, coordinator_loop_of(c, index), index, &op, v->aging, ignore_result);
}

void txn_aging_start(struct txn_aging *a, const struct txn_client *link)
{
    int index = link->coordinator[TO_TXN_COORDINATOR];
    struct sim_node *n =
        index < 0 ? NULL : sim_cluster_node(link->client->load->sim->cluster, (unsigned)index);
    if (!n || !coordinator_of(n))
        return;
    a->link = link;
    a->visits[index] = (struct txn_aging_visit){.task.run = call_coordinator, .aging = a, .node = n};
    node_loop_post(coordinator_loop_of(coordinator_of(n), partition_of(link)), &a->visits[index].task);
}

void txn_aging_cancel(struct txn_aging *a)
{
    a->link = NULL;
}
