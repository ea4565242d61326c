// SPDX-License-Identifier: Apache-2.0
// Evens out bytes between brokers of equal weight by swapping a large replica for a small one.
//
// A swap copies both replicas, so it must be worth it: the two brokers differ clearly, the large replica is
// at least twice the small one, and the difference between the brokers shrinks without much overshoot.
#include <stdlib.h>

#include "core/planner/planner_layout.h"

#define TOLERANCE_PERCENT 20         // of the heavier broker; a smaller difference is left alone
#define TOLERANCE_BYTES (64LL << 20) // and so is one below this
#define SWAP_GAIN_MIN (1LL << 20)    // bytes that a swap must shift
#define SEARCH_BUDGET 20000000       // replicas looked at for one plan; the next plan continues from there

struct size_range {
    int64_t min, ideal, max; // bytes
};

// The replica closest to the ideal size that may go from one broker to the other; NULL if there is none.
static struct layout_partition *closest(const struct layout *l, int32_t from, int32_t to,
                                        struct size_range want, int64_t *budget)
{
    struct layout_partition *best = NULL;
    int64_t distance = INT64_MAX;
    for (enum layout_origin origin = 0; origin < LAYOUT_HELD; origin++) {
        const struct layout_holding *h = &l->brokers[from].holdings[origin];
        if (!layout_any_may_move(l, origin, from, to))
            continue;
        *budget -= h->count;
        for (int32_t i = 0; i < h->count; i++) {
            struct layout_partition *p = h->items[i];
            if (llabs(p->size - want.ideal) < distance && p->size >= want.min && p->size <= want.max &&
                layout_fits(l, p, to) && layout_may_move(l, p, from, to)) {
                distance = llabs(p->size - want.ideal);
                best = p;
            }
        }
    }
    return best;
}

static bool swap(struct layout *l, int32_t heavy, int32_t light, int64_t *budget)
{
    int64_t gap = l->brokers[heavy].bytes - l->brokers[light].bytes;
    if (l->brokers[heavy].weight != l->brokers[light].weight || gap < TOLERANCE_BYTES ||
        gap < l->brokers[heavy].bytes / 100 * TOLERANCE_PERCENT)
        return false;
    struct layout_partition *small = closest(l, light, heavy, (struct size_range){0, 0, gap}, budget);
    if (!small)
        return false;
    struct size_range want = {2 * small->size + SWAP_GAIN_MIN, small->size + gap / 2,
                              small->size + gap / 4 * 3};
    struct layout_partition *large = closest(l, heavy, light, want, budget);
    if (!large)
        return false;
    layout_move(l, large, heavy, light);
    layout_move(l, small, light, heavy);
    return true;
}

// Insertion sort, heaviest first: a swap disturbs the order only a little.
static void sort_by_bytes(const struct layout *l, int32_t *order, int32_t count)
{
    for (int32_t i = 1; i < count; i++) {
        int32_t broker = order[i], k = i;
        for (; k > 0 && l->brokers[order[k - 1]].bytes < l->brokers[broker].bytes; k--)
            order[k] = order[k - 1];
        order[k] = broker;
    }
}

void layout_level_bytes(struct layout *l)
{
    int32_t *order = arena_alloc(l->arena, (size_t)l->in->brokers_count * sizeof *order + 1), count = 0;
    for (int32_t b = 0; b < l->in->brokers_count; b++)
        if (l->brokers[b].open)
            order[count++] = b;
    int64_t budget = SEARCH_BUDGET;
    for (bool swapped = true; swapped;) {
        swapped = false;
        sort_by_bytes(l, order, count);
        for (int32_t heavy = 0; heavy < count && !swapped; heavy++)
            for (int32_t light = count - 1; light > heavy && !swapped && budget > 0; light--)
                swapped = swap(l, order[heavy], order[light], &budget);
    }
}
