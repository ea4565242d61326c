// SPDX-License-Identifier: Apache-2.0
// AlterPartitionReassignments and ListPartitionReassignments.
#include "core/base/strbuf.h"
#include "core/controller/controller_defaults.h"
#include "core/controller/default_factor.h"
#include "core/controller/moves/controller_moves.h"
#include "core/controller/moves/drain.h"
#include "core/controller/moves/intent.h"
#include "core/controller/moves/move_room.h"
#include "core/controller/moves/reassignment.h"
#include "core/protocol/gen/alter_partition_reassignments_request.h"
#include "core/protocol/gen/alter_partition_reassignments_response.h"
#include "core/protocol/gen/list_partition_reassignments_request.h"
#include "core/protocol/gen/list_partition_reassignments_response.h"

typedef struct kp_alter_partition_reassignments_request_reassignable_topic asked_topic;
typedef struct kp_alter_partition_reassignments_request_reassignable_partition asked_partition;
typedef struct kp_alter_partition_reassignments_response_reassignable_topic_response topic_result;
typedef struct kp_alter_partition_reassignments_response_reassignable_partition_response partition_result;
typedef struct kp_list_partition_reassignments_response_ongoing_topic_reassignment ongoing_topic;
typedef struct kp_list_partition_reassignments_response_ongoing_partition_reassignment ongoing_partition;

// Adds a partition to a set and returns whether it was there already.
static bool seen_before(struct controller *c, struct hmap *seen, const struct image_topic *t,
                        partition_id index)
{
    return controller__seen(seen, reassignment__key(c->arena, topic_id(t), index));
}

static struct refusal check_target(struct controller *c, const struct image_partition *p,
                                   struct broker_list target, bool allow_factor_change)
{
    struct refusal no = controller__check_replicas(c, target.ids, target.count);
    if (no.code == KE_NONE)
        no = drain__check_target(c, PARTITION_LIST(p, replicas), target);
    if (no.code != KE_NONE)
        return no;
    if (p->replicas_count + broker_list_missing(target, PARTITION_LIST(p, replicas)) > IMAGE_REPLICAS_MAX)
        return controller__refuse(c, KE_INVALID_REPLICA_ASSIGNMENT,
                                  "Old and new replicas together must not exceed %d.", IMAGE_REPLICAS_MAX);
    int32_t factor = p->replicas_count - p->removing_count;
    if (!allow_factor_change && target.count != factor)
        return controller__refuse(
            c, KE_INVALID_REPLICATION_FACTOR,
            "The replication factor is changed from %d to %d, which this request does not allow.", factor,
            target.count);
    return NO_REFUSAL;
}

struct charge {
    int64_t *room, size;
};

// Charges a partition's new copies, and adds each to `charges`.
static struct refusal admit_copies(struct controller *c, const struct image_topic *t,
                                   const asked_partition *in, struct strbuf *charges)
{
    const struct image_partition *p = topic_partition(t, in->partition_index);
    for (int32_t i = 0; i < in->replicas_count; i++) {
        broker_id id = in->replicas[i];
        if (partition_has_replica(p, id))
            continue;
        struct charge charge = {.size = move_room_size(c, topic_id(t), in->partition_index)};
        const char *why = move_room_obstacle(c, id, charge.size);
        if (why)
            return controller__refuse(c, KE_POLICY_VIOLATION,
                                      "No copy of this request was started. For " SLICE_FMT
                                      "-%d, broker %d %s.",
                                      SLICE_ARG(topic_name(t)), in->partition_index, id, why);
        charge.room = move_room_charge(c, id, charge.size);
        if (charge.room)
            strbuf_add(charges, &charge, sizeof charge);
    }
    return NO_REFUSAL;
}

// The copies of a request all run at once, so they must fit together. The charges are only a trial.
static struct refusal admit_request(struct controller *c,
                                    const struct kp_alter_partition_reassignments_request *in)
{
    struct strbuf charges = {0};
    struct refusal no = NO_REFUSAL;
    for (int32_t i = 0; i < in->topics_count; i++) {
        const struct image_topic *t = image_topic_named(c->image, in->topics[i].name);
        for (int32_t k = 0; t && no.code == KE_NONE && k < in->topics[i].partitions_count; k++) {
            const asked_partition *asked = &in->topics[i].partitions[k];
            const struct image_partition *p = topic_partition(t, asked->partition_index);
            if (p && asked->replicas_count > 0 &&
                check_target(c, p, BROKER_LIST(asked, replicas), in->allow_replication_factor_change).code ==
                    KE_NONE)
                no = admit_copies(c, t, asked, &charges);
        }
    }
    const struct charge *made = (const struct charge *)(void *)charges.data;
    for (size_t i = 0; i < charges.len / sizeof *made; i++)
        *made[i].room += made[i].size;
    strbuf_fini(&charges);
    return no;
}

