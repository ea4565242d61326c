// SPDX-License-Identifier: Apache-2.0
// Evens out the numbers of replicas or of preferred leaders between brokers.
//
// The fullest broker gives one to the emptiest broker that can take it and has at least two fewer. Where
// racks or shared partitions leave no such broker, a breadth-first search finds a chain of brokers that each
// pass one on (an augmenting path). If there is no chain either, the brokers it reached are as even as they
// can be. Replica counts are compared relative to the brokers' weights.
#include <stdlib.h>

#include "core/planner/planner_layout.h"

// The candidates compared for one move are this many divided by the partitions: all in a small cluster, a
// sample in a large one.
#define SAMPLE_BUDGET 500000
#define SAMPLE_MIN 4
// A search takes steps of this prime, so that a sample spans all topics and a full search sees every item
// once.
#define SAMPLE_STRIDE 1327217909u

struct leveler {
    struct layout *layout;       // what is changed
    enum layout_measure measure; // what is evened out
    bool may_copy;               // existing replicas may move
    int32_t brokers;             // count
    int32_t sample;              // candidates to look at
    bool *settled;               // by broker: has nothing more to give
    bool *blocked;               // by giver and taker: room or traffic rules out every candidate
    int32_t *previous;           // by broker: its predecessor in the search; LAYOUT_NONE if not reached
    int32_t *queue;              // of the search
};

// A partition to move and how well it suits.
struct candidate {
    struct layout_partition *partition; // NULL: none yet
    int32_t topic_excess;               // how many more of its topic the giver has than the taker
    int64_t cost;                       // decides between equals
    int64_t crowding;                   // and then this
};

static int32_t load(const struct leveler *v, int32_t broker)
{
    return v->layout->brokers[broker].load[v->measure];
}

// What is compared between brokers, with `more` replicas or leaders.
static int64_t level(const struct leveler *v, int32_t broker, int32_t more)
{
    return v->measure == LAYOUT_LEADERS ? load(v, broker) + more : layout_fill(v->layout, broker, more);
}

static bool *blocked(const struct leveler *v, int32_t from, int32_t to)
{
    return &v->blocked[(size_t)from * (size_t)v->brokers + (size_t)to];
}

static bool may_pass(const struct leveler *v, const struct layout_partition *p, int32_t from, int32_t to)
{
    const struct layout *l = v->layout;
    if (v->measure == LAYOUT_REPLICAS)
        return layout_fits(l, p, to) && layout_may_move(l, p, from, to);
    if (p->leader != from || p->freedom == PLANNER_FIXED || !layout_holds(p, to))
        return false;
    int64_t traffic = l->brokers[to].traffic + p->input->traffic;
    return p->input->traffic == 0 || traffic <= l->traffic_ceiling || traffic <= l->brokers[from].traffic;
}

static bool can_pass(const struct leveler *v, int32_t from, int32_t to)
{
    if (*blocked(v, from, to) || (v->measure == LAYOUT_REPLICAS && *v->layout->brokers[to].room < 0))
        return false;
    if (v->measure == LAYOUT_LEADERS)
        return v->layout->brokers[from].followers[to] > 0 && layout_takes_leaders(v->layout, to);
    return layout_any_may_move(v->layout, LAYOUT_PLANNED, from, to) ||
           (v->may_copy && layout_any_may_move(v->layout, LAYOUT_EXISTING, from, to));
}

// The best replica has the size that evens out bytes together with counts, within a quarter of the giver's
// mean. The best leader to change is one that changes anyway.
static int64_t cost_of(const struct leveler *v, const struct layout_partition *p, int32_t from, int32_t to)
{
    const struct layout *l = v->layout;
    if (v->measure == LAYOUT_LEADERS)
        return p->input->replicas.ids[0] == l->in->brokers[from].id;
    int32_t gap = load(v, from) - load(v, to);
    int64_t ideal = (l->brokers[from].bytes - l->brokers[to].bytes) / (gap > 2 ? gap : 2);
    int64_t tolerance = l->brokers[from].bytes / load(v, from) / 4;
    return llabs(p->size - ideal) / (tolerance + 1);
}

// How much more the taker than the giver has to do with the partition's other brokers already.
static int64_t crowding_of(const struct leveler *v, const struct layout_partition *p, int32_t from,
                           int32_t to)
{
    const struct layout *l = v->layout;
    if (v->measure == LAYOUT_REPLICAS)
        return layout_sharing(l, p, to, from) - layout_sharing(l, p, from, from);
    int64_t sum = 0;
    for (const struct layout_replica *r = p->replicas; r < p->replicas + p->count; r++)
        if (r->broker != from && r->broker != to)
            sum += l->brokers[to].followers[r->broker] - l->brokers[from].followers[r->broker];
    return sum;
}

static bool is_better(struct candidate a, struct candidate b)
{
    if (a.topic_excess != b.topic_excess)
        return a.topic_excess > b.topic_excess;
    return a.cost != b.cost ? a.cost < b.cost : a.crowding < b.crowding;
}

