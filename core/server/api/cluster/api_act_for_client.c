// SPDX-License-Identifier: Apache-2.0
// ActForClient (Kraft only): a node passes its connection on to a viewer of its console.
//
// The requests that follow meet the same handlers, ACLs, quotas and audit lines as the viewer's own would.
// The caller can name any user, so the API is closed unless this broker has actions turned on, and then open
// only to nodes: on their listener, with their login, and with a right that was granted and not just left
// open. An audit line has both names.
#include "core/base/address.h"
#include "core/config/server_config.h"
#include "core/controller/security/node_logins.h"
#include "core/protocol/gen/act_for_client_request.h"
#include "core/protocol/gen/act_for_client_response.h"
#include "core/protocol/gen/errors.h"
#include "core/security/audit.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/request/request_conn.h"

static const char *obstacle(struct request *rq, const struct kp_act_for_client_request *in)
{
    const struct server_config *config = request_broker(rq)->config;
    uint8_t address[16];
    if (!config->http.actions)
        return "Set kraft.http.actions=true on every broker.";
    if (strcmp(rq->listener->name, config->inter_broker_listener) != 0)
        return "Only the inter-broker listener takes this request.";
    if (!authorize_explicit(rq->ctx, ACL_CLUSTER_ACTION))
        return "Make the nodes' principal a super user, or grant it ClusterAction on the cluster.";
    if (!rq->conn || rq->conn->delegation)
        return "The connection already belongs to a client.";
    if (!request_image(rq) ||
        node_standing_of(request_image(rq), NULL, TO_BROKERS, rq->ctx) == STANDING_STRANGER)
        return "Only a login that a broker uses on this listener may act for a user.";
    if (in->user.len == 0 || address_parse(in->host, address) == 0)
        return "The request needs a user and an IP address.";
    return NULL;
}

void api_act_for_client(struct request *rq)
{
    const struct kp_act_for_client_request *in = REQUEST_DECODE(rq, act_for_client_request);
    if (!in)
        return;
    struct kp_act_for_client_response out = {.error_message = slice_str(obstacle(rq, in))};
    if (slice_is_null(out.error_message)) {
        audit_change(rq->loop->log, rq->ctx, "acting for user", "user=User:%s host=%s", AUDIT_TEXT(in->user),
                     AUDIT_TEXT(in->host));
        request_delegate(rq, in->user, in->host);
    } else {
        out.error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
    }
    REQUEST_REPLY(rq, act_for_client_response, &out);
}
