// SPDX-License-Identifier: Apache-2.0
// Answers CopyMetadata with what the node's broker and controller know, also on a broker that cannot start.
//
// A broker accepts no client before a controller has unfenced it. If that takes long, the quorum may be lost
// and the broker's copy needed, so its listeners then admit kraft-format, for this one request. Logins and
// ACLs are checked against the metadata that the broker has on disk.
//
// One CopyMetadata at a time makes its way through the node:
//
//   request's loop -> broker loop -> controller loop -> pool -> request's loop
//                     fence, image   term, image        logs, bytes
//
// A node without one of the roles skips that loop, and an error skips to the reply.
#include "core/base/mem.h"
#include "core/config/key.h"
#include "core/protocol/gen/copy_metadata_request.h"
#include "core/protocol/gen/copy_metadata_response.h"
#include "core/protocol/gen/errors.h"
#include "core/recovery/log_inventory.h"
#include "core/security/audit.h"
#include "core/security/authorize.h"
#include "core/server/api/security/access.h"
#include "core/server/request/copy_source.h"
#include "core/server/controller_client/metadata_history.h"
#include "core/server/server_priv.h"
#include "raft/quorum_tail.h"
#include "core/controller/security/node_authorizers.h"

#define WAITING_MS 1000 // an ordinary start takes less

struct copy_call {
    struct node_task hop;               // to the next loop
    struct node_job job;                // lists and encodes
    struct server_copies *owner;        // whose
    struct request *rq;                 // touched only on its loop
    struct kp_copy_metadata_request in; // without its texts
    bool may_see_secrets;               // an authorizer has admitted it, or it came on a listener for nodes
    struct metadata_copy copy;          // being filled
    struct strbuf bytes;                // of it
    enum kafka_error error;             // of the response
    struct errmsg why;                  // its message
};

// A data loop's image while the broker waits.
struct waiting_loop {
    struct node_task task;      // replaces `image`
    struct node_loop *loop;     // which
    struct image *_Atomic next; // for the task; NULL none
    atomic_bool posted;         // the task is under way
    struct image *image;        // NULL none
};

struct waiting_listener {
    struct request_listener request; // first member
    struct server_copies *owner;     // whose
};

struct server_copies {
    struct copy_source source;          // first member
    struct server *server;              // whose
    atomic_bool busy;                   // `call` is in use
    struct copy_call *call;             // NULL none
    struct node_timer timer;            // begins the waiting
    atomic_bool waiting;                // the next two are ready, and connections are accepted
    struct waiting_listener *listeners; // one for each of the server's; NULL until the broker waits
    struct waiting_loop *loops;         // one for each data loop; the same
};

// ---- a request ------------------------------------------------------------------------------------------
static void free_call(struct server_copies *c)
{
    metadata_copy_fini(&c->call->copy);
    strbuf_fini(&c->call->bytes);
    mem_free(c->call);
    c->call = NULL;
    atomic_store(&c->busy, false);
}

static void reply(struct request *rq, enum kafka_error error, const char *message, struct slice bytes)
{
    struct kp_copy_metadata_response out = {.error_code = (int16_t)error,
                                            .error_message = error ? slice_str(message) : SLICE_NULL,
                                            .copy = bytes};
    REQUEST_REPLY(rq, copy_metadata_response, &out);
}

static void finish(struct node_job *job)
{
    struct copy_call *call = LIST_ENTRY(job, struct copy_call, job);
    struct request *rq = call->rq;
    if (call->error == KE_NONE && (call->in.with_records || call->in.fence_below > 0))
        audit_change(call->owner->server->log, rq->ctx, "metadata copied", "end_offset=%lld fence_below=%d",
                     (long long)call->copy.header.end_offset, call->in.fence_below);
    if (request_gone(rq))
        request_abandon(rq);
    else if (call->error != KE_NONE)
        reply(rq, call->error, call->why.text, SLICE_LIT(""));
    else if (request_has_room(rq, call->bytes.len, 1))
        reply(rq, KE_NONE, NULL, strbuf_slice(&call->bytes));
    free_call(call->owner);
}

static int any_user(const struct image_scram *user, void *data)
{
    return 1;
}

// DescribeConfigs hides the same values.
static int any_password(const struct image_config *config, void *data)
{
    for (int32_t i = 0; config->type == CONFIG_RESOURCE_BROKER && i < config->entries_count; i++) {
        const struct config_key *key = config_find(CONFIG_KIND_BROKER, config->entries[i].key);
        if (!key || config_is_sensitive(key))
            return 1;
    }
    return 0;
}

static bool has_secrets(const struct image *image)
{
    return image_scram_each(image, any_user, NULL) != 0 || image_config_each(image, any_password, NULL) != 0;
}

// Only a controller would refuse such a node, and none need be running.
#define LOST_AUTHORIZER "the node has enforced ACLs, but its file now lacks authorizer.class.name"
static bool has_lost_authorizer(const struct server *s, const struct image *image)
{
    return image && node_authorizer_of_file(&s->config->values) == AUTHORIZER_UNSET &&
           node_authorizer_was_on(image, s->config->id);
}

