// SPDX-License-Identifier: Apache-2.0
// The planner's phases: required changes, racks, replica counts, bytes, traffic, leaders.
//
// The scope says which of them a plan has. A drain evens out counts only if they were even before.
// - Required changes: a new replica goes to the rack that has fewest of the partition, then to the emptiest
//   broker. A shrinking partition drops out-of-sync replicas first.
// - Racks: replicas that share one are spread out, if every broker has a rack. No later phase makes that
//   worse.
// - Counts: brokers end within one of each other. The candidate that best spreads its topic moves, then the
//   one whose size fits, then the one whose other brokers share least with the taker.
// - Bytes: brokers that differ by more than 20 % and 64 MiB swap replicas.
// - Traffic: a busy broker passes preferred leaders to their followers.
// - Leaders: preferred leaders are evened out like counts, which copies nothing.
// - Successors: the partitions that change get second replicas that spread their leader's load.
#include <stdlib.h>

#include "core/planner/planner_layout.h"

#define RANK_KEYS 6

// The broker with the lowest keys so far, compared in order.
struct choice {
    int32_t broker;          // LAYOUT_NONE before the first
    int64_t keys[RANK_KEYS]; // its keys
};

static void consider(struct choice *best, struct choice next)
{
    int key = 0;
    while (key < RANK_KEYS - 1 && next.keys[key] == best->keys[key])
        key++;
    if (best->broker == LAYOUT_NONE || next.keys[key] < best->keys[key])
        *best = next;
}

enum room_rule { WITHIN_ROOM, WITHIN_RESERVE, ANY_ROOM };

static bool may_take(const struct layout *l, const struct layout_partition *p, int32_t to,
                     enum room_rule rule)
{
    if (rule == WITHIN_ROOM)
        return layout_fits(l, p, to);
    return layout_admits(l, p, to) &&
           (rule == ANY_ROOM || layout_has_room(l, p, to, l->in->brokers[to].reserve));
}

// The best broker for one more replica; LAYOUT_NONE if no broker can take one.
static int32_t best_taker(const struct layout *l, const struct layout_partition *p, enum room_rule rule)
{
    struct choice best = {.broker = LAYOUT_NONE};
    for (int32_t i = 0; i < l->in->brokers_count; i++) {
        const struct layout_broker *b = &l->brokers[i];
        // A better rack outweighs a broker's reluctance, and that the use of the reserve.
        int64_t place =
            4 * layout_in_rack(p, b->rack) + 2 * layout_is_reluctant(l, p, i) + (p->size > *b->room);
        int64_t fill = layout_fill(l, i, 1);
        bool beaten = best.broker != LAYOUT_NONE &&
                      (place > best.keys[0] || (place == best.keys[0] && fill > best.keys[1]));
        if (b->open && !beaten && !layout_holds(p, i) && may_take(l, p, i, rule))
            consider(&best, (struct choice){i,
                                            {place, fill, layout_topic_load(p->topic, LAYOUT_REPLICAS, i),
                                             l->in->brokers[i].other_replicas,
                                             layout_sharing(l, p, i, LAYOUT_NONE), b->bytes}});
    }
    return best.broker;
}

// The replica that a shrinking partition misses least.
static int32_t most_dispensable(const struct layout *l, const struct layout_partition *p)
{
    struct choice best = {.broker = LAYOUT_NONE};
    for (const struct layout_replica *r = p->replicas; r < p->replicas + p->count; r++) {
        const struct planner_broker *b = &l->in->brokers[r->broker];
        consider(&best, (struct choice){r->broker,
                                        {broker_list_has(p->input->isr, b->id), -layout_in_rack(p, r->rack),
                                         !b->reluctant, -l->brokers[r->broker].load[LAYOUT_REPLICAS],
                                         b->id == p->input->replicas.ids[0], -b->other_replicas}});
    }
    return best.broker;
}

