// SPDX-License-Identifier: Apache-2.0
// Who is departing, and the steps that take those brokers out of their partitions.
#include "core/controller/departures.h"

#include "core/controller/controller_priv.h"
#include "core/controller/election.h"
#include "core/metadata/set_union.h"

static bool is_failure(enum fence_reason reason)
{
    return reason == FENCE_SILENT || reason == FENCE_SESSION_EXPIRED || reason == FENCE_PROCESS_GONE;
}

// Without the ELR, the last members of an ISR stay in it, so the metadata would not tell when a departure has
// ended. A silent broker is fenced only if no ISR needs it.
static bool can_depart(const struct image *img, enum fence_reason reason)
{
    return reason == FENCE_SILENT || (is_failure(reason) && controller__elr_enabled(img));
}

bool departure_may_follow_fence(const struct image *img, enum fence_reason reason)
{
    return can_depart(img, reason) && !cluster_runs_kafka(img);
}

// If the ELR is turned off during a departure, the leaders must still move. They then shrink their ISRs
// themselves.
bool broker_is_departing(const struct image *img, const struct image_broker *b)
{
    if (!b || !b->fenced)
        return false;
    enum fence_reason reason = (enum fence_reason)b->fence_reason;
    return is_failure(reason) &&
           image_set_count(img, can_depart(img, reason) ? IMAGE_SET_ISR : IMAGE_SET_LEADER, b->id) > 0;
}

// Without the ELR it may never leave its ISRs, so only its leaderships are worth waiting for.
bool departure_outlasts_batch(const struct image *img, const struct image_broker *b)
{
    return broker_is_departing(img, b) &&
           (controller__elr_enabled(img) || image_set_count(img, IMAGE_SET_LEADER, b->id) > 0) &&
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

// ---- any change of a partition ----
// Another decision may reach a partition before its step does. If that one counted a departing member as in
// sync, the member would keep the ELR from leading, so an unclean election could take place without need. A
// move to the lost zone could also end, and delete the last replicas that run. So all departing members leave
// with the first record that changes the partition, except one about which the caller has decided.
//
// Without the ELR, they leave only an ISR that goes on with a leader, since nothing else says that they are
// whole.
void departures_leave_isr(struct partition_change *change)
{
    const struct image *img = change->c->image;
    struct broker_list departing = broker_list_create(change->c->arena, change->isr_count);
    for (const broker_id *id = change->isr; id < change->isr + change->isr_count; id++)
        if (broker_is_departing(img, image_broker(img, *id)) && partition_in_isr(change->p, *id) &&
            *id != change->added && *id != change->removed)
            departing.ids[departing.count++] = *id;
    if (departing.count == 0)
        return;
    if (!controller__elr_enabled(img) && (change->p->leader == LEADER_NONE || change->deposes ||
                                          election_best_candidate(change) == LEADER_NONE))
        return;
    for (int32_t i = 0; i < departing.count; i++)
        partition_change__remove_from_isr(change, departing.ids[i]);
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

static void leave(struct controller *c, const struct image_walk *w, struct record_list *records)
{
    struct partition_change change;
    partition_change__init(&change, c, w->topic, w->index, w->partition);
    (void)partition_change__finish(&change, records); // which calls departures_leave_isr
}

void departures_step(struct controller *c, struct record_list *records)
{
    struct broker_list departing = list_departing(c);
    struct set_union led = set_union_of(c->image, IMAGE_SET_LEADER, departing, c->arena);
    while (records->count < DEPARTURE_STEP_RECORDS && set_union_next(&led))
        leave(c, &led.at, records);
    if (records->count > 0)
        return;
    struct set_union followed = set_union_of(c->image, IMAGE_SET_ISR, departing, c->arena);
    bool elr = controller__elr_enabled(c->image);
    while (records->count < DEPARTURE_STEP_RECORDS && set_union_next(&followed))
        if (elr || followed.at.partition->leader != LEADER_NONE) // else they stay until the next election
            leave(c, &followed.at, records);
}
