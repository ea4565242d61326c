// SPDX-License-Identifier: Apache-2.0
// Evens out the traffic of leaders by passing leadership to followers, which copies nothing.
//
// It starts when a broker is busy, and stops well below that mark, so that noise does not start it again. The
// result is dropped unless the busiest broker gains clearly: one hot partition is hot wherever it is led.
#include "core/planner/planner_layout.h"

#define BUSY_PERCENT 125       // of the mean
#define CEILING_PERCENT 115    // the same; see layout.traffic_ceiling
#define GOAL_PERCENT 110       // the same
#define GAIN_PERCENT 10        // of the busiest broker
#define TRAFFIC_MIN (64 << 10) // bytes per second; less keeps no broker busy
#define SEARCH_BUDGET 10000000 // replicas looked at for one plan; the next plan continues from there

bool planner_is_busy(int64_t traffic, int64_t mean)
{
    return traffic >= TRAFFIC_MIN && traffic > mean / 100 * BUSY_PERCENT;
}

static int64_t mean_traffic(const struct layout *l)
{
    int64_t sum = 0, open = 0;
    for (int32_t i = 0; i < l->in->partitions_count; i++)
        sum += l->in->partitions[i].traffic;
    for (int32_t b = 0; b < l->in->brokers_count; b++)
        open += l->brokers[b].open;
    return open > 0 ? sum / open : 0;
}

void layout_bound_traffic(struct layout *l)
{
    int64_t ceiling = mean_traffic(l) / 100 * CEILING_PERCENT;
    l->traffic_ceiling = ceiling > TRAFFIC_MIN ? ceiling : TRAFFIC_MIN;
}

// Among the open brokers that are not `stuck`, which may be NULL.
static int32_t busiest(const struct layout *l, const bool *stuck)
{
    int32_t found = LAYOUT_NONE;
    for (int32_t b = 0; b < l->in->brokers_count; b++)
        if (l->brokers[b].open && !(stuck && stuck[b]) &&
            (found == LAYOUT_NONE || l->brokers[b].traffic > l->brokers[found].traffic))
            found = b;
    return found;
}

// Passes on the leader that leaves the busier of the two brokers with the least. False: none helps.
static bool pass_leader(struct layout *l, int32_t from, int64_t *budget)
{
    struct layout_partition *best = NULL;
    int32_t taker = LAYOUT_NONE;
    int64_t own = l->brokers[from].traffic, least = own;
    for (enum layout_origin origin = 0; origin < LAYOUT_ORIGINS; origin++) {
        const struct layout_holding *h = &l->brokers[from].holdings[origin];
        *budget -= h->count;
        for (int32_t i = 0; i < h->count; i++) {
            struct layout_partition *p = h->items[i];
            for (int32_t k = 0; p->leader == from && p->freedom != PLANNER_FIXED && k < p->count; k++) {
                const struct layout_broker *to = &l->brokers[p->replicas[k].broker];
                int64_t here = own - p->input->traffic, there = to->traffic + p->input->traffic;
                if (layout_takes_leaders(l, p->replicas[k].broker) && here < least && there < least) {
                    least = here > there ? here : there;
                    best = p;
                    taker = p->replicas[k].broker;
                }
            }
        }
    }
    if (best)
        layout_set_leader(l, best, taker);
    return best != NULL;
}

void layout_level_traffic(struct layout *l)
{
    int32_t first = busiest(l, NULL), count = l->in->partitions_count;
    int64_t mean = mean_traffic(l), budget = SEARCH_BUDGET;
    if (first == LAYOUT_NONE || !planner_is_busy(l->brokers[first].traffic, mean))
        return;
    int64_t peak = l->brokers[first].traffic;
    int32_t *leaders = arena_alloc(l->arena, (size_t)count * sizeof *leaders);
    bool *stuck = arena_zalloc(l->arena, (size_t)l->in->brokers_count * sizeof *stuck);
    for (int32_t i = 0; i < count; i++)
        leaders[i] = l->partitions[i].leader;
    for (int32_t b = first;
         b != LAYOUT_NONE && l->brokers[b].traffic > mean / 100 * GOAL_PERCENT && budget > 0;
         b = busiest(l, stuck))
        stuck[b] = !pass_leader(l, b, &budget);
    if (l->brokers[busiest(l, NULL)].traffic > peak - peak / 100 * GAIN_PERCENT)
        for (int32_t i = 0; i < count; i++)
            layout_set_leader(l, &l->partitions[i], leaders[i]);
}
