// SPDX-License-Identifier: Apache-2.0
// The planner's working copy of the cluster: building it and keeping its counters right.
#include "core/planner/planner_layout.h"

#include "core/base/assert.h"

#define SMALL_TOPIC_PARTITIONS 8 // below this a topic is cheaper to count than to keep a table for
#define EQUAL_DISKS_PERCENT 90   // a disk with this share of the largest counts as its equal
#define ROOM_UNLIMITED (INT64_MAX / 2)

static int32_t *counters(struct layout *l, int32_t count)
{
    return arena_zalloc(l->arena, (size_t)count * sizeof(int32_t));
}

int32_t layout_broker_index(const struct layout *l, broker_id id)
{
    int32_t low = 0;
    for (int32_t left = l->in->brokers_count; left > 1; left -= left / 2) // a binary search without branches
        low += l->in->brokers[low + left / 2].id <= id ? left / 2 : 0;
    MUST(l->in->brokers[low].id == id);
    return low;
}

static void count_load(struct layout *l, const struct layout_partition *p, enum layout_measure measure,
                       int32_t broker, int32_t sign)
{
    l->brokers[broker].load[measure] += sign;
    if (p->topic->load[measure])
        p->topic->load[measure][broker] += sign;
}

int32_t layout_topic_load(const struct layout_topic *t, enum layout_measure measure, int32_t broker)
{
    if (t->load[measure])
        return t->load[measure][broker];
    int32_t load = 0;
    for (const struct layout_partition *p = t->partitions; p < t->partitions + t->count; p++)
        load += measure == LAYOUT_LEADERS ? p->leader == broker : layout_holds(p, broker);
    return load;
}

// Adds (+1) or withdraws (-1) the partition's share of the counters behind layout_any_may_move and
// layout_sharing.
static void count_barred(struct layout *l, const struct layout_partition *p, int32_t sign)
{
    for (int32_t i = 0; i < p->count; i++) {
        const struct layout_replica *own = &p->replicas[i];
        struct layout_holding *h = &l->brokers[own->broker].holdings[own->origin];
        int32_t in_own_rack = layout_in_rack(p, own->rack);
        for (int32_t k = 0; k < p->count; k++) {
            const struct layout_replica *other = &p->replicas[k];
            l->brokers[own->broker].shared[other->broker] += sign;
            if (other->rack == own->rack || layout_in_rack(p, other->rack) < in_own_rack)
                h->barred_from_broker[other->broker] += sign;
            else if (layout_first_in_rack(p, k))
                h->barred_from_rack[other->rack] += sign;
        }
    }
}

static void attach(struct layout *l, struct layout_partition *p, int32_t broker)
{
    bool exists = broker_list_has(p->input->replicas, l->in->brokers[broker].id);
    enum layout_origin origin = !exists                      ? LAYOUT_PLANNED
                                : p->freedom == PLANNER_FREE ? LAYOUT_EXISTING
                                                             : LAYOUT_HELD;
    struct layout_holding *h = &l->brokers[broker].holdings[origin];
    if (h->count == h->capacity) {
        h->capacity = 2 * h->capacity + 16;
        struct layout_partition **items = arena_alloc(l->arena, (size_t)h->capacity * sizeof(void *));
        for (int32_t i = 0; i < h->count; i++)
            items[i] = h->items[i];
        h->items = items;
    }
    p->replicas[p->count++] = (struct layout_replica){broker, l->brokers[broker].rack, h->count, origin};
    h->items[h->count++] = p;
    l->brokers[broker].bytes += p->size;
    *l->brokers[broker].room -= exists ? 0 : p->size;
    count_load(l, p, LAYOUT_REPLICAS, broker, 1);
}

static struct layout_replica *replica_on(struct layout_partition *p, int32_t broker)
{
    struct layout_replica *r = p->replicas;
    while (r->broker != broker)
        r++;
    return r;
}

static void detach(struct layout *l, struct layout_partition *p, int32_t broker)
{
    MUST(layout_holds(p, broker));
    struct layout_replica *r = replica_on(p, broker);
    struct layout_holding *h = &l->brokers[broker].holdings[r->origin];
    h->items[r->position] = h->items[--h->count];
    replica_on(h->items[r->position], broker)->position = r->position;
    *l->brokers[broker].room += r->origin == LAYOUT_PLANNED ? p->size : 0;
    *r = p->replicas[--p->count];
    l->brokers[broker].bytes -= p->size;
    count_load(l, p, LAYOUT_REPLICAS, broker, -1);
}

void layout_move(struct layout *l, struct layout_partition *p, int32_t from, int32_t to)
{
    MUST(p->leader == LAYOUT_NONE);
    count_barred(l, p, -1);
    if (from != LAYOUT_NONE)
        detach(l, p, from);
    if (to != LAYOUT_NONE)
        attach(l, p, to);
    count_barred(l, p, 1);
}