static void search_holding(struct leveler *v, enum layout_origin origin, int32_t from, int32_t to,
                           struct candidate *best)
{
    struct layout_holding *h = &v->layout->brokers[from].holdings[origin];
    for (int32_t seen = 0; seen < h->count && (seen < v->sample || !best->partition); seen++) {
        h->cursor = (int32_t)(((uint32_t)h->cursor + SAMPLE_STRIDE) % (uint32_t)h->count);
        struct layout_partition *p = h->items[h->cursor];
        if (!may_pass(v, p, from, to))
            continue;
        int32_t excess =
            layout_topic_load(p->topic, v->measure, from) - layout_topic_load(p->topic, v->measure, to);
        struct candidate next = {p, excess, cost_of(v, p, from, to), crowding_of(v, p, from, to)};
        if (!best->partition || is_better(next, *best))
            *best = next;
    }
}

static bool pass_one(struct leveler *v, int32_t from, int32_t to)
{
    struct candidate best = {0};
    if (v->measure == LAYOUT_LEADERS) {
        search_holding(v, LAYOUT_EXISTING, from, to, &best);
        search_holding(v, LAYOUT_PLANNED, from, to, &best);
        search_holding(v, LAYOUT_HELD, from, to, &best);
        if (best.partition)
            layout_set_leader(v->layout, best.partition, to);
        return best.partition != NULL;
    }
    if (layout_any_may_move(v->layout, LAYOUT_PLANNED, from, to))
        search_holding(v, LAYOUT_PLANNED, from, to, &best);
    if (!best.partition && v->may_copy)
        search_holding(v, LAYOUT_EXISTING, from, to, &best);
    if (best.partition)
        layout_move(v->layout, best.partition, from, to);
    return best.partition != NULL;
}

// Returns the end of the shortest chain from `giver`, linked by `previous`, or settles all that it reaches.
static int32_t find_taker(struct leveler *v, int32_t giver)
{
    for (int32_t b = 0; b < v->brokers; b++)
        v->previous[b] = LAYOUT_NONE;
    v->previous[giver] = v->queue[0] = giver;
    int32_t reached = 1, taker = LAYOUT_NONE;
    int64_t lowest = level(v, giver, -1) + 1;
    for (int32_t next = 0; next < reached && taker == LAYOUT_NONE; next++) {
        for (int32_t b = 0; b < v->brokers; b++) {
            if (v->settled[b] || v->previous[b] != LAYOUT_NONE || !can_pass(v, v->queue[next], b))
                continue;
            v->previous[b] = v->queue[next];
            v->queue[reached++] = b;
            if (level(v, b, 1) < lowest) {
                lowest = level(v, b, 1);
                taker = b;
            }
        }
    }
    for (int32_t i = 0; taker == LAYOUT_NONE && i < reached; i++)
        v->settled[v->queue[i]] = true;
    return taker;
}

// False if the chain broke because two of its links needed the same partition. A link that turns out to be
// blocked ends the chain too, but no later search takes it.
static bool pass_along(struct leveler *v, int32_t giver, int32_t taker)
{
    for (int32_t to = taker; to != giver; to = v->previous[to]) {
        if (!can_pass(v, v->previous[to], to))
            return false;
        if (!pass_one(v, v->previous[to], to))
            return *blocked(v, v->previous[to], to) = true;
    }
    return true;
}

// Of equally full brokers, one that can give for free comes first.
static int32_t fullest(const struct leveler *v)
{
    int32_t found = LAYOUT_NONE;
    int64_t highest = INT64_MIN;
    for (int32_t b = 0; b < v->brokers; b++) {
        int64_t rank = 2 * level(v, b, -1) + (v->layout->brokers[b].holdings[LAYOUT_PLANNED].count > 0);
        if (!v->settled[b] && rank > highest) {
            highest = rank;
            found = b;
        }
    }
    return found;
}

void layout_level_counts(struct layout *l, enum layout_measure measure, bool may_copy)
{
    size_t room = (size_t)l->in->brokers_count + 1;
    struct leveler v = {.layout = l,
                        .measure = measure,
                        .may_copy = may_copy,
                        .brokers = l->in->brokers_count,
                        .sample = SAMPLE_MIN + SAMPLE_BUDGET / (l->in->partitions_count + 1),
                        .settled = arena_alloc(l->arena, room * sizeof(bool)),
                        .blocked = arena_zalloc(l->arena, room * room * sizeof(bool)),
                        .previous = arena_alloc(l->arena, room * sizeof(int32_t)),
                        .queue = arena_alloc(l->arena, room * sizeof(int32_t))};
    for (int32_t b = 0; b < v.brokers; b++)
        v.settled[b] = !l->brokers[b].open;
    // Each whole chain lowers the sum of squared loads and no broken one raises it, so this ends.
    int32_t broken_chains = 0;
    for (int32_t giver; (giver = fullest(&v)) != LAYOUT_NONE;) {
        int32_t taker = find_taker(&v, giver);
        if (taker != LAYOUT_NONE && !pass_along(&v, giver, taker) && ++broken_chains > v.brokers)
            v.settled[giver] = true;
    }
}
