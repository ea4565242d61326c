// SPDX-License-Identifier: Apache-2.0
// Vote, BeginQuorumEpoch and EndQuorumEpoch: answers to a voter that runs Apache Kafka, which change no term.
//
// - A vote is never granted. Without this API, Kafka 4 would skip its pre-vote and raise its epoch while it
//   is alone.
// - A new leader is acknowledged and not followed. Kafka counts only fetches towards its majority, and would
//   log an error for each attempt that fails.
// - A leader that resigns is acknowledged, so that it stops asking.
//
// Each response repeats the sender's epoch, since Kafka discards an older one and asks again at once.
#include "core/protocol/gen/begin_quorum_epoch_request.h"
#include "core/protocol/gen/begin_quorum_epoch_response.h"
#include "core/protocol/gen/end_quorum_epoch_request.h"
#include "core/protocol/gen/end_quorum_epoch_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/vote_request.h"
#include "core/protocol/gen/vote_response.h"
#include "core/server/api/api.h"

static bool is_other_cluster(const struct request *rq, struct slice cluster_id)
{
    return !slice_is_null(cluster_id) && !slice_equal_str(cluster_id, rq->listener->cluster_id);
}

// Replies to the decoded request `in`. The three APIs have the same fields in different types, except that
// `epoch_field` names the sender's epoch.
#define REPLY_WITHOUT_LEADER(rq, message, in, epoch_field)                                                   \
    do {                                                                                                     \
        struct kp_##message##_response out = {.error_code = KE_NONE};                                        \
        struct kp_##message##_response_partition_data partition = {.leader_id = -1};                         \
        struct kp_##message##_response_topic_data topic = {.partitions = &partition, .partitions_count = 1}; \
        if (is_other_cluster((rq), (in)->cluster_id)) {                                                      \
            out.error_code = KE_INCONSISTENT_CLUSTER_ID;                                                     \
        } else if ((in)->topics_count != 1 || (in)->topics[0].partitions_count != 1) {                       \
            out.error_code = KE_INVALID_REQUEST;                                                             \
        } else {                                                                                             \
            out.topics = &topic;                                                                             \
            out.topics_count = 1;                                                                            \
            topic.topic_name = (in)->topics[0].topic_name;                                                   \
            partition.partition_index = (in)->topics[0].partitions[0].partition_index;                       \
            partition.leader_epoch = (in)->topics[0].partitions[0].epoch_field;                              \
        }                                                                                                    \
        REQUEST_REPLY((rq), message##_response, &out);                                                       \
    } while (0)

void api_vote(struct request *rq)
{
    const struct kp_vote_request *in = REQUEST_DECODE(rq, vote_request);
    if (in)
        REPLY_WITHOUT_LEADER(rq, vote, in, replica_epoch);
}

void api_begin_quorum_epoch(struct request *rq)
{
    const struct kp_begin_quorum_epoch_request *in = REQUEST_DECODE(rq, begin_quorum_epoch_request);
    if (in)
        REPLY_WITHOUT_LEADER(rq, begin_quorum_epoch, in, leader_epoch);
}

void api_end_quorum_epoch(struct request *rq)
{
    const struct kp_end_quorum_epoch_request *in = REQUEST_DECODE(rq, end_quorum_epoch_request);
    if (in)
        REPLY_WITHOUT_LEADER(rq, end_quorum_epoch, in, leader_epoch);
}