// Named racks that the partition has a replica in.
static int32_t racks_spanned(const struct layout *l, const struct layout_partition *p)
{
    int32_t racks = 0;
    for (int32_t i = 0; i < p->count; i++)
        racks += layout_first_in_rack(p, i) && !slice_is_null(l->in->brokers[p->replicas[i].broker].rack);
    return racks;
}

// Gives the partition its present replicas back.
static void restore(struct layout *l, struct layout_partition *p)
{
    while (p->count > 0)
        layout_move(l, p, p->replicas[p->count - 1].broker, LAYOUT_NONE);
    for (int32_t i = 0; i < p->input->replicas.count; i++)
        layout_move(l, p, LAYOUT_NONE, layout_broker_index(l, p->input->replicas.ids[i]));
}

// Drops the replicas on draining brokers and on `leaving` (may be LAYOUT_NONE), and reaches the wanted
// number.
static enum planner_obstacle rebuild(struct layout *l, struct layout_partition *p, int32_t leaving,
                                     enum room_rule rule)
{
    int32_t count = p->count, factor = p->input->factor > 0 ? p->input->factor : count,
            racks = racks_spanned(l, p);
    for (int32_t i = p->count - 1; i >= 0; i--)
        if (p->replicas[i].broker == leaving ||
            l->in->brokers[p->replicas[i].broker].role == PLANNER_DRAINING)
            layout_move(l, p, p->replicas[i].broker, LAYOUT_NONE);
    while (p->count > factor)
        layout_move(l, p, most_dispensable(l, p), LAYOUT_NONE);
    while (p->count < factor) {
        int32_t taker = best_taker(l, p, rule);
        if (taker == LAYOUT_NONE)
            return PLANNER_TOO_FEW_BROKERS;
        layout_move(l, p, LAYOUT_NONE, taker);
    }
    bool narrower = factor >= count && racks > 1 && racks_spanned(l, p) < racks;
    return narrower && !l->in->allow_fewer_racks ? PLANNER_TOO_FEW_RACKS : PLANNER_FEASIBLE;
}

// Changes nothing if there is an obstacle. That is a lack of room if larger disks would remove it.
static enum planner_obstacle make_required_changes(struct layout *l, struct layout_partition *p,
                                                   int32_t leaving)
{
    if (rebuild(l, p, leaving, WITHIN_RESERVE) == PLANNER_FEASIBLE)
        return PLANNER_FEASIBLE;
    restore(l, p);
    enum planner_obstacle obstacle = rebuild(l, p, leaving, ANY_ROOM);
    restore(l, p);
    return obstacle == PLANNER_FEASIBLE ? PLANNER_NO_ROOM : obstacle;
}

static void replace_one_leaving(struct layout *l, struct layout_partition *p)
{
    for (int32_t i = 0; i < p->input->leaving.count && (i == 0 || p->input->obstacle != PLANNER_FEASIBLE);
         i++)
        p->input->obstacle = make_required_changes(l, p, layout_broker_index(l, p->input->leaving.ids[i]));
}

static int larger_first(const void *a, const void *b)
{
    const struct layout_partition *x = *(struct layout_partition *const *)a,
                                  *y = *(struct layout_partition *const *)b;
    return x->size != y->size ? (x->size < y->size) - (x->size > y->size) : (x > y) - (x < y);
}

// Takes the largest replicas that do not exceed the excess, and then the smallest of the others.
static void relieve(struct layout *l, int32_t broker)
{
    const struct layout_holding *h = &l->brokers[broker].holdings[LAYOUT_EXISTING];
    struct layout_partition **order = arena_alloc(l->arena, ((size_t)h->count + 1) * sizeof(void *));
    int32_t count = 0;
    for (int32_t i = 0; i < h->count; i++)
        if (h->items[i]->size > 0 && broker_list_has(h->items[i]->input->leaving, l->in->brokers[broker].id))
            order[count++] = h->items[i];
    qsort(order, (size_t)count, sizeof(void *), larger_first);
    int64_t excess = l->in->brokers[broker].excess;
    for (int32_t step = 0; step < 2 * count && excess > 0; step++) {
        struct layout_partition *p = order[step < count ? step : 2 * count - 1 - step];
        bool changed = false;
        for (int32_t i = 0; i < p->count; i++)
            changed = changed || p->replicas[i].origin == LAYOUT_PLANNED;
        if (changed || p->input->obstacle != PLANNER_FEASIBLE || (step < count && p->size > excess))
            continue;
        p->input->obstacle = make_required_changes(l, p, broker);
        excess -= p->input->obstacle == PLANNER_FEASIBLE ? p->size : 0;
    }
}

