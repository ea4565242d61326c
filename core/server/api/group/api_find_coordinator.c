// SPDX-License-Identifier: Apache-2.0
// FindCoordinator: the broker that leads a group's partition of __consumer_offsets, a transactional id's of
// __transaction_state, or a share partition's of __share_group_state. The topics are created on first use.
#include "core/base/hash.h"
#include "core/base/list.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/api/cluster_view.h"
#include "core/server/controller_client/internal_topics.h"
#include "core/server/broker/broker.h"
#include "core/share/state_key.h"

#define BATCHED_FROM 4
#define SHARE_KEYS_FROM 6
#define POLL_MS 5     // while a topic that was just created makes its way into the image
#define POLLS_MAX 200 // after that the client is told to retry
#define WARNING_PERIOD_US 60000000

enum key_type { KEY_GROUP, KEY_TRANSACTION, KEY_SHARE };

static const struct key_kind {
    const char *topic;
    const char *component, *warning; // for log lines
    enum acl_operation operation;    // that the caller needs
    enum acl_resource resource;      // on the key, or on the cluster
    int16_t denied;
    const char *denial;
} kinds[] = {
    [KEY_GROUP] = {TOPIC_CONSUMER_OFFSETS, "group", "consumer groups are unavailable", ACL_DESCRIBE,
                   ACL_GROUP, KE_GROUP_AUTHORIZATION_FAILED, "You may not describe this id."},
    [KEY_TRANSACTION] = {TOPIC_TRANSACTION_STATE, "txn", "transactions are unavailable", ACL_DESCRIBE,
                         ACL_TRANSACTIONAL_ID, KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                         "You may not describe this id."},
    [KEY_SHARE] = {TOPIC_SHARE_GROUP_STATE, "share", "share groups are unavailable", ACL_CLUSTER_ACTION,
                   ACL_CLUSTER, KE_CLUSTER_AUTHORIZATION_FAILED,
                   "Only brokers may look up share coordinators."},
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

static struct slice resource_of(const struct lookup *l, struct slice key)
{
    return l->kind->resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : key;
}

static answer find(const struct lookup *l, struct slice key)
{
    const struct request *rq = l->rq;
    if (!l->kind)
        return refusal(key, KE_INVALID_REQUEST, "Unknown key type.");
    if (!authorize(rq->ctx, l->kind->operation, l->kind->resource, resource_of(l, key)))
        return refusal(key, l->kind->denied, l->kind->denial);
    bool is_share = l->in->key_type == KEY_SHARE;
    struct share_key share;
    if (is_share && !share_key_parse(key, &share))
        return refusal(key, KE_INVALID_REQUEST, "The key must be GROUP:TOPIC_ID:PARTITION.");
    const struct image_topic *t = state_topic(l);
    if (!t || topic_partition_count(t) == 0)
        return refusal(key, KE_COORDINATOR_NOT_AVAILABLE,
                       l->problem ? l->problem : "The coordinator's topic is being created.");
    const struct image *image = request_image(rq);
    int32_t count = topic_partition_count(t);
    const struct image_partition *p = topic_partition(t, is_share ? share_key_partition(&share, count)
                                                                  : hash_coordinator_partition(key, count));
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

static void created(struct request *rq, const int16_t *errors, unsigned count)
{
    struct lookup *l = rq->state;
    struct broker *b = request_broker(rq);
    if (errors[0] != KE_NONE && errors[0] != KE_TOPIC_ALREADY_EXISTS) {
        internal_topic_note_failure(b, l->kind->topic, errors[0]);
        l->problem = internal_topic_explain(l->kind->topic, errors[0], &rq->arena);
        if (log_limit_allow(&b->internal_topic_warnings, node_clock(b->node), WARNING_PERIOD_US, 1, NULL))
            log_warn(b->log, l->kind->component, l->kind->warning, "reason=%s", l->problem);
    }
    await_topic(&l->timer);
}

static bool may_look_up_any(const struct lookup *l)
{
    bool batched = l->rq->version >= BATCHED_FROM;
    const struct slice *keys = batched ? l->in->coordinator_keys : &l->in->key;
    for (int32_t i = 0; i < (batched ? l->in->coordinator_keys_count : 1); i++)
        if (authorize_quiet(l->rq->ctx, l->kind->operation, l->kind->resource, resource_of(l, keys[i])))
            return true;
    return false;
}

void api_find_coordinator(struct request *rq)
{
    const struct kp_find_coordinator_request *in = REQUEST_DECODE(rq, find_coordinator_request);
    if (!in || !request_has_room(rq, (size_t)in->coordinator_keys_count, 4 * sizeof(answer)))
        return;
    struct lookup *l = arena_alloc(&rq->arena, sizeof *l);
    *l = (struct lookup){.rq = rq, .in = in, .timer.fire = await_topic};
    rq->state = l;
    struct broker *b = request_broker(rq);
    if (in->key_type == KEY_GROUP || in->key_type == KEY_TRANSACTION ||
        (in->key_type == KEY_SHARE && rq->version >= SHARE_KEYS_FROM))
        l->kind = &kinds[in->key_type];
    if (l->kind && !state_topic(l) && may_look_up_any(l))
        b->env.ops->auto_create_topics(b, rq, (struct slice[]){slice_str(l->kind->topic)}, 1, created);
    else
        reply(l);
}
