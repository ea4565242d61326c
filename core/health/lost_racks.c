// SPDX-License-Identifier: Apache-2.0
// Replaces the findings about single brokers by one about their rack.
#include "core/health/lost_racks.h"

#include <stdlib.h>

static const struct problem_type rack_down = {
    "broker_down",
    SEVERITY_FAILING,
    "brokers",
    "{detail} is down",
    "{detail} are down",
    "bring back the rack's power or network, and restart no other broker. If it is gone for good, add "
    "brokers and use kraft-admin autopilot confirm; 'kraft-admin autopilot' says what that waits for"};
static const struct problem_type rack_unreachable = {
    "broker_unreachable",
    SEVERITY_FAILING,
    "brokers",
    "{detail} does not answer",
    "{detail} do not answer",
    "check the rack's power, and the network between it and here; 'kraft-admin cluster' has its addresses"};

const struct lost_rack *finding_lost_rack(const struct finding *f)
{
    return f->type == &rack_down || f->type == &rack_unreachable ? (const struct lost_rack *)f : NULL;
}

static int by_rack(const void *left, const void *right)
{
    const struct racked_broker *a = left;
    const struct racked_broker *b = right;
    int order = slice_compare(a->rack, b->rack);
    return order ? order : (a->id > b->id) - (a->id < b->id);
}

static bool has_one_up(const struct racked_broker *brokers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (brokers[i].state == RACK_STATE_UP)
            return true;
    return false;
}

// It goes before the other findings of its severity, which mostly follow from it.
static void add_rack(struct problems *list, const struct racked_broker *brokers, size_t count,
                     enum rack_state state)
{
    struct lost_rack rack = {.name = brokers->rack,
                             .brokers = broker_list_create(list->arena, (int32_t)count)};
    const char *ids = "";
    for (const struct racked_broker *b = brokers; b < brokers + count; b++) {
        if (b->state != state)
            continue;
        if (rack.brokers.count < PROBLEM_DETAILS_MAX)
            ids = arena_printf(list->arena, "%s%s%d", ids, *ids ? ", " : "", b->id);
        rack.brokers.ids[rack.brokers.count++] = b->id;
    }
    if (rack.brokers.count == 0)
        return;
    if (rack.brokers.count > PROBLEM_DETAILS_MAX)
        ids = arena_printf(list->arena, "%s and %d more", ids, rack.brokers.count - PROBLEM_DETAILS_MAX);
    struct finding **link = &list->first;
    while (*link && ((*link)->type->severity < SEVERITY_FAILING || finding_lost_rack(*link)))
        link = &(*link)->next;
    rack.finding = (struct finding){
        .next = *link,
        .type = state == RACK_STATE_DOWN ? &rack_down : &rack_unreachable,
        .subject = OF_NODE(rack.brokers.ids[0]),
        .count = rack.brokers.count,
        .detail = arena_printf(list->arena, "rack " SLICE_FMT " is %s: broker%s %s", SLICE_ARG(rack.name),
                               state == RACK_STATE_DOWN ? "lost" : "out of reach",
                               rack.brokers.count == 1 ? "" : "s", ids)};
    *link = arena_dup(list->arena, &rack, sizeof rack);
}

// A list holds only so many findings of one problem, and counts the rest in the last. So the brokers outside
// the lost racks are counted anew.
static void drop_singles(struct problems *list, struct broker_list lost, const struct racked_broker *brokers,
                         size_t count)
{
    const struct problem_type *down = &problem_types[PROBLEM_BROKER_DOWN];
    const struct problem_type *unreachable = &problem_types[PROBLEM_BROKER_UNREACHABLE];
    for (struct finding **link = &list->first, *f; (f = *link);) {
        bool is_single = f->type == down || f->type == unreachable;
        f->count = is_single ? 1 : f->count;
        if (is_single && broker_list_has(lost, f->subject.node))
            *link = f->next;
        else
            link = &f->next;
    }
    for (const struct racked_broker *b = brokers; b < brokers + count; b++)
        if (b->state != RACK_STATE_UP && !broker_list_has(lost, b->id))
            problems_merge(list, &(struct finding){.type = b->state == RACK_STATE_DOWN ? down : unreachable,
                                                   .subject = OF_NODE(b->id),
                                                   .count = 1,
                                                   .detail = ""});
}

void problems_fold_racks(struct problems *list, struct racked_broker *brokers, size_t count)
{
    if (!has_one_up(brokers, count))
        return;
    qsort(brokers, count, sizeof *brokers, by_rack);
    struct broker_list lost = broker_list_create(list->arena, (int32_t)count);
    for (size_t at = 0, size; at < count; at += size) {
        const struct racked_broker *rack = &brokers[at];
        for (size = 1; at + size < count && slice_equal(rack[size].rack, rack->rack);)
            size++;
        if (size == 1 || rack->rack.len == 0 || has_one_up(rack, size))
            continue;
        add_rack(list, rack, size, RACK_STATE_DOWN);
        add_rack(list, rack, size, RACK_STATE_UNREACHABLE);
        for (size_t i = 0; i < size; i++)
            lost.ids[lost.count++] = rack[i].id;
    }
    if (lost.count > 0)
        drop_singles(list, lost, brokers, count);
}
