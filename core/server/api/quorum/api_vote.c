// SPDX-License-Identifier: Apache-2.0
// Vote: a voter that runs Apache Kafka asks for a vote, which is never granted and changes no term.
//
// The response repeats the candidate's epoch, since Kafka discards an older one and asks again at once.
// Without this API, Kafka 4 would skip its pre-vote and raise its epoch while it is alone.
#include "core/protocol/gen/vote_request.h"
#include "core/protocol/gen/vote_response.h"
#include "core/server/api/controller_api.h"

void api_vote(struct request *rq)
{
    struct kp_vote_request *in = REQUEST_DECODE(rq, vote_request);
    if (!in)
        return;
    struct kp_vote_response out;
    struct kp_vote_response_topic_data topic;
    struct kp_vote_response_partition_data partition;
    kp_vote_response_init(&out);
    kp_vote_response_topic_data_init(&topic);
    kp_vote_response_partition_data_init(&partition);
    if (!slice_is_null(in->cluster_id) && !slice_equal_str(in->cluster_id, rq->listener->cluster_id)) {
        out.error_code = KE_INCONSISTENT_CLUSTER_ID;
    } else if (in->topics_count != 1 || in->topics[0].partitions_count != 1) {
        out.error_code = KE_INVALID_REQUEST;
    } else {
        out.topics = &topic;
        out.topics_count = 1;
        topic.topic_name = in->topics[0].topic_name;
        topic.partitions = &partition;
        topic.partitions_count = 1;
        partition.partition_index = in->topics[0].partitions[0].partition_index;
        partition.leader_id = -1;
        partition.leader_epoch = in->topics[0].partitions[0].replica_epoch;
    }
    REQUEST_REPLY(rq, vote_response, &out);
}
