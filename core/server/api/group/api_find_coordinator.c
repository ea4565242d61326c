// SPDX-License-Identifier: Apache-2.0
// FindCoordinator: the broker that leads a group's partition of __consumer_offsets, or a transactional id's
// of __transaction_state. The topics are created on first use.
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

static const struct key_kind {
    const char *topic, *factor_key;
    const char *component, *feature, *warning; // for messages
    enum acl_resource resource;
    int16_t denied;
} kinds[] = {
    [KEY_GROUP] = {TOPIC_CONSUMER_OFFSETS, "offsets.topic.replication.factor", "group", "consumer groups",
                   "consumer groups are unavailable", ACL_GROUP, KE_GROUP_AUTHORIZATION_FAILED},
    [KEY_TRANSACTION] = {TOPIC_TRANSACTION_STATE, "transaction.state.log.replication.factor", "txn",
                         "transactions", "transactions are unavailable", ACL_TRANSACTIONAL_ID,
                         KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED},
};

typedef struct kp_find_coordinator_response_coordinator answer;

struct lookup {
    struct request *rq;
    const struct kp_find_coordinator_request *in;
    const struct key_kind *kind; // NULL: not served
    const char *problem;         // why the topic could not be created, or NULL
    struct node_timer timer;
    int polls;
};

static const struct image_topic *state_topic(const struct lookup *l)
{
    return image_topic_named(request_image(l->rq), slice_str(l->kind->topic));
}

static answer refusal(struct slice key, int16_t error, const char *message)
{
    return (answer){
        .key = key, .node_id = -1, .port = -1, .error_code = error, .error_message = slice_str(message)};
}

static answer find(const struct lookup *l, struct slice key)
{
    const struct request *rq = l->rq;
    if (l->in->key_type == KEY_SHARE &&
        !authorize(rq->ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return refusal(key, KE_CLUSTER_AUTHORIZATION_FAILED, "Only brokers may look up share coordinators.");
    if (l->in->key_type == KEY_SHARE)
        return refusal(key, KE_UNSUPPORTED_VERSION, "Share groups are not supported.");
    if (!l->kind)
        return refusal(key, KE_INVALID_REQUEST, "Unknown key type.");
    if (!authorize(rq->ctx, ACL_DESCRIBE, l->kind->resource, key))
        return refusal(key, l->kind->denied, "You may not describe this id.");
    const struct image_topic *t = state_topic(l);
    if (!t || topic_partition_count(t) == 0)
        return refusal(key, KE_COORDINATOR_NOT_AVAILABLE,
                       l->problem ? l->problem : "The coordinator's topic is being created.");
    const struct image *image = request_image(rq);
    const struct image_partition *p =
        topic_partition(t, hash_coordinator_partition(key, topic_partition_count(t)));
    struct slice listener = slice_str(rq->listener->name);
    if (!p || !cluster_view_alive(image, p->leader, listener))
        return refusal(key, KE_COORDINATOR_NOT_AVAILABLE,
                       "The coordinator's partition has no leader on this listener.");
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
    if (l->problem || state_topic(l) || request_gone(l->rq) || ++l->polls > POLLS_MAX) {
        reply(l);
        return;
    }
    l->rq->cancel = cancel;
    node_timer_start(l->rq->loop->loop, timer, POLL_MS);
}

static const char *explain(const struct lookup *l, int16_t error)
{
    if (error == KE_INVALID_REPLICATION_FACTOR)
        return arena_printf(&l->rq->arena,
                            "%s exceeds the number of brokers; add brokers, lower it or unset it",
                            l->kind->factor_key);
    if (error == KE_POLICY_VIOLATION)
        return arena_printf(&l->rq->arena, "a node runs a release without %s; finish the upgrade",
                            l->kind->feature);
    return kafka_error_name(error);
}

static void created(struct request *rq, const int16_t *errors, unsigned count)
{
    struct lookup *l = rq->state;
    struct broker *b = request_broker(rq);
    if (errors[0] != KE_NONE && errors[0] != KE_TOPIC_ALREADY_EXISTS) {
        l->problem =
            arena_printf(&rq->arena, "%s cannot be created: %s.", l->kind->topic, explain(l, errors[0]));
        if (log_limit_allow(&b->internal_topic_warnings, node_clock(b->node), WARNING_PERIOD_US, 1, NULL))
            log_warn(b->log, l->kind->component, l->kind->warning, "reason=%s", l->problem);
    }
    await_topic(&l->timer);
}

static bool may_describe_any(const struct lookup *l)
{
    bool batched = l->rq->version >= BATCHED_FROM;
    const struct slice *keys = batched ? l->in->coordinator_keys : &l->in->key;
    for (int32_t i = 0; i < (batched ? l->in->coordinator_keys_count : 1); i++)
        if (authorize_quiet(l->rq->ctx, ACL_DESCRIBE, l->kind->resource, keys[i]))
            return true;
    return false;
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
    if (in->key_type == KEY_GROUP || in->key_type == KEY_TRANSACTION)
        l->kind = &kinds[in->key_type];
    if (l->kind && !state_topic(l) && may_describe_any(l))
        b->ops->auto_create_topics(b, rq, (struct slice[]){slice_str(l->kind->topic)}, 1, created);
    else
        reply(l);
}

const struct request_api api_find_coordinator = {
    .key = KP_API_FIND_COORDINATOR,
    .version_min = KP_FIND_COORDINATOR_REQUEST_MIN_VERSION,
    .version_max = KP_FIND_COORDINATOR_REQUEST_MAX_VERSION,
    .on_broker = handle,
};
