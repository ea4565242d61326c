// SPDX-License-Identifier: Apache-2.0
// ElectLeaders (43): preferred and unclean elections on demand (KIP-460).
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"

CONTROLLER_API_DECIDE(elect_leaders, controller_elect_leaders)
CONTROLLER_API_FAIL(elect_leaders)
CONTROLLER_API(elect_leaders)

static void deny(struct request *rq)
{
    const struct kp_elect_leaders_request *in = REQUEST_DECODE(rq, elect_leaders_request);
    if (!in)
        return;
    struct kp_elect_leaders_response out = {.error_code = KE_CLUSTER_AUTHORIZATION_FAILED};
    int32_t count = in->topic_partitions_count > 0 ? in->topic_partitions_count : 0;
    out.replica_election_results_count = count;
    out.replica_election_results =
        arena_zalloc(&rq->arena, (size_t)count * sizeof *out.replica_election_results);
    for (int32_t i = 0; i < count; i++) {
        struct kp_elect_leaders_response_replica_election_result *t = &out.replica_election_results[i];
        t->topic = in->topic_partitions[i].topic;
        t->partition_result_count = in->topic_partitions[i].partitions_count;
        if (!request_has_room(rq, (size_t)t->partition_result_count, sizeof *t->partition_result))
            return;
        t->partition_result =
            arena_zalloc(&rq->arena, (size_t)t->partition_result_count * sizeof *t->partition_result);
        for (int32_t k = 0; k < t->partition_result_count; k++) {
            t->partition_result[k].partition_id = in->topic_partitions[i].partitions[k];
            t->partition_result[k].error_code = out.error_code;
        }
    }
    REQUEST_REPLY(rq, elect_leaders_response, &out);
}

const struct request_api api_elect_leaders = {.key = KP_API_ELECT_LEADERS,
                                              .version_min = 0,
                                              .version_max = 2,
                                              .advertised_min = 0,
                                              .on_broker = forward_handler,
                                              .on_controller = handle_on_controller,
                                              .deny = deny};