static struct refusal alter(struct intent_change *intent, const struct image_topic *t,
                            const asked_partition *in, bool allow_factor_change, struct refusal of_copies,
                            struct hmap *seen, struct record_list *records)
{
    struct controller *c = intent->c;
    const struct image_partition *p = t ? topic_partition(t, in->partition_index) : NULL;
    if (!p)
        return controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION, "There is no such topic or partition.");
    if (seen_before(c, seen, t, in->partition_index))
        return controller__refuse(c, KE_INVALID_REQUEST, "The partition is named twice in this request.");
    if (hmap_count(seen) > CONTROLLER_RECORDS_MAX)
        return controller__refuse(c, KE_POLICY_VIOLATION,
                                  "One request can reassign at most %d partitions: split it.",
                                  CONTROLLER_RECORDS_MAX);
    struct plan_move move = {
        .topic = topic_id(t), .index = in->partition_index, .from = reassignment__target(c->arena, p)};
    if (in->replicas_count < 0) {
        move.to = reassignment__original(c->arena, p);
        struct refusal no = reassignment__cancel(c, t, in->partition_index, records);
        if (no.code == KE_NONE)
            intent_note_cancellation(intent, &move);
        return no;
    }
    struct refusal no = check_target(c, p, BROKER_LIST(in, replicas), allow_factor_change);
    if (no.code == KE_NONE)
        no = controller_defaults_check_move(c, t, in->partition_index, BROKER_LIST(in, replicas));
    if (no.code != KE_NONE)
        return no;
    move.to = BROKER_LIST(in, replicas);
    if (of_copies.code != KE_NONE && broker_list_missing(move.to, PARTITION_LIST(p, replicas)) > 0)
        return of_copies;
    reassignment__start(c, t, in->partition_index, move.to, records);
    intent_note_move(intent, &move, true);
    if (in->replicas_count != p->replicas_count - p->removing_count &&
        records->count < CONTROLLER_RECORDS_MAX)
        default_factor_stop(c->image, topic_id(t), records);
    return no;
}

void controller_alter_reassignments(struct controller *c,
                                    const struct kp_alter_partition_reassignments_request *in,
                                    struct kp_alter_partition_reassignments_response *out,
                                    struct record_list *records)
{
    kp_alter_partition_reassignments_response_init(out);
    out->error_message = SLICE_NULL;
    out->allow_replication_factor_change = in->allow_replication_factor_change;
    out->responses = arena_zalloc(c->arena, (size_t)in->topics_count * sizeof(topic_result) + 1);
    out->responses_count = in->topics_count;
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    struct intent_change intent;
    intent_begin(&intent, c, false, records);
    struct refusal of_copies = admit_request(c, in);
    for (int32_t i = 0; i < in->topics_count; i++) {
        const asked_topic *asked = &in->topics[i];
        const struct image_topic *t = image_topic_named(c->image, asked->name);
        topic_result *result = &out->responses[i];
        result->name = asked->name;
        result->partitions =
            arena_alloc(c->arena, (size_t)asked->partitions_count * sizeof(partition_result) + 1);
        result->partitions_count = asked->partitions_count;
        for (int32_t k = 0; k < asked->partitions_count; k++) {
            struct refusal no = alter(&intent, t, &asked->partitions[k], in->allow_replication_factor_change,
                                      of_copies, &seen, records);
            result->partitions[k] =
                (partition_result){.partition_index = asked->partitions[k].partition_index,
                                   .error_code = (int16_t)no.code,
                                   .error_message = no.text};
        }
    }
    intent_end(&intent);
    hmap_fini(&seen);
}

// A response being filled. The partitions of all its topics lie in one array.
struct listing {
    struct kp_list_partition_reassignments_response *out; // has room for a topic per reassignment
    const struct image_topic *topic;                      // of the last partition added
    ongoing_partition *next;                              // first unused element of that array
};

static void list_partition(struct controller *c, struct listing *l, const struct image_topic *t,
                           partition_id index)
{
    if (l->topic != t)
        l->out->topics[l->out->topics_count++] =
            (ongoing_topic){.name = arena_dup_slice(c->arena, topic_name(t)), .partitions = l->next};
    l->topic = t;
    l->out->topics[l->out->topics_count - 1].partitions_count++;
    const struct image_partition *p = topic_partition(t, index);
    ongoing_partition *out = l->next++;
    out->partition_index = index;
    BROKER_LIST_STORE(out, replicas, broker_list_copy(c->arena, PARTITION_LIST(p, replicas)));
    BROKER_LIST_STORE(out, adding_replicas, broker_list_copy(c->arena, PARTITION_LIST(p, adding)));
    BROKER_LIST_STORE(out, removing_replicas, broker_list_copy(c->arena, PARTITION_LIST(p, removing)));
}

void controller_list_reassignments(struct controller *c,
                                   const struct kp_list_partition_reassignments_request *in,
                                   struct kp_list_partition_reassignments_response *out,
                                   struct record_list *records)
{
    size_t room = (size_t)image_reassigning_count(c->image) + 1;
    struct listing l = {.out = out, .next = arena_zalloc(c->arena, room * sizeof(ongoing_partition))};
    kp_list_partition_reassignments_response_init(out);
    out->error_message = SLICE_NULL;
    out->topics = arena_alloc(c->arena, room * sizeof(ongoing_topic));
    for (struct image_walk w = {0}; in->topics_count < 0 && image_walk_reassigning(c->image, &w);)
        list_partition(c, &l, w.topic, w.index);
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    for (int32_t i = 0; i < in->topics_count; i++) {
        const struct image_topic *t = image_topic_named(c->image, in->topics[i].name);
        for (int32_t k = 0; t && k < in->topics[i].partition_indexes_count; k++) {
            partition_id index = in->topics[i].partition_indexes[k];
            const struct image_partition *p = topic_partition(t, index);
            if (p && partition_reassigning(p) && !seen_before(c, &seen, t, index))
                list_partition(c, &l, t, index);
        }
    }
    hmap_fini(&seen);
}
