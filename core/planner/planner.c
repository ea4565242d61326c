// SPDX-License-Identifier: Apache-2.0
// The planner's phases: required changes, racks, replica counts, bytes, leaders.
//
// Every plan has the first and the last phase. A rebalance has all, and a drain evens out counts if they were
// even before.
// - Required changes: a new replica goes to the rack that has fewest of the partition, then to the emptiest
//   broker. A shrinking partition drops out-of-sync replicas first.
// - Racks: replicas that share one are spread out, if every broker has a rack. No later phase makes that
//   worse.
// - Counts: brokers end within one of each other. The candidate that best spreads its topic moves, then the
//   one whose size fits best.
// - Bytes: brokers that differ by more than 20 % and 64 MiB swap replicas.
// - Leaders: preferred leaders are evened out like counts, which copies nothing.
#include "core/planner/planner_layout.h"

#define RANK_KEYS 5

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

// The best broker for one more replica; LAYOUT_NONE if no broker can take one.
static int32_t best_taker(const struct layout *l, const struct layout_partition *p)
{
    struct choice best = {.broker = LAYOUT_NONE};
    for (int32_t i = 0; i < l->in->brokers_count; i++) {
        const struct layout_broker *b = &l->brokers[i];
        int32_t in_rack = layout_in_rack(p, b->rack), load = b->load[LAYOUT_REPLICAS];
        bool beaten = best.broker != LAYOUT_NONE &&
                      (in_rack > best.keys[0] || (in_rack == best.keys[0] && load > best.keys[1]));
        if (b->open && !beaten && !layout_holds(p, i))
            consider(&best, (struct choice){i,
                                            {in_rack, load, layout_topic_load(p->topic, LAYOUT_REPLICAS, i),
                                             l->in->brokers[i].other_replicas, b->bytes}});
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
                                         -l->brokers[r->broker].load[LAYOUT_REPLICAS],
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

static enum planner_obstacle make_required_changes(struct layout *l, struct layout_partition *p)
{
    int32_t count = p->count, factor = p->input->factor > 0 ? p->input->factor : count,
            racks = racks_spanned(l, p);
    for (int32_t i = p->count - 1; i >= 0; i--)
        if (l->in->brokers[p->replicas[i].broker].role == PLANNER_DRAINING)
            layout_move(l, p, p->replicas[i].broker, LAYOUT_NONE);
    while (p->count > factor)
        layout_move(l, p, most_dispensable(l, p), LAYOUT_NONE);
    while (p->count < factor) {
        int32_t taker = best_taker(l, p);
        if (taker == LAYOUT_NONE)
            return PLANNER_TOO_FEW_BROKERS;
        layout_move(l, p, LAYOUT_NONE, taker);
    }
    bool narrower = factor >= count && racks > 1 && racks_spanned(l, p) < racks;
    return narrower && !l->in->allow_fewer_racks ? PLANNER_TOO_FEW_RACKS : PLANNER_FEASIBLE;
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
    int32_t taker = giver.broker == LAYOUT_NONE ? LAYOUT_NONE : best_taker(l, p);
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

static bool counts_are_even(const struct layout *l)
{
    int32_t low = INT32_MAX, high = 0;
    for (const struct layout_broker *b = l->brokers; b < l->brokers + l->in->brokers_count; b++) {
        if (b->open && b->load[LAYOUT_REPLICAS] < low)
            low = b->load[LAYOUT_REPLICAS];
        if (b->open && b->load[LAYOUT_REPLICAS] > high)
            high = b->load[LAYOUT_REPLICAS];
    }
    return high - low <= 1;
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
            consider(&best,
                     (struct choice){b,
                                     {!l->brokers[b].open, layout_topic_load(p->topic, LAYOUT_LEADERS, b),
                                      l->brokers[b].load[LAYOUT_LEADERS]}});
        }
        layout_set_leader(l, p, best.broker);
    }
}

// The leader, the replicas that stay in their old order, then the new ones.
static struct broker_list target_of(const struct layout *l, const struct layout_partition *p)
{
    struct broker_list target = broker_list_create(l->arena, p->count), old = p->input->replicas;
    target.ids[target.count++] = l->in->brokers[p->leader].id;
    for (int32_t i = 0; i < old.count; i++)
        if (old.ids[i] != target.ids[0] && layout_holds(p, layout_broker_index(l, old.ids[i])))
            target.ids[target.count++] = old.ids[i];
    for (const struct layout_replica *r = p->replicas; r < p->replicas + p->count; r++)
        if (r->origin == LAYOUT_PLANNED && r->broker != p->leader)
            target.ids[target.count++] = l->in->brokers[r->broker].id;
    return target;
}

bool planner_run(const struct planner_input *in, struct arena *arena)
{
    struct layout l;
    layout_init(&l, in, arena);
    bool keep_even = in->scope == PLANNER_KEEP_BALANCE && counts_are_even(&l), feasible = true;
    for (int32_t i = 0; i < in->partitions_count; i++) {
        in->partitions[i].target = in->partitions[i].replicas;
        in->partitions[i].obstacle = make_required_changes(&l, &l.partitions[i]);
        feasible = feasible && in->partitions[i].obstacle == PLANNER_FEASIBLE;
    }
    if (!feasible)
        return false;
    if (in->scope == PLANNER_REBALANCE)
        spread_over_racks(&l);
    layout_level_counts(&l, LAYOUT_REPLICAS, false);
    if (in->scope == PLANNER_REBALANCE || keep_even)
        layout_level_counts(&l, LAYOUT_REPLICAS, true);
    if (in->scope == PLANNER_REBALANCE)
        layout_level_bytes(&l);
    choose_leaders(&l);
    layout_level_counts(&l, LAYOUT_LEADERS, false);
    for (int32_t i = 0; i < in->partitions_count; i++)
        in->partitions[i].target = target_of(&l, &l.partitions[i]);
    return true;
}
