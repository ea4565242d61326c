// SPDX-License-Identifier: Apache-2.0
// Chooses second replicas, so that the partitions of a dead broker get many different leaders.
//
// An election takes the first in-sync replica. A partition that the plan leaves alone keeps its order.
#include "core/planner/planner_layout.h"

static bool is_changed(const struct layout *l, const struct layout_partition *p)
{
    bool changed =
        p->count != p->input->replicas.count || l->in->brokers[p->leader].id != p->input->replicas.ids[0];
    for (int32_t i = 0; i < p->count; i++)
        changed |= p->replicas[i].origin == LAYOUT_PLANNED;
    return changed;
}

static void choose_successor(struct layout *l, struct layout_partition *p)
{
    int32_t *successors = l->brokers[p->leader].successors;
    if (p->successor != LAYOUT_NONE)
        successors[p->successor]--;
    int32_t lowest = INT32_MAX;
    for (const struct layout_replica *r = p->replicas; r < p->replicas + p->count; r++) {
        int32_t rank = 2 * successors[r->broker] + (r->origin == LAYOUT_PLANNED);
        if (r->broker != p->leader && rank < lowest) {
            lowest = rank;
            p->successor = r->broker;
        }
    }
    successors[p->successor]++;
}

void layout_choose_successors(struct layout *l)
{
    struct layout_partition *end = l->partitions + l->in->partitions_count;
    for (struct layout_partition *p = l->partitions; p < end; p++)
        if (p->count > 1 && !is_changed(l, p))
            l->brokers[p->leader].successors[layout_broker_index(l, p->input->replicas.ids[1])]++;
    for (int pass = 0; pass < 2; pass++) // the second one knows the later partitions too
        for (struct layout_partition *p = l->partitions; p < end; p++)
            if (p->count > 1 && is_changed(l, p))
                choose_successor(l, p);
}
