// SPDX-License-Identifier: Apache-2.0
// Metadata: brokers, topics, leaders; creates missing topics where that is allowed.
//
// Null topics = all, empty = none (version 0: empty = all). A topic that is missing is asked of the
// controller when both the client and the broker allow it; the answer is then UNKNOWN_TOPIC_OR_PARTITION or
// the controller's refusal, and the client asks again. Just after a broker died, see suspects.h.
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/broker_list.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/request/client_usage.h"
#include "core/server/broker/broker.h"
#include "core/server/api/cluster_view.h"
#include "core/server/liveness/suspects.h"
#include "core/server/api/topic/loopback_warning.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"

typedef struct kp_metadata_response_metadata_response_topic topic_answer;
typedef struct kp_metadata_response_metadata_response_partition partition_answer;

#define OPERATIONS_FROM 8     // version with authorized operations
#define LISTENER_ERROR_FROM 6 // version that knows LISTENER_NOT_FOUND
#define IDS_FROM 10           // version with topic ids
#define BY_ID_FROM 12         // version that finds topics by id
#define AUTO_CREATE_FROM 4    // version that may forbid creation
#define HOLD_POLL_MS 1        // a held request looks for a newer image this often

struct metadata_op {
    struct request *rq;              // whose
    struct node_timer hold;          // runs while the answer is held
    mono_us arrived;                 // bounds the hold
    broker_id awaited;               // suspect that the answer would name as a leader
    struct kp_metadata_request *in;  // as asked
    struct kp_metadata_response out; // the answer
    struct slice *missing;           // names to create
    int32_t *missing_at;             // their topics in the answer
    unsigned missing_count;          // number of them
    const struct image *image; // what the answer names lies in it; a reference while it waits, else NULL
};

// Whether the answer names the broker as a leader, or else as any replica.
static bool names_broker(const struct kp_metadata_response *out, broker_id id, bool as_leader)
{
    for (int32_t t = 0; t < out->topics_count; t++) {
        for (int32_t i = 0; i < out->topics[t].partitions_count; i++) {
            const partition_answer *p = &out->topics[t].partitions[i];
            if (as_leader ? p->leader_id == id
                          : broker_list_has(broker_list_of(p->replica_nodes, p->replica_nodes_count), id)) {
                return true;
            }
        }
    }
    return false;
}

static struct suspect suspect_of(struct request *rq, broker_id id)
{
    return suspects_find(request_broker(rq)->suspects, node_now(rq->loop->loop), id);
}

// Admin clients ask without topics and then contact every listed broker, so they never see a dead one.
static bool lingers(struct request *rq, const struct kp_metadata_response *out, const struct image_broker *b)
{
    return !b->in_controlled_shutdown && suspect_of(rq, b->id).linger && names_broker(out, b->id, false);
}

// After the topics.
static void answer_brokers(struct request *rq, struct kp_metadata_response *out, const struct image *image)
{
    out->brokers = arena_alloc(&rq->arena, (size_t)image_broker_count(image) * sizeof *out->brokers);
    for (const struct image_broker *b = image_broker_next(image, NULL); b != NULL;
         b = image_broker_next(image, b)) {
        const struct image_endpoint *e = cluster_view_endpoint(b, rq->ctx->listener_name);
        if (e == NULL || (b->fenced && !lingers(rq, out, b))) {
            continue;
        }
        struct kp_metadata_response_metadata_response_broker *to = &out->brokers[out->brokers_count++];
        kp_metadata_response_metadata_response_broker_init(to);
        to->node_id = b->id;
        to->host = e->host;
        to->port = e->port;
        to->rack = b->rack;
    }
}

// Returns whether all were alive.
static bool keep_alive_brokers(struct request *rq, const struct image *image, broker_id *ids, int32_t *count)
{
    int32_t before = *count;
    *count = 0;
    for (int32_t i = 0; i < before; i++) {
        if (cluster_view_alive(image, ids[i], rq->ctx->listener_name)) {
            ids[(*count)++] = ids[i];
        }
    }
    return *count == before;
}

