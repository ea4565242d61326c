// SPDX-License-Identifier: Apache-2.0
// Who is departing, and the steps that take those brokers out of their partitions.
#include "core/controller/departures.h"

#include "core/controller/controller_priv.h"
#include "core/controller/election.h"
#include "core/metadata/set_union.h"

// Without the ELR, the last members of an ISR stay in it, so the metadata would not tell when a departure has
// ended. A silent broker is fenced only if no ISR needs it.
static bool can_depart(const struct image *img, enum fence_reason reason)
{
    return reason == FENCE_SILENT || ((reason == FENCE_SESSION_EXPIRED || reason == FENCE_PROCESS_GONE) &&
                                      controller__elr_enabled(img));
}

// A controller of release 0.6.0 ends such a departure too, at the latest after one session timeout.
bool departure_may_follow_fence(const struct image *img, enum fence_reason reason)
{
    return can_depart(img, reason) && release_cluster_can(img, CAPABILITY_LARGE_CLUSTERS, NULL);
}

bool broker_is_departing(const struct image *img, const struct image_broker *b)
{
    return b && b->fenced && image_set_count(img, IMAGE_SET_ISR, b->id) > 0 &&
           can_depart(img, (enum fence_reason)b->fence_reason);
}

// Without the ELR it may never leave them.
bool departure_outlasts_batch(const struct image *img, const struct image_broker *b)
{
    return broker_is_departing(img, b) && controller__elr_enabled(img) &&
           image_set_count(img, IMAGE_SET_ISR, b->id) + 1 >= CONTROLLER_RECORDS_MAX;
}

bool departures_pending(const struct image *img)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        if (broker_is_departing(img, b))
            return true;
    return false;
}

static bool has_failed(struct controller *c, const struct image_broker *b)
{
    if (b->fenced)
        return broker_is_departing(c->image, b);
    return controller_session_of(c->sessions, b->id, b->epoch)->liveness == NODE_LIVENESS_MISSING ||
           !controller_session_valid(c->sessions, b->id, b->epoch, c->now, c->opts->session_timeout_ms);
}

bool departures_exceed_batch(struct controller *c)
{
    int64_t records = 1; // a fence
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
        if (has_failed(c, b))
            records += image_set_count(c->image, IMAGE_SET_ISR, b->id);
    return records >= CONTROLLER_RECORDS_MAX;
}

// ---- a step ----
static struct broker_list list_departing(struct controller *c)
{
    broker_id *ids = arena_alloc(c->arena, ((size_t)image_broker_count(c->image) + 1) * sizeof *ids);
    int32_t count = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
        if (broker_is_departing(c->image, b))
            ids[count++] = b->id;
    return broker_list_of(ids, count);
}

// All departing members leave with one record. One that stayed would keep the ELR from leading, and a topic
// that allows unclean elections would then get one without need. Without the ELR, they leave only an ISR that
// has a member to lead, since nothing else says that they are whole.
static void leave(struct controller *c, const struct image_walk *w, struct broker_list departing,
                  struct record_list *records)
{
    const struct image_partition *p = w->partition;
    struct partition_change change;
    partition_change__init(&change, c, w->topic, w->index, p);
    broker_id removed = LEADER_NONE;
    for (const broker_id *id = partition_isr(p); id < partition_isr(p) + p->isr_count; id++) {
        if (!broker_list_has(departing, *id))
            continue;
        partition_change__remove_from_isr(&change, *id);
        if (removed == LEADER_NONE || *id == p->leader)
            removed = *id;
    }
    if (!controller__elr_enabled(c->image) &&
        (change.isr_count == 0 || election_best_candidate(&change) == LEADER_NONE))
        partition_change__set_isr(&change, partition_isr(p), p->isr_count);
    partition_change__retire(&change, removed, false);
    (void)partition_change__finish(&change, records);
}

void departures_step(struct controller *c, struct record_list *records)
{
    struct broker_list departing = list_departing(c);
    struct set_union led = set_union_of(c->image, IMAGE_SET_LEADER, departing, c->arena);
    while (records->count < DEPARTURE_STEP_RECORDS && set_union_next(&led))
        leave(c, &led.at, departing, records);
    if (records->count > 0)
        return;
    struct set_union followed = set_union_of(c->image, IMAGE_SET_ISR, departing, c->arena);
    bool elr = controller__elr_enabled(c->image);
    while (records->count < DEPARTURE_STEP_RECORDS && set_union_next(&followed))
        if (elr || followed.at.partition->leader != LEADER_NONE) // else they stay until the next election
            leave(c, &followed.at, departing, records);
}
