// SPDX-License-Identifier: Apache-2.0
// Reads and writes the marks of demoted brokers.
#include "core/metadata/demotion.h"

#include <stdio.h>

#include "core/base/broker_list.h"
#include "core/metadata/private_state.h"
#include "core/metadata/release.h"

#define ISR_MEMBERS_MIN 2

static const char *const state_names[DEMOTION_STATES] = {"none",        "returned", "rejoined", "probation",
                                                         "maintenance", "slow",     "hung"};
static const char *const resource_names[SLOW_RESOURCES] = {"network", "outbound", "disk", "processor",
                                                           "machine"};

const char *demotion_state_name(enum demotion_state state)
{
    return state_names[state];
}

const char *slow_resource_name(enum slow_resource resource)
{
    return resource_names[resource];
}

// 0 for a name of a later release.
static int take_name(struct slice *text, const char *const *names, int count)
{
    struct slice word = private_state_take_word(text);
    for (int i = 0; i < count; i++)
        if (slice_equal_str(word, names[i]))
            return i;
    return 0;
}

struct demotion demotion_of(const struct image *img, broker_id id)
{
    struct demotion d = {.state = DEMOTION_NONE};
    if (private_state_section(img, PRIVATE_DEMOTED)->entries_count == 0)
        return d;
    char key[16];
    (void)snprintf(key, sizeof key, "%d", id);
    struct slice text = private_state_get(img, PRIVATE_DEMOTED, slice_str(key));
    if (text.len == 0)
        return d;
    d.state = (enum demotion_state)take_name(&text, state_names, DEMOTION_STATES);
    d.cause.resource = (enum slow_resource)take_name(&text, resource_names, SLOW_RESOURCES);
    (void)uuid_parse(private_state_take_word(&text), &d.cause.dir);
    d.relapses = (int32_t)private_state_take_number(&text);
    d.epoch = private_state_take_number(&text);
    d.cause.took_ms = (int32_t)private_state_take_number(&text);
    d.cause.usual_ms = (int32_t)private_state_take_number(&text);
    d.caught_up = text.len > 0 ? private_state_take_number(&text) : 0;
    return d;
}

bool demotion_next(const struct image *img, int32_t *at, broker_id *id)
{
    const struct image_config *marks = private_state_section(img, PRIVATE_DEMOTED);
    if (*at >= marks->entries_count)
        return false;
    struct slice key = marks->entries[(*at)++].key;
    *id = (broker_id)private_state_take_number(&key);
    return true;
}

void demotion_write(struct record_list *records, broker_id id, const struct demotion *d)
{
    char dir[UUID_TEXT_BYTES];
    uuid_format(d->cause.dir, dir);
    const char *value = arena_printf(records->arena, "%s %s %s %d %lld %d %d %lld", state_names[d->state],
                                     resource_names[d->cause.resource], dir, d->relapses, (long long)d->epoch,
                                     d->cause.took_ms, d->cause.usual_ms, (long long)d->caught_up);
    private_state_set(records, PRIVATE_DEMOTED, slice_str(arena_printf(records->arena, "%d", id)),
                      d->state == DEMOTION_NONE ? SLICE_NULL : slice_str(value));
}

enum demotion_state demotion_of_replica(const struct image *img, const struct image_partition *p,
                                        broker_id id)
{
    struct demotion d = demotion_of(img, id);
    bool covers = uuid_is_zero(d.cause.dir) || uuid_equal(d.cause.dir, partition_directory_of(p, id));
    return demotion_moves_leaders(d.state) && covers ? d.state : DEMOTION_NONE;
}

enum demotion_state demotion_of_follower(enum demotion_state state, const struct image_partition *p,
                                         broker_id id)
{
    bool awaited = (broker_list_has(PARTITION_LIST(p, adding), id) || p->adding_count < p->removing_count) &&
                   !broker_list_has(PARTITION_LIST(p, removing), id);
    return awaited && demotion_can_stand_in(state) ? DEMOTION_REJOINED : state;
}

// A controller of Kafka would neither keep the mark up to date nor make a stop wait.
bool demotion_has_caught_up(const struct image *img, const struct image_broker *b)
{
    return b->epoch > 0 && demotion_of(img, b->id).caught_up == b->epoch && !cluster_runs_kafka(img);
}

bool brokers_differ_in_rack(const struct image_broker *a, const struct image_broker *b)
{
    return a && b && a->rack.len + b->rack.len > 0 && !slice_equal(a->rack, b->rack);
}

void demotion_choose_leavers(struct isr_follower *followers, int32_t count, enum demotion_state leader,
                             int32_t min_isr)
{
    int32_t spare = 1 + count - (min_isr > ISR_MEMBERS_MIN ? min_isr : ISR_MEMBERS_MIN), elsewhere = 0;
    for (int32_t i = 0; i < count; i++) {
        followers[i].leaves = false;
        elsewhere += followers[i].other_rack;
    }
    static const enum demotion_state worst_first[] = {DEMOTION_HUNG, DEMOTION_SLOW, DEMOTION_MAINTENANCE,
                                                      DEMOTION_PROBATION};
    for (size_t i = 0; i < sizeof worst_first / sizeof *worst_first; i++) {
        enum demotion_state state = worst_first[i];
        if (demotion_is_worse(leader, state))
            return;
        for (struct isr_follower *f = followers; f < followers + count && spare > 0; f++) {
            if (f->state != state || (f->other_rack && elsewhere == 1))
                continue;
            f->leaves = true;
            elsewhere -= f->other_rack;
            spare--;
        }
    }
}
