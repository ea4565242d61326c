// SPDX-License-Identifier: Apache-2.0
// BeginQuorumEpoch: a leader that runs Apache Kafka announces itself. It is acknowledged and not followed.
//
// Kafka counts only fetches towards its majority, and would log an error for each attempt that fails.
#include "core/protocol/gen/begin_quorum_epoch_request.h"
#include "core/protocol/gen/begin_quorum_epoch_response.h"
#include "core/server/api/controller_api.h"

void api_begin_quorum_epoch(struct request *rq)
{
    struct kp_begin_quorum_epoch_request *in = REQUEST_DECODE(rq, begin_quorum_epoch_request);
    if (!in)
        return;
    struct kp_begin_quorum_epoch_response out;
    struct kp_begin_quorum_epoch_response_topic_data topic;
    struct kp_begin_quorum_epoch_response_partition_data partition;
    kp_begin_quorum_epoch_response_init(&out);
    kp_begin_quorum_epoch_response_topic_data_init(&topic);
    kp_begin_quorum_epoch_response_partition_data_init(&partition);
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
        partition.leader_epoch = in->topics[0].partitions[0].leader_epoch;
    }
    REQUEST_REPLY(rq, begin_quorum_epoch_response, &out);
}