// Moves a replica from the partition's most crowded rack to one that has at least two fewer, if there is one.
static bool widen(struct layout *l, struct layout_partition *p)
{
    struct choice giver = {.broker = LAYOUT_NONE};
    for (const struct layout_replica *r = p->replicas; r < p->replicas + p->count; r++)
        if (l->brokers[r->broker].open && layout_in_rack(p, r->rack) > 1)
            consider(&giver, (struct choice){r->broker,
                                             {-layout_in_rack(p, r->rack),
                                              -l->brokers[r->broker].load[LAYOUT_REPLICAS]}});
    int32_t taker = giver.broker == LAYOUT_NONE || p->freedom != PLANNER_FREE ? LAYOUT_NONE
                                                                              : best_taker(l, p, WITHIN_ROOM);
    if (taker == LAYOUT_NONE || layout_in_rack(p, l->brokers[taker].rack) + 2 > -giver.keys[0])
        return false;
    layout_move(l, p, giver.broker, taker);
    return true;
}

// Only when every broker names its rack: one that lacks broker.rack by mistake must not attract a replica of
// every partition.
static void spread_over_racks(struct layout *l)
{
    for (int32_t b = 0; b < l->in->brokers_count; b++)
        if (l->brokers[b].open && slice_is_null(l->in->brokers[b].rack))
            return;
    for (int32_t i = 0; l->racks_count > 1 && i < l->in->partitions_count;)
        if (!widen(l, &l->partitions[i]))
            i++;
}

// No open broker could give a replica to another without ending up emptier.
static bool counts_are_even(const struct layout *l)
{
    int64_t low = INT64_MAX, high = INT64_MIN;
    for (int32_t b = 0; b < l->in->brokers_count; b++) {
        if (l->brokers[b].open && layout_fill(l, b, 1) < low)
            low = layout_fill(l, b, 1);
        if (l->brokers[b].open && layout_fill(l, b, -1) > high)
            high = layout_fill(l, b, -1);
    }
    return high < low;
}

// Preferred leaders that keep their replica stay; the other partitions fill the gaps.
static void choose_leaders(struct layout *l)
{
    struct layout_partition *end = l->partitions + l->in->partitions_count;
    for (struct layout_partition *p = l->partitions; p < end; p++) {
        int32_t preferred = layout_broker_index(l, p->input->replicas.ids[0]);
        if (layout_holds(p, preferred))
            layout_set_leader(l, p, preferred);
    }
    for (struct layout_partition *p = l->partitions; p < end; p++) {
        if (p->leader != LAYOUT_NONE)
            continue;
        struct choice best = {.broker = LAYOUT_NONE};
        for (int32_t i = 0; i < p->count; i++) {
            int32_t b = p->replicas[i].broker;
            consider(&best, (struct choice){b,
                                            {!l->brokers[b].open, !layout_takes_leaders(l, b),
                                             l->brokers[b].traffic + p->input->traffic > l->traffic_ceiling,
                                             layout_topic_load(p->topic, LAYOUT_LEADERS, b),
                                             l->brokers[b].load[LAYOUT_LEADERS]}});
        }
        layout_set_leader(l, p, best.broker);
    }
}

