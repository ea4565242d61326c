// SPDX-License-Identifier: Apache-2.0
// DescribeQuorum (55): voters and observers of the metadata log, and how far each one is (KIP-595, KIP-836,
// KIP-853).
//
// Only the active controller answers, as in Kafka: others say NOT_LEADER_OR_FOLLOWER with the leader they
// know.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/describe_quorum_request.h"
#include "core/protocol/gen/describe_quorum_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/quorum_replicas.h"

#define METADATA_TOPIC "__cluster_metadata"

typedef struct kp_describe_quorum_response_partition_data partition_data;

static void fill_nodes(const struct quorum_description *d, struct kp_describe_quorum_response *out,
                       struct arena *arena)
{
    out->nodes = arena_alloc(arena, (d->members_count + 1) * sizeof *out->nodes);
    for (uint32_t i = 0; i < d->members_count; i++) {
        const struct quorum_voter *v = &d->members[i].voter;
        struct kp_describe_quorum_response_node *n = &out->nodes[out->nodes_count++];
        kp_describe_quorum_response_node_init(n);
        n->node_id = v->id;
        n->listeners = arena_alloc(arena, (v->endpoints_count + 1) * sizeof *n->listeners);
        for (uint32_t e = 0; e < v->endpoints_count; e++) {
            struct kp_describe_quorum_response_listener *l = &n->listeners[n->listeners_count++];
            kp_describe_quorum_response_listener_init(l);
            l->name = arena_dup_slice(arena, slice_str(v->endpoints[e].name));
            l->host = arena_dup_slice(arena, slice_str(v->endpoints[e].host));
            l->port = v->endpoints[e].port;
        }
    }
}

void api_describe_quorum(struct request *rq)
{
    struct kp_describe_quorum_request *in = REQUEST_DECODE(rq, describe_quorum_request);
    if (!in)
        return;
    struct controller_node *cn = rq->listener->controller_node;
    struct kp_describe_quorum_response out;
    kp_describe_quorum_response_init(&out);
    bool asked = in->topics_count == 1 && slice_equal_str(in->topics[0].topic_name, METADATA_TOPIC) &&
                 in->topics[0].partitions_count == 1 && in->topics[0].partitions[0].partition_index == 0;
    bool active = quorum_is_active(controller_node_quorum(cn));
    struct quorum_description *d = arena_alloc(&rq->arena, sizeof *d);
    quorum_describe(controller_node_quorum(cn), d);
    if (!active && rq->embedded_cb)
        request_embedded_refuse(rq);
    out.topics = arena_alloc(&rq->arena, sizeof *out.topics);
    kp_describe_quorum_response_topic_data_init(out.topics);
    out.topics_count = 1;
    out.topics->topic_name = in->topics_count > 0 ? in->topics[0].topic_name : SLICE_LIT(METADATA_TOPIC);
    partition_data *p = arena_alloc(&rq->arena, sizeof *p);
    kp_describe_quorum_response_partition_data_init(p);
    out.topics->partitions = p;
    out.topics->partitions_count = 1;
    if (!asked) {
        p->partition_index = in->topics_count > 0 && in->topics[0].partitions_count > 0
                                 ? in->topics[0].partitions[0].partition_index
                                 : 0;
        p->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
    } else {
        p->error_code = active ? KE_NONE : KE_NOT_LEADER_OR_FOLLOWER;
        p->leader_id = d->leader;
        p->leader_epoch = d->term;
    }
    if (asked && active) {
        p->high_watermark = d->high_watermark;
        quorum_list_replicas(cn, d, &rq->arena, p);
        if (kp_tag_has(&in->unknown_tags, KP_TAG_VOTERS_ONLY))
            p->observers_count = 0;
        fill_nodes(d, &out, &rq->arena);
    }
    REQUEST_REPLY(rq, describe_quorum_response, &out);
}