// A client of version 0 looks up every replica among the answer's brokers, which lack the fenced ones. So
// those replicas are left out too, and an error says that the list is incomplete.
static void leave_out_dead_replicas(struct request *rq, const struct image *image, partition_answer *to)
{
    (void)keep_alive_brokers(rq, image, to->isr_nodes, &to->isr_nodes_count);
    if (!keep_alive_brokers(rq, image, to->replica_nodes, &to->replica_nodes_count) &&
        to->error_code == KE_NONE) {
        to->error_code = KE_REPLICA_NOT_AVAILABLE;
    }
}

static void answer_partition(struct request *rq, const struct image *image, const struct image_partition *p,
                             partition_id index, partition_answer *to)
{
    kp_metadata_response_metadata_response_partition_init(to);
    to->partition_index = index;
    to->error_code = cluster_view_partition(image, p, rq->ctx->listener_name,
                                            rq->version >= LISTENER_ERROR_FROM, &to->leader_id);
    to->leader_epoch = p->epoch;
    to->replica_nodes = cluster_view_ids(rq, partition_replicas(p), p->replicas_count);
    to->replica_nodes_count = p->replicas_count;
    to->isr_nodes = cluster_view_ids(rq, partition_isr(p), p->isr_count);
    to->isr_nodes_count = p->isr_count;
    to->offline_replicas = cluster_view_offline(rq, image, p, &to->offline_replicas_count);
    if (rq->version == 0) {
        leave_out_dead_replicas(rq, image, to);
    }
}

static void answer_topic(struct request *rq, const struct metadata_op *op, const struct image *image,
                         const struct image_topic *t, topic_answer *to)
{
    kp_metadata_response_metadata_response_topic_init(to);
    to->name = topic_name(t);
    to->topic_id = topic_id(t);
    to->is_internal = topic_name_is_internal(to->name);
    if (op->in->include_topic_authorized_operations) {
        to->topic_authorized_operations = authorized_operations(rq->ctx, ACL_TOPIC, to->name);
    }
    to->partitions_count = topic_partition_count(t);
    to->partitions = arena_alloc(&rq->arena, (size_t)to->partitions_count * sizeof *to->partitions);
    int32_t n = 0;
    for (int32_t i = 0; i < to->partitions_count; i++) {
        const struct image_partition *p = topic_partition(t, i);
        if (p != NULL) {
            answer_partition(rq, image, p, i, &to->partitions[n++]);
        }
    }
    to->partitions_count = n;
}

static void answer_all(struct request *rq, struct metadata_op *op, const struct image *image)
{
    authorize_note_listing(rq->ctx, ACL_NO_ALTERNATIVE, ACL_TOPIC);
    op->out.topics = arena_alloc(&rq->arena, (size_t)image_topic_count(image) * sizeof *op->out.topics);
    for (const struct image_topic *t = image_topic_next(image, NULL); t != NULL;
         t = image_topic_next(image, t)) {
        if (authorize_quiet(rq->ctx, ACL_DESCRIBE, ACL_TOPIC, topic_name(t))) {
            answer_topic(rq, op, image, t, &op->out.topics[op->out.topics_count++]);
        }
    }
}

// Topics that a request has named, by name and by id.
struct named {
    struct hmap names, ids;
};

// Each topic is told once, as in Kafka: else a small request could ask for any number of copies.
static bool named_before(struct named *n, const struct kp_metadata_request_metadata_request_topic *t)
{
    return slice_is_null(t->name) ? hmap_put_uuid(&n->ids, t->topic_id, n) != NULL
                                  : hmap_put(&n->names, t->name, n) != NULL;
}

