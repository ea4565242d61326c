// SPDX-License-Identifier: Apache-2.0
// The goal of giving replicas back: partitions that healing has moved go home, once the cause is gone.
#include "core/autopilot/autopilot_goals.h"

static struct slice rack_of(const struct model *m, broker_id id)
{
    const struct model_broker *b = model_broker(m, id);
    return b ? b->summary->rack : SLICE_NULL;
}

static int32_t in_rack(const struct model *m, struct broker_list brokers, struct slice rack)
{
    int32_t count = 0;
    for (int32_t i = 0; i < brokers.count; i++)
        count += slice_equal(rack_of(m, brokers.ids[i]), rack);
    return count;
}

// The place in `to` of the stand-in that makes way for `taker`: one in its rack, else in the most crowded
// one.
static int32_t find_giver(const struct model *m, const struct model_partition *p, struct broker_list to,
                          broker_id taker)
{
    int32_t best = -1, most = 0;
    for (int32_t i = 0; i < to.count; i++) {
        struct slice rack = rack_of(m, to.ids[i]);
        int32_t crowd = slice_equal(rack, rack_of(m, taker)) ? INT32_MAX : in_rack(m, to, rack);
        if (!broker_list_has(p->home.replicas, to.ids[i]) && crowd > most) {
            most = crowd;
            best = i;
        }
    }
    return best;
}

// In the mode balance a rest would only leave it to filling, which copies as much and restores less.
static enum skip hindrance_of(const struct model *m, const struct model_partition *p)
{
    if (p->skip == SKIP_RESTING && !p->has_lost && autopilot_mode(m->d->image) == AUTOPILOT_BALANCE)
        return SKIP_NONE;
    return p->skip;
}

struct giving {
    struct model *m;
    bool *named; // by broker: a wait says why it gets nothing back
    struct skipped skipped;
};

// An operator who has taken replicas from the broker since then wants it to have no more.
static bool takes_back(struct giving *g, const struct model_partition *p, const struct model_broker *b)
{
    if (!b || !b->info || !b->watch->up)
        return false;
    if (!b->closed && b->shedding.offset < p->home.offset)
        return true;
    if (!g->named[b - g->m->brokers] && !b->shedding.emptied)
        autopilot__wait(g->m, "closed", false, "broker %d gets no replicas back: it %s", b->watch->id,
                        autopilot__why_spared(g->m, b));
    g->named[b - g->m->brokers] = true;
    return false;
}

// Puts one replica of the home back into `to`, unless something speaks against that.
static void give_back_one(struct giving *g, struct model_partition *p, struct broker_list to, broker_id id)
{
    struct model *m = g->m;
    struct model_broker *taker = model_broker(m, id);
    int32_t at = find_giver(m, p, to, id);
    if (at < 0 || !takes_back(g, p, taker))
        return;
    if (model_disk_room(m, taker->landing, m->optional_mark) < p->size) {
        autopilot__count_skip(&g->skipped, SKIP_HOME_FULL, p);
    } else if (hindrance_of(m, p) != SKIP_NONE) {
        autopilot__count_skip(&g->skipped, p->skip, p);
    } else {
        taker->landing->arriving += p->size;
        to.ids[at] = id;
    }
}

static void give_back(struct giving *g, struct model_partition *p)
{
    struct arena *arena = g->m->context.arena;
    struct broker_list home = p->home.replicas, to = broker_list_copy(arena, p->replicas);
    for (int32_t i = 0; i < home.count; i++)
        if (!broker_list_has(to, home.ids[i]))
            give_back_one(g, p, to, home.ids[i]);
    if (broker_list_equal(to, p->replicas))
        return;
    struct broker_list in_old_order = broker_list_minus(arena, home, broker_list_minus(arena, home, to));
    (void)autopilot__offer(g->m, p, AUTOPILOT_RETURN, broker_list_union(arena, in_old_order, to));
}

void autopilot__give_back(struct model *m)
{
    struct giving g = {.m = m, .named = arena_zalloc(m->context.arena, (size_t)m->brokers_count + 1)};
    for (struct model_partition *p = m->partitions; p < m->partitions + m->partitions_count; p++)
        if (p->home.replicas.count > 0)
            give_back(&g, p);
    (void)autopilot__report_skips(m, AUTOPILOT_RETURN, &g.skipped);
}
