// SPDX-License-Identifier: Apache-2.0
// DescribeProblems (Kraft only): what is wrong with this node, or with the cluster.
#include "core/health/problems_wire.h"
#include "core/protocol/gen/describe_problems_request.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/api/api.h"
#include "core/server/controller_client/forward.h"
#include "core/server/health/broker_stats.h"
#include "core/server/health/node_problems.h"

static void refuse(struct request *rq, enum kafka_error error)
{
    struct kp_describe_problems_response out = {.error_code = (int16_t)error};
    REQUEST_REPLY(rq, describe_problems_response, &out);
}

static void reply(void *request, struct problems *list)
{
    struct request *rq = request;
    struct kp_describe_problems_response out = problems_to_response(list);
    REQUEST_REPLY(rq, describe_problems_response, &out);
}

// The client must be able to tell a controller that lacks this API, and so finds the Envelope invalid, from
// one that does not answer.
static void forwarded_cb(struct request *rq, int16_t error, struct slice answer, void *data)
{
    if (!slice_is_null(answer))
        request_reply_raw(rq, answer);
    else if (error == KE_INVALID_REQUEST)
        refuse(rq, KE_UNSUPPORTED_VERSION);
    else
        refuse(rq, (enum kafka_error)error);
}

// Whether the broker must answer for itself.
static bool is_for_broker(struct request *rq)
{
    const struct kp_describe_problems_request *in = REQUEST_DECODE(rq, describe_problems_request);
    if (!in || !request_has_room(rq, 2, rq->frame.len)) // for the Envelope, and its copy on the way out
        return false;
    bool forwards = in->cluster;
    if (forwards)
        forward_bytes(request_broker(rq)->forwarder, rq, rq->frame, forwarded_cb, NULL);
    return !forwards;
}

// In its request's arena.
struct question {
    struct examination_request request;
    struct request *rq;
    bool of_cluster;
    void (*answer)(void *request, struct problems *list);
};

static void send_elsewhere(struct request *rq)
{
    if (rq->embedded_cb)
        request_embedded_refuse(rq);
    refuse(rq, KE_NOT_CONTROLLER);
}

static void examined_cb(struct examination_request *r, struct problems *list, bool of_cluster)
{
    struct question *q = LIST_ENTRY(r, struct question, request);
    if (list && (of_cluster || !q->of_cluster))
        q->answer(q->rq, list);
    else
        send_elsewhere(q->rq);
}

// NULL: the request is not for this controller, and has been answered.
static struct question *read_question(struct request *rq,
                                      void (*answer)(void *request, struct problems *list))
{
    const struct kp_describe_problems_request *in = REQUEST_DECODE(rq, describe_problems_request);
    if (!in)
        return NULL;
    if (in->cluster && !quorum_is_active(controller_node_quorum(rq->listener->controller_node))) {
        send_elsewhere(rq);
        return NULL;
    }
    struct question q = {{.with_standbys = true, .done = examined_cb}, rq, in->cluster, answer};
    return arena_dup(&rq->arena, &q, sizeof q);
}

void api_describe_problems(struct request *rq)
{
    if (is_for_broker(rq) && !broker_stats_examine(request_broker(rq), rq->loop->loop, rq, reply))
        refuse(rq, KE_BROKER_NOT_AVAILABLE);
}

void api_describe_problems_on_controller(struct request *rq)
{
    struct question *q = read_question(rq, reply);
    if (q)
        controller_examine(rq->listener->controller_node, &q->request);
}

// ---- without Describe on the cluster --------------------------------------------------------------------

static int64_t count_critical(const struct problems *list)
{
    int64_t count = 0;
    for (const struct finding *f = list->first; f; f = f->next)
        count += f->type->severity == SEVERITY_CRITICAL;
    return count;
}

static void deny_with_count(struct request *rq, int64_t count)
{
    struct problems list = {.arena = &rq->arena};
    if (count > 0)
        problems_add(&list, PROBLEM_HIDDEN_PROBLEMS, OF_CLUSTER, NULL);
    struct kp_describe_problems_response out = problems_to_response(&list);
    out.error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
    REQUEST_REPLY(rq, describe_problems_response, &out);
}

static void counted_cb(void *request, struct problems *list)
{
    struct request *rq = request;
    struct critical_count *critical =
        rq->listener->controller ? &rq->listener->controller_node->critical : &request_broker(rq)->critical;
    critical->count = count_critical(list);
    deny_with_count(rq, critical->count);
}

static void deny_on_broker(struct request *rq)
{
    struct broker *b = request_broker(rq);
    if (!critical_count_renew(&b->critical, node_clock(b->node)) ||
        !broker_stats_examine(b, rq->loop->loop, rq, counted_cb))
        deny_with_count(rq, b->critical.count);
}

static void deny_on_controller(struct request *rq)
{
    struct controller_node *cn = rq->listener->controller_node;
    struct question *q = read_question(rq, counted_cb);
    if (q && critical_count_renew(&cn->critical, node_clock(cn->opts.node)))
        controller_examine(cn, &q->request);
    else if (q)
        deny_with_count(rq, cn->critical.count);
}

void api_describe_problems_deny(struct request *rq)
{
    if (rq->listener->controller)
        deny_on_controller(rq);
    else if (is_for_broker(rq))
        deny_on_broker(rq);
}