static void answer_named(struct request *rq, struct metadata_op *op, const struct image *image)
{
    const struct kp_metadata_request *in = op->in;
    bool may_create = (rq->version < AUTO_CREATE_FROM || in->allow_auto_topic_creation) &&
                      request_broker(rq)->settings.auto_create_topics &&
                      request_broker(rq)->env.ops != NULL &&
                      request_broker(rq)->env.ops->auto_create_topics != NULL;
    size_t n = (size_t)in->topics_count;
    op->out.topics = arena_alloc(&rq->arena, n * sizeof *op->out.topics);
    op->missing = arena_alloc(&rq->arena, n * sizeof *op->missing);
    op->missing_at = arena_alloc(&rq->arena, n * sizeof *op->missing_at);
    struct named named;
    hmap_init_for_peers(&named.names, HMAP_SLICE);
    hmap_init_for_peers(&named.ids, HMAP_UUID);
    for (int32_t i = 0; i < in->topics_count; i++) {
        const struct kp_metadata_request_metadata_request_topic *asked = &in->topics[i];
        if (in->topics_count > 1 && named_before(&named, asked)) {
            continue;
        }
        bool by_id = rq->version >= IDS_FROM && slice_is_null(asked->name);
        const struct image_topic *t =
            by_id ? image_topic(image, asked->topic_id) : image_topic_named(image, asked->name);
        topic_answer *to = &op->out.topics[op->out.topics_count++];
        bool told = (by_id && t == NULL) ||
                    authorize(rq->ctx, ACL_DESCRIBE, ACL_TOPIC, by_id ? topic_name(t) : asked->name);
        if (t != NULL && told) {
            answer_topic(rq, op, image, t, to);
            continue;
        }
        kp_metadata_response_metadata_response_topic_init(to);
        to->name = asked->name;
        to->topic_id = asked->topic_id;
        to->is_internal = !by_id && topic_name_is_internal(asked->name);
        told = told && (by_id || !may_create || authorize_topic_creation(rq->ctx, asked->name));
        if (told && !by_id && in->include_topic_authorized_operations) {
            to->topic_authorized_operations = authorized_operations(rq->ctx, ACL_TOPIC, to->name);
        }
        if (!told) {
            to->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
        } else if (by_id) {
            to->error_code = KE_UNKNOWN_TOPIC_ID;
        } else if (topic_name_check(asked->name) != NULL) {
            to->error_code = KE_INVALID_TOPIC_EXCEPTION;
        } else {
            to->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
            if (may_create) {
                op->missing[op->missing_count] = asked->name;
                op->missing_at[op->missing_count++] = op->out.topics_count - 1;
                continue;
            }
        }
        client_usage_refuse_topic(rq, to->error_code, CLIENT_WRITER, to->topic_id, to->name);
    }
    hmap_fini(&named.names);
    hmap_fini(&named.ids);
}

static void created(struct request *rq, const int16_t *errors, unsigned count)
{
    struct metadata_op *op = rq->state;
    for (unsigned i = 0; i < count && i < op->missing_count; i++) {
        topic_answer *to = &op->out.topics[op->missing_at[i]];
        // Made, or made by somebody else meanwhile: the client asks again for its leader.
        bool there =
            errors[i] == KE_NONE || errors[i] == KE_TOPIC_ALREADY_EXISTS || errors[i] == KE_REQUEST_TIMED_OUT;
        to->error_code = there ? KE_UNKNOWN_TOPIC_OR_PARTITION : errors[i];
        client_usage_refuse_topic(rq, to->error_code, CLIENT_WRITER, UUID_ZERO, to->name);
    }
    op->out.throttle_time_ms = rq->throttle_ms;
    const struct image *image = op->image;
    REQUEST_REPLY(rq, metadata_response, &op->out);
    image_unref(image);
}

// A topic that is named by both is looked for by its id: a client that knows the id must not be told of
// another topic that has the name by now.
static void prefer_ids(const struct request *rq, struct kp_metadata_request *in)
{
    for (int32_t i = 0; rq->version >= BY_ID_FROM && i < in->topics_count; i++) {
        if (!uuid_is_zero(in->topics[i].topic_id)) {
            in->topics[i].name = SLICE_NULL;
        }
    }
}

// Versions 10 and 11 have the field of the topic id, but do not look topics up by it.
static bool asks_by_id_too_early(const struct request *rq, const struct kp_metadata_request *in)
{
    for (int32_t i = 0; rq->version >= IDS_FROM && rq->version < BY_ID_FROM && i < in->topics_count; i++) {
        if (slice_is_null(in->topics[i].name) || !uuid_is_zero(in->topics[i].topic_id)) {
            return true;
        }
    }
    return false;
}