static void encode(struct node_job *job)
{
    struct copy_call *call = LIST_ENTRY(job, struct copy_call, job);
    const struct server *s = call->owner->server;
    if (call->error != KE_NONE)
        return;
    if ((call->in.with_records || call->in.with_logs) && has_lost_authorizer(s, call->copy.image))
        call->error = err_set(&call->why, KE_CLUSTER_AUTHORIZATION_FAILED, LOST_AUTHORIZER);
    else if (call->in.with_records && !call->may_see_secrets && has_secrets(call->copy.image))
        call->error =
            err_set(&call->why, KE_CLUSTER_AUTHORIZATION_FAILED,
                    s->config->authorizer
                        ? "the metadata holds secrets: ask as a super user, with an ACL for ClusterAction on "
                          "the cluster, or with this node's own login on the listener %s"
                        : "the metadata holds secrets and there is no authorizer, so ask on the listener %s",
                    s->config->inter_broker_listener);
    else if (call->in.with_logs && s->config->is_broker &&
             log_inventory_take(s->opts.fs, s->config, &call->copy, &call->why) != 0)
        call->error = KE_KAFKA_STORAGE_ERROR;
    else if (metadata_copy_encode(&call->copy, call->in.with_records, &call->bytes, &call->why) != 0)
        call->error = KE_UNKNOWN_SERVER_ERROR;
}

static void ask_controller(struct node_task *task)
{
    struct copy_call *call = LIST_ENTRY(task, struct copy_call, hop);
    struct server *s = call->owner->server;
    struct kp_metadata_copy_header *h = &call->copy.header;
    if (atomic_load(&s->controller_accepts)) {
        struct quorum *q = controller_node_quorum(s->controller);
        struct image *image = call->in.with_uncommitted ? quorum_image_with_tail(q) : quorum_image(q);
        // A serving broker's image can be ahead of its node's voter, or of a generation that the voter lacks.
        if (history_is_ahead(history_position_of(image), metadata_copy_position(&call->copy)) && !h->diverged)
            metadata_copy_set_image(&call->copy, image);
        if (generation_of(image) >= h->generation)
            h->dynamic = quorum_kraft_version(q) > 0;
        image_unref(image);
        if (quorum_is_active(q))
            h->active_controller = s->config->id;
        if (quorum_term(q) > h->term)
            h->term = quorum_term(q);
    }
    node_pool_run(s->pool_short, &call->job);
}

static void leave_broker(void *data, int fence_error)
{
    struct copy_call *call = data;
    struct server *s = call->owner->server;
    if (fence_error != 0)
        call->error = err_set(&call->why, KE_KAFKA_STORAGE_ERROR, "the fence cannot be stored: %s",
                              err_text(fence_error));
    if (s->history) {
        metadata_history_describe(s->history, &call->copy);
        call->copy.header.dynamic = s->follower && metadata_follower_voters(s->follower);
    }
    call->hop.run = ask_controller;
    if (s->controller_loop)
        node_loop_post(s->controller_loop, &call->hop);
    else
        node_pool_run(s->pool_short, &call->job);
}

static void ask_broker(struct node_task *task)
{
    struct copy_call *call = LIST_ENTRY(task, struct copy_call, hop);
    struct server *s = call->owner->server;
    node_id active = s->lifecycle ? controller_channel_active(s->heartbeats) : -1;
    call->copy.header.active_controller = active;
    if (call->in.fence_below > 0 && active >= 0)
        call->error = err_set(&call->why, KE_INVALID_REQUEST, "it follows the active controller %d", active);
    else if (call->in.fence_below > 0 && has_lost_authorizer(s, metadata_history_image(s->history)))
        call->error = err_set(&call->why, KE_CLUSTER_AUTHORIZATION_FAILED, LOST_AUTHORIZER);
    if (call->in.fence_below > 0 && call->error == KE_NONE)
        metadata_history_fence(s->history, call->in.fence_below, call, leave_broker);
    else
        leave_broker(call, 0);
}

// Clients may share the inter-broker listener, so a node is recognized there by its login, if there are
// logins and an authorizer.
static bool may_see_secrets(const struct server *s, const struct request *rq)
{
    if (rq->ctx->authorizer ? authorize_explicit_quiet(rq->ctx, ACL_CLUSTER_ACTION)
                            : rq->listener->controller)
        return true;
    return strcmp(rq->listener->name, s->config->inter_broker_listener) == 0 &&
           (!rq->listener->authorizer || slice_equal_str(rq->ctx->principal_name, "ANONYMOUS") ||
            server_sasl_is_own_user(s, rq->ctx->principal_name));
}

