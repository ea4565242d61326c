// SPDX-License-Identifier: Apache-2.0
// AlterPartitionReassignments (45): starts, replaces and cancels moves of replicas (KIP-455, KIP-860).
#include "core/server/api/controller_api.h"

#include "core/controller/moves/controller_moves.h"
#include "core/protocol/gen/alter_partition_reassignments_request.h"
#include "core/protocol/gen/alter_partition_reassignments_response.h"

CONTROLLER_API_DECIDE(alter_partition_reassignments, controller_alter_reassignments)
CONTROLLER_API_FAIL(alter_partition_reassignments)
CONTROLLER_API(alter_partition_reassignments)

void api_alter_partition_reassignments_deny(struct request *rq)
{
    const struct kp_alter_partition_reassignments_request *in =
        REQUEST_DECODE(rq, alter_partition_reassignments_request);
    if (!in)
        return;
    struct kp_alter_partition_reassignments_response out = {.error_code = KE_CLUSTER_AUTHORIZATION_FAILED};
    int32_t count = in->topics_count;
    out.responses_count = count;
    out.responses = arena_zalloc(&rq->arena, (size_t)count * sizeof *out.responses);
    for (int32_t i = 0; i < count; i++) {
        struct kp_alter_partition_reassignments_response_reassignable_topic_response *t = &out.responses[i];
        t->name = in->topics[i].name;
        t->partitions_count = in->topics[i].partitions_count;
        if (!request_has_room(rq, (size_t)t->partitions_count, sizeof *t->partitions))
            return;
        t->partitions = arena_zalloc(&rq->arena, (size_t)t->partitions_count * sizeof *t->partitions);
        for (int32_t k = 0; k < t->partitions_count; k++) {
            t->partitions[k].partition_index = in->topics[i].partitions[k].partition_index;
            t->partitions[k].error_code = out.error_code;
        }
    }
    REQUEST_REPLY(rq, alter_partition_reassignments_response, &out);
}
