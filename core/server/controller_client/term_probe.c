// SPDX-License-Identifier: Apache-2.0
// The request and response of a term probe.
#include "core/server/controller_client/term_probe.h"

#include "core/base/assert.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_snapshot_request.h"
#include "core/protocol/gen/fetch_snapshot_response.h"
#include "core/server/link/outbound.h"

#define RESPONSE_ARENA_BYTES 65536 // it describes one partition

void term_probe_send(struct peer_line *line)
{
    struct kp_fetch_snapshot_request_partition_snapshot partition = {.current_leader_epoch = -1,
                                                                     .position = -1};
    struct kp_fetch_snapshot_request_topic_snapshot topic = {
        .name = SLICE_LIT(TOPIC_CLUSTER_METADATA), .partitions = &partition, .partitions_count = 1};
    struct kp_fetch_snapshot_request request;
    kp_fetch_snapshot_request_init(&request);
    request.topics = &topic;
    request.topics_count = 1;
    struct rope body;
    rope_init(&body);
    MUST(kp_fetch_snapshot_request_encode(&request, &body, 0) == 0);
    (void)peer_line_send(line, KP_API_FETCH_SNAPSHOT, 0, &body);
}

leader_epoch term_probe_read(struct slice frame)
{
    struct slice body;
    if (outbound_response_body(frame, KP_API_FETCH_SNAPSHOT, 0, &body) != 0)
        return -1;
    struct kp_fetch_snapshot_response response;
    struct kp_reader reader;
    struct arena arena;
    arena_init(&arena);
    arena.limit = RESPONSE_ARENA_BYTES;
    kp_reader_init(&reader, body, &arena, NULL);
    bool has_partition = kp_fetch_snapshot_response_decode(&response, &reader, 0) == 0 &&
                         response.topics_count == 1 && response.topics[0].partitions_count == 1;
    leader_epoch term = has_partition ? response.topics[0].partitions[0].current_leader.leader_epoch : -1;
    arena_fini(&arena);
    return term;
}