static void refuse(struct request *rq, const struct kp_metadata_request *in, int16_t error)
{
    struct kp_metadata_response out;
    kp_metadata_response_init(&out);
    out.throttle_time_ms = rq->throttle_ms;
    out.topics = arena_alloc(&rq->arena, (size_t)in->topics_count * sizeof *out.topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        topic_answer *to = &out.topics[out.topics_count++];
        kp_metadata_response_metadata_response_topic_init(to);
        to->error_code = error;
        to->name = in->topics[i].name;
        to->topic_id = in->topics[i].topic_id;
    }
    REQUEST_REPLY(rq, metadata_response, &out);
}

static bool must_wait_for(struct metadata_op *op, broker_id id)
{
    struct request *rq = op->rq;
    return suspect_of(rq, id).hold && image_set_count(request_image(rq), IMAGE_SET_LEADER, id) > 0 &&
           node_now(rq->loop->loop) - op->arrived < (mono_us)request_broker(rq)->suspects->hold_ms * 1000;
}

static void cancel_hold(struct request *rq)
{
    struct metadata_op *op = rq->state;
    node_timer_stop(rq->loop->loop, &op->hold);
    request_abandon(rq);
}

// True: the answer names a leader that may just have died, and will be made again.
static bool hold(struct metadata_op *op)
{
    for (int32_t i = 0; i < op->out.brokers_count; i++) {
        op->awaited = op->out.brokers[i].node_id;
        if (must_wait_for(op, op->awaited) && names_broker(&op->out, op->awaited, true)) {
            op->rq->cancel = cancel_hold;
            node_timer_start(op->rq->loop->loop, &op->hold, HOLD_POLL_MS);
            return true;
        }
    }
    return false;
}

static void answer(struct metadata_op *op)
{
    struct request *rq = op->rq;
    const struct kp_metadata_request *in = op->in;
    const struct image *image = request_image(rq);
    op->missing_count = 0;
    kp_metadata_response_init(&op->out);
    op->out.throttle_time_ms = rq->throttle_ms;
    op->out.cluster_id = slice_str(rq->listener->cluster_id);
    op->out.controller_id = cluster_view_controller(rq, image);
    if (in->include_cluster_authorized_operations) {
        op->out.cluster_authorized_operations = authorized_operations(rq->ctx, ACL_CLUSTER, ACL_CLUSTER_NAME);
    }
    if (in->topics_count < 0 || (rq->version == 0 && in->topics_count == 0)) {
        answer_all(rq, op, image);
    } else {
        answer_named(rq, op, image);
    }
    answer_brokers(rq, &op->out, image);
    if (hold(op)) {
        return;
    }
    if (op->missing_count > 0) {
        op->image = image_ref(image); // this loop may have a newer one by then
        struct broker *b = request_broker(rq);
        b->env.ops->auto_create_topics(b, rq, op->missing, op->missing_count, created);
        return;
    }
    REQUEST_REPLY(rq, metadata_response, &op->out);
}

static void hold_cb(struct node_timer *t)
{
    struct metadata_op *op = LIST_ENTRY(t, struct metadata_op, hold);
    if (must_wait_for(op, op->awaited)) {
        node_timer_start(op->rq->loop->loop, &op->hold, HOLD_POLL_MS);
        return;
    }
    op->rq->cancel = NULL;
    answer(op);
}

void api_metadata(struct request *rq)
{
    struct kp_metadata_request *in = REQUEST_DECODE(rq, metadata_request);
    if (in == NULL) {
        return;
    }
    if (asks_by_id_too_early(rq, in)) {
        refuse(rq, in, KE_INVALID_REQUEST);
        return;
    }
    loopback_warning_check(rq);
    prefer_ids(rq, in);
    struct metadata_op *op = arena_alloc(&rq->arena, sizeof *op);
    *op = (struct metadata_op){.rq = rq, .in = in, .hold.fire = hold_cb, .arrived = node_now(rq->loop->loop)};
    rq->state = op;
    answer(op);
}
