// SPDX-License-Identifier: Apache-2.0
// Keeps the numbers of partitions even over a leader's lanes, and its lanes on different loops.
#include "core/server/fetcher/fetcher_routes.h"

#include "core/base/loop_placement.h"
#include "core/base/mem.h"

struct lane {
    size_t partitions;
    unsigned loop; // while it has any
};

struct leader {
    broker_id id;
    struct fetcher_load load;
    size_t partitions;
    unsigned lanes_count;
    struct lane lanes[];
};

struct route {
    struct partition_key key;
    struct leader *leader;
    unsigned lane;
};

void fetcher_routes_init(struct fetcher_routes *r, struct node_loop *const *loops, unsigned count,
                         unsigned fixed_width)
{
    *r = (struct fetcher_routes){
        .loops = (struct node_loop **)mem_dup((const void *)loops, count * sizeof(void *)),
        .loops_count = count,
        .fixed_width = fixed_width};
    hmap_init(&r->leaders, HMAP_U64);
    hmap_init(&r->partitions, HMAP_SLICE);
}

static void free_all(struct hmap *map)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(map, &at)) != NULL;)
        mem_free(slot->value);
    hmap_fini(map);
}

void fetcher_routes_fini(struct fetcher_routes *r)
{
    free_all(&r->partitions);
    free_all(&r->leaders);
    mem_free((void *)r->loops);
}

static struct lane_id id_of(const struct route *route)
{
    return (struct lane_id){route->leader->id, route->lane, route->leader->lanes[route->lane].loop};
}

bool fetcher_routes_find(const struct fetcher_routes *r, const struct partition_key *key, struct lane_id *out)
{
    const struct route *route = hmap_get(&r->partitions, partition_key_bytes(key));
    if (route)
        *out = id_of(route);
    return route != NULL;
}

static struct leader *leader_of(struct fetcher_routes *r, broker_id id)
{
    struct leader *l = hmap_get_u64(&r->leaders, (uint64_t)id);
    if (l)
        return l;
    unsigned count = r->fixed_width > 0 ? r->fixed_width : r->loops_count;
    l = mem_zalloc(sizeof *l + count * sizeof *l->lanes);
    l->id = id;
    l->lanes_count = count;
    l->load.width = r->fixed_width > 0 ? r->fixed_width : 1;
    (void)hmap_put_u64(&r->leaders, (uint64_t)id, l);
    return l;
}

static bool has_lane_on(const struct leader *l, unsigned loop)
{
    for (unsigned i = 0; i < l->lanes_count; i++)
        if (l->lanes[i].partitions > 0 && l->lanes[i].loop == loop)
            return true;
    return false;
}

// Among the loops without a lane of this leader, or else among all.
static unsigned place_lane(const struct fetcher_routes *r, const struct leader *l)
{
    struct node_loop **vacant = (struct node_loop **)mem_calloc(r->loops_count, sizeof(void *));
    unsigned count = 0, loop = 0;
    for (unsigned i = 0; i < r->loops_count; i++)
        if (!has_lane_on(l, i))
            vacant[count++] = r->loops[i];
    struct node_loop *chosen =
        count > 0 ? vacant[loop_claim(vacant, count)] : r->loops[loop_claim(r->loops, r->loops_count)];
    mem_free((void *)vacant);
    while (r->loops[loop] != chosen)
        loop++;
    return loop;
}

struct lane_id fetcher_routes_add(struct fetcher_routes *r, const struct partition_key *key, broker_id leader)
{
    struct leader *l = leader_of(r, leader);
    struct route *route = mem_alloc(sizeof *route);
    *route = (struct route){.key = *key, .leader = l};
    for (unsigned i = 1; i < l->load.width; i++)
        if (l->lanes[i].partitions < l->lanes[route->lane].partitions)
            route->lane = i;
    struct lane *lane = &l->lanes[route->lane];
    if (lane->partitions == 0)
        lane->loop = place_lane(r, l);
    lane->partitions++;
    l->partitions++;
    (void)hmap_put(&r->partitions, partition_key_bytes(&route->key), route);
    return id_of(route);
}

void fetcher_routes_remove(struct fetcher_routes *r, const struct partition_key *key)
{
    struct route *route = hmap_remove(&r->partitions, partition_key_bytes(key));
    struct leader *l = route->leader;
    if (--l->lanes[route->lane].partitions == 0)
        loop_release(r->loops[l->lanes[route->lane].loop]);
    if (--l->partitions == 0)
        mem_free(hmap_remove_u64(&r->leaders, (uint64_t)l->id));
    mem_free(route);
}

void fetcher_routes_report(struct fetcher_routes *r, broker_id leader, const struct fetcher_report *report,
                           mono_us now)
{
    struct leader *l = hmap_get_u64(&r->leaders, (uint64_t)leader);
    if (l && r->fixed_width == 0)
        fetcher_load_review(&l->load, report, r->loops_count, now);
}

size_t fetcher_routes_surplus(const struct fetcher_routes *r, struct lane_id id)
{
    const struct leader *l = hmap_get_u64(&r->leaders, (uint64_t)id.leader);
    if (!l)
        return 0;
    size_t share = id.lane < l->load.width ? (l->partitions + l->load.width - 1) / l->load.width : 0;
    return l->lanes[id.lane].partitions > share ? l->lanes[id.lane].partitions - share : 0;
}
