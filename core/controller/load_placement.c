// SPDX-License-Identifier: Apache-2.0
// Corrects the striped placement of new partitions by the load reports.
//
// With equal disks that have room, and even traffic, it changes nothing. It never refuses a topic.
#include "core/controller/broker_load.h"
#include "core/controller/moves/drain.h"
#include "core/planner/planner.h"

#define UNEQUAL_PERCENT 80 // of the largest broker's capacity

// Fills in the brokers. Returns whether some are crowded, or much smaller than others.
static bool list_brokers(struct controller *c, struct planner_broker *brokers)
{
    int64_t least = INT64_MAX, most = 0;
    bool crowded = false;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL; brokers++) {
        const struct broker_load *load = broker_load_of(c->sessions, b);
        *brokers =
            (struct planner_broker){.id = b->id,
                                    .rack = b->rack,
                                    .other_replicas = image_set_count(c->image, IMAGE_SET_REPLICA, b->id),
                                    .capacity = load ? load->capacity : 0};
        openness_tell_planner(drain__openness(c->image, b->id), brokers);
        if (brokers->role == PLANNER_OPEN && load && load->crowded)
            brokers->role = PLANNER_DRAINING;
        else if (brokers->reluctant) // an even use of the disks is not worth a replica on it
            brokers->role = PLANNER_FROZEN;
        crowded = crowded || brokers->role == PLANNER_DRAINING;
        if (brokers->role == PLANNER_OPEN && brokers->capacity > 0) {
            least = brokers->capacity < least ? brokers->capacity : least;
            most = brokers->capacity > most ? brokers->capacity : most;
        }
    }
    return (crowded && most > 0) || least < most / 100 * UNEQUAL_PERCENT;
}

static void follow_disks(struct controller *c, struct placement *placed)
{
    int32_t count = image_broker_count(c->image);
    struct planner_broker *brokers = arena_alloc(c->arena, (size_t)count * sizeof *brokers);
    if (!list_brokers(c, brokers))
        return;
    struct planner_input in = {.brokers = brokers,
                               .brokers_count = count,
                               .partitions =
                                   arena_alloc(c->arena, (size_t)placed->count * sizeof *in.partitions),
                               .partitions_count = placed->count,
                               .scope = PLANNER_REBALANCE};
    for (int32_t i = 0; i < placed->count; i++)
        in.partitions[i] = (struct planner_partition){
            .replicas = broker_list_of(placed->brokers + (size_t)i * (size_t)placed->factor, placed->factor)};
    (void)planner_run(&in, c->arena); // a partition with an obstacle stays where it was striped
    for (int32_t i = 0; i < placed->count; i++)
        memcpy(in.partitions[i].replicas.ids, in.partitions[i].target.ids,
               (size_t)placed->factor * sizeof(broker_id));
}

static int64_t traffic_of(const struct controller *c, broker_id id)
{
    const struct broker_load *load = broker_load_of(c->sessions, image_broker(c->image, id));
    return load ? load->traffic : 0;
}

static bool leads_any(const struct placement *placed, broker_id id)
{
    for (int32_t i = 0; i < placed->count; i++)
        if (placed->brokers[(size_t)i * (size_t)placed->factor] == id)
            return true;
    return false;
}

// A topic with fewer partitions than there are brokers need not be led by a busy one.
static void spare_busy_leaders(struct controller *c, struct placement *placed)
{
    int64_t sum = 0, up = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        sum += b->fenced ? 0 : traffic_of(c, b->id);
        up += !b->fenced;
    }
    for (int32_t i = 0; placed->count < up && i < placed->count; i++) {
        broker_id *ids = placed->brokers + (size_t)i * (size_t)placed->factor;
        for (int32_t k = 1; k < placed->factor && planner_is_busy(traffic_of(c, ids[0]), sum / up); k++) {
            broker_id follower = ids[k];
            if (drain__openness(c->image, follower) != OPENNESS_OPEN || leads_any(placed, follower) ||
                traffic_of(c, follower) >= traffic_of(c, ids[0]))
                continue;
            ids[k] = ids[0];
            ids[0] = follower;
        }
    }
}

void controller__place_by_load(struct controller *c, struct placement *placed)
{
    follow_disks(c, placed);
    spare_busy_leaders(c, placed);
}
