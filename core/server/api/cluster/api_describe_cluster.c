// SPDX-License-Identifier: Apache-2.0
// DescribeCluster: the brokers, or on a controller listener the controllers (KIP-700, KIP-919).
#include "core/metadata/release.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/api/cluster_view.h"
#include "core/server/active/controller_node.h"
#include "core/server/liveness/reach.h"
#include "core/metadata/controller_listeners.h"

enum endpoint_type { ENDPOINT_BROKERS = 1, ENDPOINT_CONTROLLERS = 2 };

static void add(struct kp_describe_cluster_response *out, node_id id, const struct image_endpoint *e,
                struct slice rack, bool fenced)
{
    struct kp_describe_cluster_response_describe_cluster_broker *to = &out->brokers[out->brokers_count++];
    kp_describe_cluster_response_describe_cluster_broker_init(to);
    to->broker_id = id;
    to->host = e->host;
    to->port = e->port;
    to->rack = rack;
    to->is_fenced = fenced;
}

static void describe_brokers(struct request *rq, const struct kp_describe_cluster_request *in,
                             const struct image *image, struct kp_describe_cluster_response *out)
{
    out->brokers = arena_alloc(&rq->arena, (size_t)image_broker_count(image) * sizeof *out->brokers);
    for (const struct image_broker *b = image_broker_next(image, NULL); b != NULL;
         b = image_broker_next(image, b)) {
        const struct image_endpoint *e = cluster_view_endpoint(b, rq->ctx->listener_name);
        if (e == NULL && b->endpoints_count > 0 && b->fenced) {
            e = &b->endpoints[0];
        }
        if (e != NULL && (!b->fenced || in->include_fenced_brokers)) {
            add(out, b->id, e, b->rack, b->fenced);
        }
    }
    out->controller_id = cluster_view_controller(rq, image);
}

// Everything but error and message has its default then.
static void refuse(struct request *rq, int16_t error, const char *text)
{
    struct kp_describe_cluster_response out;
    kp_describe_cluster_response_init(&out);
    out.throttle_time_ms = rq->throttle_ms;
    out.error_code = error;
    out.error_message = slice_str(text);
    REQUEST_REPLY(rq, describe_cluster_response, &out);
}

static void refuse_type(struct request *rq, int8_t type)
{
    refuse(rq, KE_UNSUPPORTED_ENDPOINT_TYPE, arena_printf(&rq->arena, "Unsupported endpoint type %d", type));
}

static struct kp_describe_cluster_request *begin(struct request *rq, struct kp_describe_cluster_response *out)
{
    struct kp_describe_cluster_request *in = REQUEST_DECODE(rq, describe_cluster_request);
    if (in != NULL) {
        kp_describe_cluster_response_init(out);
        out->throttle_time_ms = rq->throttle_ms;
        out->cluster_id = slice_str(rq->listener->cluster_id);
        out->endpoint_type = in->endpoint_type;
        if (in->include_cluster_authorized_operations) {
            out->cluster_authorized_operations =
                authorized_operations(rq->ctx, ACL_CLUSTER, ACL_CLUSTER_NAME);
        }
    }
    return in;
}

static void name_broken_links(struct request *rq, struct kp_describe_cluster_response *out)
{
    struct reach *reach = rq->listener->reach;
    struct slice links = reach ? reach_links_report(reach, node_now(rq->loop->loop), &rq->arena) : SLICE_NULL;
    if (links.len > 0 && authorize_quiet(rq->ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME))
        kp_tag_add(&out->unknown_tags, KP_TAG_BROKEN_LINKS, links, &rq->arena);
}

static void name_releases(struct request *rq, const struct kp_describe_cluster_request *in,
                          struct kp_describe_cluster_response *out)
{
    if (!kp_tag_has(&in->unknown_tags, KP_TAG_RELEASES) ||
        !authorize_quiet(rq->ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;
    const struct image *image = request_image(rq);
    size_t room = (size_t)image_broker_count(image), count = 0;
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c)) != NULL;)
        room++;
    struct kp_node_release *nodes = arena_alloc(&rq->arena, (room + 1) * sizeof *nodes);
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        nodes[count++] = (struct kp_node_release){b->id, release_name_of_node(image, b->id)};
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c)) != NULL;)
        if (image_broker(image, c->id) == NULL)
            nodes[count++] = (struct kp_node_release){c->id, release_name_of_node(image, c->id)};
    kp_tag_add_releases(&out->unknown_tags, nodes, count, &rq->arena);
}

