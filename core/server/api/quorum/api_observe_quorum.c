// SPDX-License-Identifier: Apache-2.0
// ObserveQuorum (Kraft only): a controller that gets no log says where it listens, and learns whether it is a
// voter.
#include "core/protocol/gen/observe_quorum_request.h"
#include "core/protocol/gen/observe_quorum_response.h"
#include "core/server/api/controller_api.h"
#include "core/config/server_config.h"
#include "core/server/active/controller_node_priv.h"

// A new voter is added with the listener that this leader dials, and then publishes the others by itself.
static struct slice listener_to_dial(struct request *rq, const struct kp_observe_quorum_request *in)
{
    const struct server_config *config = rq->listener->controller_node->opts.config;
    struct slice prefix = slice_str(arena_printf(&rq->arena, "%s://", config->controller_listener_names[0]));
    for (int32_t i = 0; i < in->other_listeners_count; i++) {
        struct slice other = in->other_listeners[i];
        if (other.len > prefix.len && slice_equal(slice_of(other.data, prefix.len), prefix))
            return other;
    }
    return in->listener;
}

static enum kafka_error observe(struct request *rq, const struct kp_observe_quorum_request *in,
                                struct kp_observe_quorum_response *out)
{
    struct controller_node *cn = rq->listener->controller_node;
    if (!slice_equal_str(in->cluster_id, rq->listener->cluster_id))
        return KE_INCONSISTENT_CLUSTER_ID;
    struct slice listener = listener_to_dial(rq, in);
    if (in->node_id < 0 || listener.len >= CONTROLLER_LISTENER_BYTES)
        return KE_INVALID_REQUEST;
    if (!controller_node_is_serving(cn))
        return KE_NOT_CONTROLLER;
    struct quorum_description *d = arena_alloc(&rq->arena, sizeof *d);
    quorum_describe(controller_node_quorum(cn), d);
    out->leader_id = d->leader;
    out->high_watermark = d->high_watermark;
    for (const struct quorum_member *m = d->members; m < d->members + d->members_count; m++) {
        if (m->is_voter && m->voter.id == in->node_id) {
            out->is_voter = d->kraft_version == 0 || uuid_equal(m->voter.directory_id, in->directory_id);
            out->id_in_use = !out->is_voter;
        }
    }
    if (in->node_id == d->leader && uuid_equal(in->directory_id, controller_node_directory_id(cn)))
        controller_node_observe_twin(cn);
    if (!out->is_voter)
        controller_node_observe_controller(cn, in->node_id, in->directory_id, listener, in->was_voter);
    return KE_NONE;
}

void api_observe_quorum(struct request *rq)
{
    struct kp_observe_quorum_request *in = REQUEST_DECODE(rq, observe_quorum_request);
    if (!in)
        return;
    struct kp_observe_quorum_response out;
    kp_observe_quorum_response_init(&out);
    out.error_code = (int16_t)observe(rq, in, &out);
    REQUEST_REPLY(rq, observe_quorum_response, &out);
}
