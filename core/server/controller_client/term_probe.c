// SPDX-License-Identifier: Apache-2.0
// The request and response of a term probe.
#include "core/server/controller_client/term_probe.h"

#include "core/metadata/topic_name.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_snapshot_request.h"
#include "core/protocol/gen/fetch_snapshot_response.h"

void term_probe_send(struct peer_line *line, peer_response_fn *cb)
{
    struct kp_fetch_snapshot_request_partition_snapshot partition = {.current_leader_epoch = -1,
                                                                     .position = -1};
    struct kp_fetch_snapshot_request_topic_snapshot topic = {
        .name = SLICE_LIT(TOPIC_CLUSTER_METADATA), .partitions = &partition, .partitions_count = 1};
    struct kp_fetch_snapshot_request request;
    kp_fetch_snapshot_request_init(&request);
    request.topics = &topic;
    request.topics_count = 1;
    peer_line_call(line, KP_API_FETCH_SNAPSHOT, 0, &request, cb);
}

leader_epoch term_probe_read(const void *message)
{
    const struct kp_fetch_snapshot_response *response = message;
    bool has_partition = response->topics_count == 1 && response->topics[0].partitions_count == 1;
    return has_partition ? response->topics[0].partitions[0].current_leader.leader_epoch : -1;
}