void api_describe_cluster_on_broker(struct request *rq)
{
    struct kp_describe_cluster_response out;
    struct kp_describe_cluster_request *in = begin(rq, &out);
    if (in == NULL) {
        return;
    }
    if (in->endpoint_type == ENDPOINT_CONTROLLERS) {
        refuse(rq, KE_MISMATCHED_ENDPOINT_TYPE,
               "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type "
               "CONTROLLER");
    } else if (in->endpoint_type != ENDPOINT_BROKERS) {
        refuse_type(rq, in->endpoint_type);
    } else {
        describe_brokers(rq, in, request_image(rq), &out);
        name_releases(rq, in, &out);
        name_broken_links(rq, &out);
        REQUEST_REPLY(rq, describe_cluster_response, &out);
    }
}

// A controller is shown with the listener that was asked: as it has registered it, else as the quorum knows
// it. A node that looks for the active controller must find it before anybody is registered.
//
// This controller may have moved since it registered, or renamed its listener. It must be found where it is
// now to register anew, so for itself the order is the reverse.
static void add_controller(struct request *rq, const struct image *image, node_id id,
                           struct kp_describe_cluster_response *out)
{
    const struct image_controller *c = image_controller(image, id);
    const struct image_endpoint *registered = c ? controller_listener_named(c, rq->ctx->listener_name) : NULL;
    struct quorum_endpoint *e = arena_alloc(&rq->arena, sizeof *e);
    if ((!registered || id == rq->listener->node_id) &&
        quorum_endpoint_of(controller_node_quorum(rq->listener->controller_node), id, rq->ctx->listener_name,
                           e))
        add(out, id, &(struct image_endpoint){.host = slice_str(e->host), .port = e->port}, SLICE_NULL,
            false);
    else if (registered)
        add(out, id, registered, SLICE_NULL, false);
}

static void describe_controllers(struct request *rq, const struct image *image,
                                 struct kp_describe_cluster_response *out)
{
    struct quorum_description *d = arena_alloc(&rq->arena, sizeof *d);
    quorum_describe(controller_node_quorum(rq->listener->controller_node), d);
    size_t n = d->members_count;
    for (const struct image_controller *c = image_controller_next(image, NULL); c != NULL;
         c = image_controller_next(image, c)) {
        n++;
    }
    out->brokers = arena_alloc(&rq->arena, (n + 1) * sizeof *out->brokers);
    for (const struct image_controller *c = image_controller_next(image, NULL); c != NULL;
         c = image_controller_next(image, c)) {
        add_controller(rq, image, c->id, out);
    }
    for (uint32_t i = 0; i < d->members_count; i++) {
        if (image_controller(image, d->members[i].voter.id) == NULL) {
            add_controller(rq, image, d->members[i].voter.id, out);
        }
    }
}

// Kafka requires ALTER. Kraft's brokers find the active controller with version 1, so there CLUSTER_ACTION
// is enough, as it is for their other requests.
static bool may_describe_controllers(const struct request *rq)
{
    return authorize_either(rq->ctx, rq->version == 1 ? ACL_CLUSTER_ACTION : ACL_NO_ALTERNATIVE, ACL_ALTER,
                            ACL_CLUSTER, ACL_CLUSTER_NAME);
}

void api_describe_cluster(struct request *rq)
{
    struct kp_describe_cluster_response out;
    struct kp_describe_cluster_request *in = begin(rq, &out);
    if (in == NULL) {
        return;
    }
    if (!may_describe_controllers(rq)) {
        refuse(rq, KE_CLUSTER_AUTHORIZATION_FAILED, "Describing controllers needs ALTER on the cluster.");
        return;
    }
    if (in->endpoint_type == ENDPOINT_BROKERS) {
        refuse(rq, KE_MISMATCHED_ENDPOINT_TYPE,
               "The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type "
               "BROKER");
        return;
    }
    if (in->endpoint_type != ENDPOINT_CONTROLLERS) {
        refuse_type(rq, in->endpoint_type);
        return;
    }
    describe_controllers(rq, request_image(rq), &out);
    out.controller_id = rq->listener->controller_id != NULL ? rq->listener->controller_id(rq) : -1;
    name_releases(rq, in, &out);
    if (controller_node_followed_leader(rq->listener->controller_node) >= 0)
        kp_tag_add_flag(&out.unknown_tags, KP_TAG_OBSERVER, &rq->arena);
    REQUEST_REPLY(rq, describe_cluster_response, &out);
}