static void answer(struct copy_source *source, struct request *rq, const struct kp_copy_metadata_request *in)
{
    struct server_copies *c = (struct server_copies *)source;
    struct server *s = c->server;
    if (atomic_exchange(&c->busy, true)) {
        reply(rq, KE_REQUEST_TIMED_OUT, "another copy is being made; try again", SLICE_LIT(""));
        return;
    }
    struct copy_call *call = c->call = mem_alloc(sizeof *call);
    *call = (struct copy_call){.hop = {.run = ask_broker},
                               .job = {.work = encode, .done = finish, .loop = rq->loop->loop},
                               .owner = c,
                               .rq = rq,
                               .in = *in};
    call->may_see_secrets = may_see_secrets(s, rq);
    metadata_copy_init(&call->copy);
    struct kp_metadata_copy_header *h = &call->copy.header;
    h->cluster_id = slice_str(s->cluster_id);
    h->node_id = s->config->id;
    h->is_broker = s->config->is_broker;
    h->listener = slice_str(rq->listener->name);
    h->time_ms = node_wall(s->node);
    (void)request_keep_context(rq); // for the audit line
    if (s->broker_loop)
        node_loop_post(s->broker_loop, &call->hop);
    else
        leave_broker(call, 0);
}

// ---- a broker that waits --------------------------------------------------------------------------------
static const struct image *waiting_image(const struct request *rq)
{
    const struct server_copies *c = ((const struct waiting_listener *)rq->listener)->owner;
    return c->loops[rq->loop->data->index].image;
}

static request_handler *waiting_guard(struct request *rq, request_handler *handler)
{
    bool allowed = rq->api_key == KP_API_API_VERSIONS || rq->api_key == KP_API_SASL_HANDSHAKE ||
                   rq->api_key == KP_API_SASL_AUTHENTICATE || rq->api_key == KP_API_COPY_METADATA;
    if (!allowed || !slice_equal_str(rq->client_id, "kraft-format"))
        return request_close;
    return rq->listener->authorizer ? access_guard(rq, handler) : handler;
}

static void take_image(struct node_task *task)
{
    struct waiting_loop *l = LIST_ENTRY(task, struct waiting_loop, task);
    atomic_store(&l->posted, false);
    image_unref(l->image);
    l->image = atomic_exchange(&l->next, NULL);
}

// Called twice at most: with an image, then with NULL.
static void hand_out_image(struct server_copies *c, const struct image *image)
{
    for (unsigned i = 0; i < c->server->data_loops_count; i++) {
        struct waiting_loop *l = &c->loops[i];
        image_unref(atomic_exchange(&l->next, image ? image_ref(image) : NULL));
        if (!atomic_exchange(&l->posted, true))
            node_loop_post(l->loop, &l->task);
    }
}

static void open_to_recovery(struct node_timer *timer)
{
    struct server_copies *c = LIST_ENTRY(timer, struct server_copies, timer);
    const struct server *s = c->server;
    c->listeners = mem_calloc(s->listeners_count, sizeof *c->listeners);
    for (uint32_t i = 0; i < s->listeners_count; i++) {
        if (s->listeners[i].request.controller)
            continue;
        c->listeners[i] = (struct waiting_listener){s->listeners[i].request, c};
        c->listeners[i].request.guard = waiting_guard;
        c->listeners[i].request.image = waiting_image;
    }
    c->loops = mem_calloc(s->data_loops_count, sizeof *c->loops);
    for (unsigned i = 0; i < s->data_loops_count; i++) {
        c->loops[i].task.run = take_image;
        c->loops[i].loop = s->data_loops[i];
    }
    const struct image *image = metadata_history_image(s->history);
    hand_out_image(c, image && image_metadata_version(image) > 0 ? image : NULL);
    atomic_store(&c->waiting, true);
}

void server_copies_begin_waiting(struct server_copies *c)
{
    node_timer_start(c->server->broker_loop, &c->timer, WAITING_MS);
}

void server_copies_end_waiting(struct server_copies *c)
{
    node_timer_stop(c->server->broker_loop, &c->timer);
    if (atomic_exchange(&c->waiting, false))
        hand_out_image(c, NULL);
}

int server_copies_accept(struct server_copies *c, const struct server_listener *listener,
                         struct node_conn *conn)
{
    if (!atomic_load(&c->waiting))
        return ERR_STATE;
    return request_accept(conn, &c->listeners[listener - c->server->listeners].request);
}

// ---- life -----------------------------------------------------------------------------------------------
struct server_copies *server_copies_create(struct server *s)
{
    struct server_copies *c = mem_alloc(sizeof *c);
    *c = (struct server_copies){
        .source = {.answer = answer}, .server = s, .timer = {.fire = open_to_recovery}};
    return c;
}

struct copy_source *server_copies_source(struct server_copies *c)
{
    return &c->source;
}

void server_copies_free(struct server_copies *c)
{
    if (!c)
        return;
    if (c->call)
        free_call(c);
    for (unsigned i = 0; c->loops && i < c->server->data_loops_count; i++) {
        image_unref(atomic_load(&c->loops[i].next));
        image_unref(c->loops[i].image);
    }
    mem_free(c->loops);
    mem_free(c->listeners);
    mem_free(c);
}