// The leader, its successor, the replicas that stay in their old order, then the new ones.
static struct broker_list target_of(const struct layout *l, const struct layout_partition *p)
{
    struct broker_list target = broker_list_create(l->arena, p->count), old = p->input->replicas;
    target.ids[target.count++] = l->in->brokers[p->leader].id;
    if (p->successor != LAYOUT_NONE)
        target.ids[target.count++] = l->in->brokers[p->successor].id;
    for (int32_t i = 0; i < old.count; i++)
        if (!broker_list_has(target, old.ids[i]) && layout_holds(p, layout_broker_index(l, old.ids[i])))
            target.ids[target.count++] = old.ids[i];
    for (const struct layout_replica *r = p->replicas; r < p->replicas + p->count; r++)
        if (r->origin == LAYOUT_PLANNED && r->broker != p->leader && r->broker != p->successor)
            target.ids[target.count++] = l->in->brokers[r->broker].id;
    return target;
}

// Small replicas may have taken the only room for a large one. Then all are placed again, from the largest
// down.
static void pack_if_tight(struct layout *l)
{
    size_t count = (size_t)l->in->partitions_count, at = 0;
    while (at < count && l->in->partitions[at].obstacle != PLANNER_NO_ROOM)
        at++;
    if (at == count)
        return;
    struct layout_partition **order = arena_alloc(l->arena, count * sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        order[i] = &l->partitions[i];
        restore(l, order[i]);
    }
    qsort(order, count, sizeof(void *), larger_first);
    for (size_t i = 0; i < count; i++)
        order[i]->input->obstacle = make_required_changes(l, order[i], LAYOUT_NONE);
}

// Returns whether no partition has an obstacle. One that has is left out of the later phases.
static bool make_all_required_changes(struct layout *l)
{
    const struct planner_input *in = l->in;
    for (int32_t i = 0; i < in->partitions_count; i++) {
        in->partitions[i].obstacle = PLANNER_FEASIBLE;
        if (in->scope <= PLANNER_REBALANCE)
            in->partitions[i].obstacle = make_required_changes(l, &l->partitions[i], LAYOUT_NONE);
        else if (in->scope == PLANNER_REPLACE && in->partitions[i].urgent)
            replace_one_leaving(l, &l->partitions[i]);
    }
    if (in->scope <= PLANNER_REBALANCE)
        pack_if_tight(l);
    for (int32_t i = 0; in->scope == PLANNER_REPLACE && i < in->partitions_count; i++)
        if (!in->partitions[i].urgent)
            replace_one_leaving(l, &l->partitions[i]);
    for (int32_t b = 0; in->scope == PLANNER_RELIEVE && b < in->brokers_count; b++)
        if (in->brokers[b].excess > 0)
            relieve(l, b);
    bool feasible = true;
    for (struct layout_partition *p = l->partitions; p < l->partitions + in->partitions_count; p++) {
        if (p->input->obstacle == PLANNER_FEASIBLE)
            continue;
        feasible = false;
        p->freedom = PLANNER_FIXED;
        restore(l, p);
    }
    return feasible;
}

bool planner_run(const struct planner_input *in, struct arena *arena)
{
    struct layout l;
    layout_init(&l, in, arena);
    layout_bound_traffic(&l);
    enum planner_scope scope = in->scope;
    bool keep_even = scope == PLANNER_KEEP_BALANCE && counts_are_even(&l);
    bool feasible = make_all_required_changes(&l);
    if (scope == PLANNER_REBALANCE || scope == PLANNER_RACKS)
        spread_over_racks(&l);
    layout_level_counts(&l, LAYOUT_REPLICAS, false);
    if (scope == PLANNER_REBALANCE || scope == PLANNER_FILL || keep_even)
        layout_level_counts(&l, LAYOUT_REPLICAS, true);
    if (scope == PLANNER_REBALANCE)
        layout_level_bytes(&l);
    choose_leaders(&l);
    if (scope == PLANNER_KEEP_BALANCE || scope == PLANNER_REBALANCE || scope == PLANNER_TRAFFIC)
        layout_level_traffic(&l);
    if (scope <= PLANNER_REBALANCE || scope == PLANNER_FILL) {
        layout_level_counts(&l, LAYOUT_LEADERS, false);
        layout_choose_successors(&l);
    }
    for (int32_t i = 0; i < in->partitions_count; i++)
        in->partitions[i].target = target_of(&l, &l.partitions[i]);
    return feasible;
}
