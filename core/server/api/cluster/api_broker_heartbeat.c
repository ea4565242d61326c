// SPDX-License-Identifier: Apache-2.0
// BrokerHeartbeat (63): keeps a broker's session alive, unfences it, lets it stop.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/broker_heartbeat_request.h"
#include "core/protocol/gen/broker_heartbeat_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/controller_liveness_check.h"
#include "core/metadata/release.h"

CONTROLLER_API_DECIDE(broker_heartbeat, controller_broker_heartbeat)
CONTROLLER_API_FAIL(broker_heartbeat)

static void reply(struct controller_op *op)
{
    const struct kp_broker_heartbeat_request *in = op->in;
    broker_id silent;
    struct uuid full;
    bool misses = kp_tag_get_silent_brokers(&in->unknown_tags, &silent, 1) > 0;
    if (op->committed && misses)
        controller_node_check_silence(op->node);
    if (op->committed && (misses || kp_tag_get_full_dirs(&in->unknown_tags, &full, 1) > 0))
        controller_node_check_penalties(op->node);
    if (op->committed && !op->node->stopping && op->node->sessions.latency.due == 0)
        controller_node_review_latency(op->node);
    REQUEST_REPLY(op->rq, broker_heartbeat_response, op->out);
}

// A broker of an unsupported release still serves, and this controller could not reach it before its start.
// To fence such brokers would take their partitions offline, so it is the controller that stops.
static void stop_beside_unsupported(struct controller_node *cn, const struct kp_broker_heartbeat_request *in)
{
    const struct image *image = controller_node_image(cn);
    const struct image_broker *b = image ? image_broker(image, in->broker_id) : NULL;
    if (b && !b->fenced && b->epoch == in->broker_epoch && release_is_unsupported(release_of_broker(b)) &&
        quorum_leader(cn->quorum) == cn->opts.controller->id)
        node_stop(cn->opts.node,
                  "broker %d runs Kraft %s, and this release cannot run beside it: " RELEASE_UPGRADE_ADVICE,
                  b->id, release_name(release_of_broker(b)));
}

// Most change nothing and come all the time: an old leader may answer one that its successor would refuse.
static const struct controller_op_type op_type = {"broker_heartbeat", decide, fail, reply, true};

void api_broker_heartbeat(struct request *rq)
{
    struct kp_broker_heartbeat_request *in = REQUEST_DECODE(rq, broker_heartbeat_request);
    struct controller_node *cn = rq->listener->controller_node;
    if (!in)
        return;
    stop_beside_unsupported(cn, in);
    // It may have to wait for a slow disk, with the tick before it that looks for silent brokers.
    controller_session_touch(&cn->sessions, in->broker_id, in->broker_epoch, node_now(cn->opts.loop));
    controller_liveness_check_excuse(cn, in->broker_id);
    controller_node_watch_broker(cn, rq, in->broker_id, in->broker_epoch);
    controller_node_handle(rq, &op_type, in, sizeof(struct kp_broker_heartbeat_response));
}
