// SPDX-License-Identifier: Apache-2.0
// FindCoordinator: the broker that leads a group's partition of __consumer_offsets, which is created on first
// use.
#include "core/base/hash.h"
#include "core/base/list.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/api/cluster_view.h"
#include "core/server/partition/broker.h"

#define BATCHED_FROM 4
#define POLL_MS 5     // while a topic that was just created makes its way into the image
#define POLLS_MAX 200 // after that the client is told to retry
#define WARNING_PERIOD_US 60000000

enum key_type { KEY_GROUP, KEY_TRANSACTION, KEY_SHARE };

typedef struct kp_find_coordinator_response_coordinator answer;

struct lookup {
    struct request *rq;
    const struct kp_find_coordinator_request *in;
    const char *problem; // why the topic could not be created, or NULL
    struct node_timer timer;
    int polls;
};

static const struct image_topic *offsets_topic(const struct request *rq)
{
    return image_topic_named(request_image(rq), SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
}

static answer refusal(struct slice key, int16_t error, const char *message)
{
    return (answer){
        .key = key, .node_id = -1, .port = -1, .error_code = error, .error_message = slice_str(message)};
}

static answer find(const struct lookup *l, struct slice key)
{
    const struct request *rq = l->rq;
    if (l->in->key_type == KEY_TRANSACTION || l->in->key_type == KEY_SHARE)
        return refusal(key, KE_UNSUPPORTED_VERSION, "Transactions and share groups are not supported.");
    if (l->in->key_type != KEY_GROUP)
        return refusal(key, KE_INVALID_REQUEST, "Unknown key type.");
    if (!authorize(rq->ctx, ACL_DESCRIBE, ACL_GROUP, key))
        return refusal(key, KE_GROUP_AUTHORIZATION_FAILED, "You may not describe this group.");
    const struct image_topic *t = offsets_topic(rq);
    if (!t || topic_partition_count(t) == 0)
        return refusal(key, KE_COORDINATOR_NOT_AVAILABLE,
                       l->problem ? l->problem : "The offsets topic is being created.");
    const struct image *image = request_image(rq);
    const struct image_partition *p =
        topic_partition(t, hash_coordinator_partition(key, topic_partition_count(t)));
    struct slice listener = slice_str(rq->listener->name);
    if (!p || !cluster_view_alive(image, p->leader, listener))
        return refusal(key, KE_COORDINATOR_NOT_AVAILABLE,
                       "The group's partition of " TOPIC_CONSUMER_OFFSETS " has no leader on this listener.");
    const struct image_endpoint *e = cluster_view_endpoint(image_broker(image, p->leader), listener);
    return (answer){
        .key = key, .node_id = p->leader, .host = e->host, .port = e->port, .error_message = SLICE_LIT("")};
}

static void reply(const struct lookup *l)
{
    struct request *rq = l->rq;
    struct kp_find_coordinator_response out = {.throttle_time_ms = rq->throttle_ms};
    if (rq->version < BATCHED_FROM) {
        answer a = find(l, l->in->key);
        out.error_code = a.error_code;
        out.error_message = a.error_message;
        out.node_id = a.node_id;
        out.host = a.host;
        out.port = a.port;
    }
    out.coordinators_count = l->in->coordinator_keys_count;
    out.coordinators = arena_alloc(&rq->arena, (size_t)out.coordinators_count * sizeof *out.coordinators);
    for (int32_t i = 0; i < out.coordinators_count; i++)
        out.coordinators[i] = find(l, l->in->coordinator_keys[i]);
    REQUEST_REPLY(rq, find_coordinator_response, &out);
}

static void cancel(struct request *rq)
{
    struct lookup *l = rq->state;
    node_timer_stop(rq->loop->loop, &l->timer);
    request_abandon(rq);
}

static void await_topic(struct node_timer *timer)
{
    struct lookup *l = LIST_ENTRY(timer, struct lookup, timer);
    if (l->problem || offsets_topic(l->rq) || request_gone(l->rq) || ++l->polls > POLLS_MAX) {
        reply(l);
        return;
    }
    l->rq->cancel = cancel;
    node_timer_start(l->rq->loop->loop, timer, POLL_MS);
}

static const char *explain(int16_t error)
{
    if (error == KE_INVALID_REPLICATION_FACTOR)
        return "offsets.topic.replication.factor exceeds the number of brokers; add brokers, lower it or "
               "unset it";
    if (error == KE_POLICY_VIOLATION)
        return "a node runs a release without consumer groups; finish the upgrade";
    return kafka_error_name(error);
}

static void created(struct request *rq, const int16_t *errors, unsigned count)
{
    struct lookup *l = rq->state;
    struct broker *b = request_broker(rq);
    if (errors[0] != KE_NONE && errors[0] != KE_TOPIC_ALREADY_EXISTS) {
        l->problem =
            arena_printf(&rq->arena, TOPIC_CONSUMER_OFFSETS " cannot be created: %s.", explain(errors[0]));
        if (log_limit_allow(&b->internal_topic_warnings, node_clock(b->node), WARNING_PERIOD_US, 1, NULL))
            log_warn(b->log, "group", "consumer groups are unavailable", "reason=%s", l->problem);
    }
    await_topic(&l->timer);
}

static void handle(struct request *rq)
{
    const struct kp_find_coordinator_request *in = REQUEST_DECODE(rq, find_coordinator_request);
    if (!in || !request_has_room(rq, (size_t)in->coordinator_keys_count, 4 * sizeof(answer)))
        return;
    struct lookup *l = arena_alloc(&rq->arena, sizeof *l);
    *l = (struct lookup){.rq = rq, .in = in, .timer.fire = await_topic};
    rq->state = l;
    struct broker *b = request_broker(rq);
    if (in->key_type == KEY_GROUP && !offsets_topic(rq))
        b->ops->auto_create_topics(b, rq, &SLICE_LIT(TOPIC_CONSUMER_OFFSETS), 1, created);
    else
        reply(l);
}

const struct request_api api_find_coordinator = {
    .key = KP_API_FIND_COORDINATOR,
    .version_min = KP_FIND_COORDINATOR_REQUEST_MIN_VERSION,
    .version_max = KP_FIND_COORDINATOR_REQUEST_MAX_VERSION,
    .on_broker = handle,
};
