// SPDX-License-Identifier: Apache-2.0
// Gives internal topics more replicas as brokers join.
#include "core/controller/moves/topic_growth.h"

#include "core/controller/moves/controller_moves.h"
#include "core/controller/moves/drain.h"
#include "core/planner/planner.h"
#include "core/controller/moves/reassignment.h"
#include "core/metadata/private_state.h"
#include "core/metadata/topic_name.h"

#define FULL_FACTOR 3
#define STEP_RECORDS_MAX 1000

static int32_t reachable_factor(const struct image *img)
{
    int32_t factor = 0;
    for (const struct image_broker *b = NULL;
         factor < FULL_FACTOR && (b = image_broker_next(img, b)) != NULL;)
        factor += drain__openness(img, b->id) < OPENNESS_DOWN;
    return factor > 0 ? factor : 1;
}

int32_t topic_growth__default_factor(const struct controller *c, struct slice name)
{
    return topic_name_is_internal(name) ? reachable_factor(c->image) : c->opts->replication_factor;
}

void topic_growth__start(struct slice name, struct uuid topic, int32_t factor, struct record_list *records)
{
    char key[UUID_TEXT_BYTES];
    uuid_format(topic, key);
    if (topic_name_is_internal(name) && factor < FULL_FACTOR)
        private_state_set(records, PRIVATE_GROWING, slice_str(key), name);
}

void topic_growth__stop(const struct image *img, struct uuid topic, struct record_list *records)
{
    char key[UUID_TEXT_BYTES];
    uuid_format(topic, key);
    if (!slice_is_null(private_state_get(img, PRIVATE_GROWING, slice_str(key))))
        private_state_set(records, PRIVATE_GROWING, slice_str(key), SLICE_NULL);
}

// The fewest replicas that a partition of the topic has or is getting.
static int32_t smallest_factor(const struct image_topic *t)
{
    int32_t factor = FULL_FACTOR;
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        if (p && p->replicas_count - p->removing_count < factor)
            factor = p->replicas_count - p->removing_count;
    }
    return factor;
}

static bool can_grow(const struct image *img, const struct image_partition *p, int32_t factor)
{
    for (int32_t i = 0; p && i < p->replicas_count; i++)
        if (!image_broker(img, partition_replicas(p)[i]))
            return false;
    return p && p->leader != LEADER_NONE && p->replicas_count - p->removing_count < factor;
}

static void grow(struct controller *c, const struct image_topic *t, int32_t factor,
                 struct record_list *records)
{
    size_t room = (size_t)topic_partition_count(t);
    struct planner_broker *brokers =
        arena_alloc(c->arena, (size_t)image_broker_count(c->image) * sizeof *brokers);
    partition_id *indexes = arena_alloc(c->arena, room * sizeof *indexes);
    struct planner_input in = {.brokers = brokers,
                               .partitions = arena_alloc(c->arena, room * sizeof *in.partitions),
                               .scope = PLANNER_REQUIRED};
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        brokers[in.brokers_count] =
            (struct planner_broker){.id = b->id,
                                    .rack = b->rack,
                                    .other_replicas = image_set_count(c->image, IMAGE_SET_REPLICA, b->id)};
        openness_tell_planner(drain__openness(c->image, b->id), &brokers[in.brokers_count++]);
    }
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        if (!can_grow(c->image, p, factor))
            continue;
        indexes[in.partitions_count] = i;
        in.partitions[in.partitions_count++] =
            (struct planner_partition){.factor = factor, .replicas = reassignment__target(c->arena, p)};
    }
    if (!planner_run(&in, c->arena))
        return;
    for (int32_t i = 0; i < in.partitions_count && records->count < STEP_RECORDS_MAX; i++)
        reassignment__start(c, t, indexes[i], in.partitions[i].target, records);
}

bool controller_topics_growing(const struct image *img)
{
    return private_state_section(img, PRIVATE_GROWING)->entries_count > 0 && image_broker_count(img) > 1;
}

void controller_grow_topics(struct controller *c, struct record_list *records)
{
    if (!release_cluster_can(c->image, CAPABILITY_REASSIGNMENT, NULL))
        return;
    const struct image_config *growing = private_state_section(c->image, PRIVATE_GROWING);
    int32_t factor = reachable_factor(c->image);
    for (int32_t i = 0; i < growing->entries_count; i++) {
        struct uuid id;
        const struct image_topic *t =
            uuid_parse(growing->entries[i].key, &id) ? image_topic(c->image, id) : NULL;
        if (!t || smallest_factor(t) == FULL_FACTOR)
            private_state_set(records, PRIVATE_GROWING, growing->entries[i].key, SLICE_NULL);
        else if (smallest_factor(t) < factor)
            grow(c, t, factor, records);
    }
}
