// SPDX-License-Identifier: Apache-2.0
// The Fetch request and response that find the leader of a Kafka quorum.
#include "core/server/controller_client/kafka_probe.h"

#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"

int16_t kafka_probe_version(const struct peer_line *l)
{
    if (peer_line_version(l, KP_API_VOTE, 0, INT16_MAX) < 0 ||
        peer_line_version(l, KP_API_ROLL_CALL, 0, INT16_MAX) >= 0)
        return -1;
    return peer_line_version(l, KP_API_FETCH, METADATA_FETCH_VERSION_MIN, METADATA_FETCH_VERSION_MAX);
}

void kafka_probe_send(struct peer_line *l, int16_t version, peer_response_fn *cb)
{
    struct kp_fetch_request request;
    struct kp_fetch_request_fetch_topic topic;
    struct kp_fetch_request_fetch_partition partition;
    kp_fetch_request_init(&request);
    kp_fetch_request_fetch_topic_init(&topic);
    kp_fetch_request_fetch_partition_init(&partition);
    request.topics = &topic;
    request.topics_count = 1;
    topic.topic_id = UUID_METADATA_TOPIC;
    topic.partitions = &partition;
    topic.partitions_count = 1;
    peer_line_call(l, KP_API_FETCH, version, &request, cb);
}

bool kafka_probe_read(const void *message, struct kafka_leader *out)
{
    const struct kp_fetch_response *response = message;
    if (response->error_code != KE_NONE || response->responses_count != 1 ||
        response->responses[0].partitions_count != 1)
        return false;
    const struct kp_fetch_response_partition_data *p = &response->responses[0].partitions[0];
    *out =
        (struct kafka_leader){.at.id = p->current_leader.leader_id, .epoch = p->current_leader.leader_epoch};
    for (int32_t i = 0; i < response->node_endpoints_count; i++) {
        const struct kp_fetch_response_node_endpoint *e = &response->node_endpoints[i];
        if (e->node_id != out->at.id || e->host.len == 0 || e->host.len >= sizeof out->at.host)
            continue;
        memcpy(out->at.host, e->host.data, e->host.len);
        out->at.port = (uint16_t)e->port;
        break;
    }
    return true;
}