static void count_leader(struct layout *l, const struct layout_partition *p, int32_t sign)
{
    count_load(l, p, LAYOUT_LEADERS, p->leader, sign);
    l->brokers[p->leader].traffic += sign * p->input->traffic;
    for (int32_t i = 0; p->freedom != PLANNER_FIXED && i < p->count; i++)
        l->brokers[p->leader].followers[p->replicas[i].broker] += sign;
}

void layout_set_leader(struct layout *l, struct layout_partition *p, int32_t broker)
{
    if (p->leader != LAYOUT_NONE)
        count_leader(l, p, -1);
    p->leader = broker;
    count_leader(l, p, 1);
}

// Brokers are equal unless all that take replicas have told their capacity.
static void weigh_brokers(struct layout *l)
{
    int64_t largest = 0;
    bool known = true;
    for (const struct planner_broker *b = l->in->brokers; b < l->in->brokers + l->in->brokers_count; b++) {
        known = known && (b->role != PLANNER_OPEN || b->capacity > 0);
        if (b->role == PLANNER_OPEN && b->capacity > largest)
            largest = b->capacity;
    }
    for (int32_t i = 0; i < l->in->brokers_count; i++) {
        const struct planner_broker *b = &l->in->brokers[i];
        double share = known && largest > 0 ? (double)b->capacity / (double)largest : 1;
        int32_t weight = 100 * share >= EQUAL_DISKS_PERCENT
                             ? LAYOUT_WEIGHT_MAX
                             : (int32_t)(2 * LAYOUT_WEIGHT_MAX * share + 1) / 2;
        l->brokers[i].weight = weight > 0 ? weight : 1;
        l->brokers[i].own_room = b->capacity > 0 ? b->room : ROOM_UNLIMITED;
        int32_t first = b->disk ? 0 : i;
        while (l->in->brokers[first].disk != b->disk)
            first++;
        l->brokers[i].room = &l->brokers[first].own_room;
    }
}

static void init_brokers(struct layout *l)
{
    int32_t count = l->in->brokers_count;
    l->brokers = arena_zalloc(l->arena, (size_t)count * sizeof *l->brokers + 1);
    for (int32_t i = 0; i < count; i++) {
        int32_t first = 0;
        while (!slice_equal(l->in->brokers[first].rack, l->in->brokers[i].rack))
            first++;
        l->brokers[i].rack = first < i ? l->brokers[first].rack : l->racks_count++;
        l->brokers[i].open = l->in->brokers[i].role == PLANNER_OPEN;
    }
    for (struct layout_broker *b = l->brokers; b < l->brokers + count; b++) {
        b->followers = counters(l, count);
        b->shared = counters(l, count);
        b->successors = counters(l, count);
        for (int origin = 0; origin < LAYOUT_ORIGINS; origin++) {
            b->holdings[origin].barred_from_rack = counters(l, l->racks_count);
            b->holdings[origin].barred_from_broker = counters(l, count);
        }
    }
}

static void init_partitions(struct layout *l)
{
    l->partitions = arena_alloc(l->arena, (size_t)l->in->partitions_count * sizeof *l->partitions + 1);
    struct layout_topic *topic = NULL;
    for (int32_t i = 0; i < l->in->partitions_count; i++) {
        struct planner_partition *in = &l->in->partitions[i];
        if (!topic || in->topic != in[-1].topic) {
            topic = arena_zalloc(l->arena, sizeof *topic);
            topic->partitions = &l->partitions[i];
        }
        if (++topic->count == SMALL_TOPIC_PARTITIONS)
            for (int measure = 0; measure < LAYOUT_MEASURES; measure++)
                topic->load[measure] = counters(l, l->in->brokers_count);
        int32_t wanted = in->factor < l->in->brokers_count ? in->factor : l->in->brokers_count;
        size_t room = (size_t)(wanted > in->replicas.count ? wanted : in->replicas.count);
        l->partitions[i] =
            (struct layout_partition){.replicas = arena_alloc(l->arena, room * sizeof(struct layout_replica)),
                                      .leader = LAYOUT_NONE,
                                      .successor = LAYOUT_NONE,
                                      .size = in->size,
                                      .freedom = in->freedom,
                                      .topic = topic,
                                      .input = in};
    }
}

void layout_init(struct layout *l, const struct planner_input *in, struct arena *arena)
{
    *l = (struct layout){.in = in, .arena = arena};
    init_brokers(l);
    weigh_brokers(l);
    init_partitions(l);
    for (struct layout_partition *p = l->partitions; p < l->partitions + in->partitions_count; p++) {
        for (int32_t k = 0; k < p->input->replicas.count; k++)
            attach(l, p, layout_broker_index(l, p->input->replicas.ids[k]));
        count_barred(l, p, 1);
    }
}
