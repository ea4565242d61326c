// SPDX-License-Identifier: Apache-2.0
// Reads the moves that are under way, and counts a partition's replicas before and after its move.
#include "tools/kraft-admin/topics/topic_moves.h"

#include <stdio.h>

#include "core/protocol/gen/list_partition_reassignments_request.h"
#include "core/protocol/gen/list_partition_reassignments_response.h"
#include "tools/kraft-admin/session/group_client.h"

#define MOVES_MS 2000 // a cluster without an active controller must not hold up the command

bool topic_may_be_moving(const struct kp_metadata_response_metadata_response_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions_count; i++)
        if (topic->partitions[i].isr_nodes_count < topic->partitions[i].replica_nodes_count)
            return true;
    return false;
}

json_t *topic_moves_read(struct admin *a)
{
    const struct kp_list_partition_reassignments_request q = {.timeout_ms = MOVES_MS, .topics_count = -1};
    struct kp_list_partition_reassignments_response r;
    const struct admin_patience patience = {
        .limits.timeout_ms = MOVES_MS, .impatient = true, .is_optional = true};
    int rc = admin_call_within(a, patience, KP_API_LIST_PARTITION_REASSIGNMENTS, &q, &r);
    if (rc != 0 || r.error_code != KE_NONE)
        return NULL;
    json_t *moves = json_object();
    for (int32_t i = 0; i < r.topics_count; i++) {
        const char *topic = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(r.topics[i].name));
        for (int32_t k = 0; k < r.topics[i].partitions_count; k++) {
            const struct kp_list_partition_reassignments_response_ongoing_partition_reassignment *p =
                &r.topics[i].partitions[k];
            json_t *move = group_row(moves, topic, p->partition_index);
            json_object_set_new(move, "adding",
                                admin_numbers_json(p->adding_replicas, p->adding_replicas_count));
            json_object_set_new(move, "factor", json_integer(p->replicas_count - p->removing_replicas_count));
        }
    }
    return moves;
}

json_t *topic_moves_read_for(struct admin *a, const struct kp_metadata_response *m)
{
    for (int32_t i = 0; i < m->topics_count; i++)
        if (topic_may_be_moving(&m->topics[i]))
            return topic_moves_read(a);
    return json_object();
}

void topic_moves_warn_if_unknown(struct admin *a, const json_t *moves)
{
    if (!moves)
        (void)admin_refused(a,
                            "warning: the controller has not listed the partitions that are being moved, so "
                            "the replication factor of a topic in a move may be recorded too high. The list "
                            "needs an active controller, and DESCRIBE on the cluster");
}

const json_t *topic_moves_find(const json_t *moves, struct slice topic, partition_id index)
{
    char name[256]; // a topic's name has at most 249 bytes
    (void)snprintf(name, sizeof name, SLICE_FMT, SLICE_ARG(topic));
    return group_find_row(moves, name, index);
}

int32_t move_count_original(const json_t *move, struct broker_list replicas)
{
    int32_t count = replicas.count;
    const json_t *id;
    for (size_t i = 0; (id = json_array_get(json_object_get(move, "adding"), i)); i++)
        count -= broker_list_has(replicas, (broker_id)json_integer_value(id));
    return count;
}

int32_t move_count_final(const json_t *move, int32_t replicas)
{
    json_int_t target = json_integer_value(json_object_get(move, "factor"));
    return target > 0 && target < replicas ? (int32_t)target : replicas;
}

int32_t topic_moves_limit_factor(const json_t *moves, struct slice topic, int32_t partitions, int32_t factor)
{
    for (partition_id i = 0; json_object_size(moves) > 0 && i < partitions; i++)
        factor = move_count_final(topic_moves_find(moves, topic, i), factor);
    return factor;
}
