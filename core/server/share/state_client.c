// SPDX-License-Identifier: Apache-2.0
// Takes each call to its coordinator: as a step on the shard's loop if this broker is the one, else in a
// request.
//
// A call waits and is routed again if
// - __share_group_state does not exist yet, or its partition has no leader;
// - the coordinator has moved, is loading, cannot write or does not answer;
// - the coordinator does not know a partition that this broker knows, because its metadata is behind.
// Repeating a call is safe: all five operations are idempotent.
#include "core/server/share/state_client.h"

#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/metadata/release.h"
#include "core/metadata/topic_name.h"
#include "core/server/controller_client/internal_topics.h"
#include "core/server/coordinator/coordinator.h"
#include "core/server/link/broker_calls.h"
#include "core/server/share/state_service.h"
#include "core/server/share/state_wire.h"
#include "core/share/state_key.h"
#include "core/share/state_shard.h"

#define RETRY_FOR_US 10000000 // outlasts a failover, and ends well before a client's request times out
#define BACKOFF_MS_FIRST 2
#define BACKOFF_MS_MAX 64
#define CREATE_PAUSE_US 1000000 // between attempts to create the topic
#define WARNING_PERIOD_US 60000000
#define NAME_PREFIX_BYTES (sizeof(struct uuid) + sizeof(partition_id))

struct share_client {
    struct broker_loop *loop;
    struct broker_calls remote[SHARE_STATE_OPS];
    struct list calls;         // struct pending
    mono_us create_not_before; // UINT64_MAX while the controller is being asked
    int16_t create_error;      // why the controller last refused the topic; KE_NONE
    struct log_limit warnings;
    struct node_task stop;
    bool stopped;
};

// A call from share_state_send until its `done`.
struct pending {
    struct list_node link; // in the client's `calls`
    struct share_client *client;
    struct share_state_call *call;
    struct share_state result; // of a local step, which may run on another loop
    struct broker_call remote;
    struct node_timer retry;
    struct node_task give_up; // ends a call that was sent after the stop
    mono_us deadline;
    uint32_t failures;
    uint8_t name[]; // identifies its result in a response
};

static void route(struct pending *p);

static struct node_loop *loop_of(const struct share_client *c)
{
    return c->loop->requests.loop;
}

// ---- outcomes

static void finish(struct pending *p, int16_t error, const char *message)
{
    struct share_state_call *call = p->call;
    list_remove(&p->link);
    mem_free(p);
    call->error = error;
    call->message = message;
    call->done(call);
}

static void give_up(struct pending *p)
{
    bool refused = p->client->create_error != KE_NONE;
    finish(p, KE_COORDINATOR_NOT_AVAILABLE,
           refused ? TOPIC_SHARE_GROUP_STATE " cannot be created; the broker's log says why."
                   : "The share coordinator is not available.");
}

static void retry_cb(struct node_timer *t)
{
    struct pending *p = LIST_ENTRY(t, struct pending, retry);
    if (p->client->create_error != KE_NONE || node_now(loop_of(p->client)) >= p->deadline)
        give_up(p);
    else
        route(p);
}

static void retry_later(struct pending *p)
{
    node_timer_start(loop_of(p->client), &p->retry,
                     backoff_ms(BACKOFF_MS_FIRST, BACKOFF_MS_MAX, ++p->failures));
}

static bool is_passing(const struct pending *p, int16_t error)
{
    const struct share_key *key = &p->call->key;
    if (error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        return image_partition(p->client->loop->image, key->topic_id, key->partition) != NULL;
    return coordinator_is_unavailable(error) || error == KE_REQUEST_TIMED_OUT;
}

static const char *explain(struct share_client *c, int16_t error)
{
    struct broker *b = c->loop->broker;
    if (error != KE_CLUSTER_AUTHORIZATION_FAILED)
        return NULL;
    if (log_limit_allow(&c->warnings, node_now(loop_of(c)), WARNING_PERIOD_US, 1, NULL))
        log_warn(b->log, "share", "the share coordinator refuses this broker", "reason=%s",
                 "its principal needs CLUSTER_ACTION on the cluster");
    return "The brokers' principal needs CLUSTER_ACTION on the cluster.";
}

static void answered(struct pending *p, int16_t error, const struct share_state *state)
{
    struct share_state_call *call = p->call;
    if (error == KE_NONE && call->op == SHARE_STATE_READ) {
        leader_epoch own = call->state.leader_epoch;
        call->state = *state;
        call->state.leader_epoch = own;
        call->state.complete = SHARE_UNSET; // a response lacks it
    } else if (error == KE_NONE && call->op == SHARE_STATE_SUMMARIZE) {
        call->state = *state;
    }
    if (!is_passing(p, error))
        finish(p, error, explain(p->client, error));
    else if (p->client->stopped)
        give_up(p);
    else
        retry_later(p);
}

// ---- a coordinator on this broker

static int16_t run_local(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct pending *p = state;
    p->result = p->call->state;
    return share_state_run(s, call, p->call->op, &p->call->key, &p->result);
}

static void local_done(void *state, int16_t error)
{
    struct pending *p = state;
    answered(p, error, &p->result);
}

static const struct coordinator_op writing_op = {.writes = true, .run = run_local};
static const struct coordinator_op reading_op = {.run = run_local};

// ---- a coordinator on another broker

static struct slice write_name(uint8_t *name, const struct share_key *key, bool with_group)
{
    memcpy(name, &key->topic_id, sizeof key->topic_id);
    memcpy(name + sizeof key->topic_id, &key->partition, sizeof key->partition);
    if (with_group)
        memcpy(name + NAME_PREFIX_BYTES, key->group.data, key->group.len);
    return slice_of(name, NAME_PREFIX_BYTES + (with_group ? key->group.len : 0));
}

static void build_request(void *request, struct broker_call *const *calls, int32_t count, struct arena *arena)
{
    struct share_items list = {arena_alloc(arena, (size_t)count * sizeof *list.items), count};
    for (int32_t i = 0; i < count; i++) {
        const struct share_state_call *call = LIST_ENTRY(calls[i], struct pending, remote)->call;
        list.items[i] = (struct share_item){
            .key = call->key, .state = call->state, .names_group = slice_is_null(calls[i]->scope)};
    }
    share_wire_pack(LIST_ENTRY(calls[0], struct pending, remote)->call->op, KP_REQUEST, list, request, arena);
}

struct results {
    struct share_items list;
    struct arena *arena; // for their names
};

static const void *unpack_response(int16_t api, const void *response, struct arena *arena)
{
    struct results r = {share_wire_unpack(share_wire_op(api), KP_RESPONSE, response, arena), arena};
    return arena_dup(arena, &r, sizeof r);
}

static const void *result_at(const void *response, int32_t index, struct slice *key)
{
    const struct results *r = response;
    if (index >= r->list.count)
        return NULL;
    const struct share_item *item = &r->list.items[index];
    uint8_t *name = arena_try_alloc(r->arena, NAME_PREFIX_BYTES + item->key.group.len);
    if (!name)
        return NULL;
    *key = write_name(name, &item->key, item->names_group);
    return item;
}

static void remote_done(struct broker_call *call, const void *result)
{
    static const struct share_item silence = {.error = KE_COORDINATOR_NOT_AVAILABLE};
    const struct share_item *item = result ? result : &silence;
    answered(LIST_ENTRY(call, struct pending, remote), item->error, &item->state);
}

#define REMOTE_API(client_id, api, highest_version)                                                          \
    {                                                                                                        \
        .name = (client_id), .key = KP_API_##api, .version_max = (highest_version), .build = build_request,  \
        .unpack = unpack_response, .result = result_at, .done = remote_done                                  \
    }

static const struct broker_api remote_apis[SHARE_STATE_OPS] = {
    [SHARE_STATE_INITIALIZE] = REMOTE_API("share-initialize", INITIALIZE_SHARE_GROUP_STATE, 0),
    [SHARE_STATE_READ] = REMOTE_API("share-read", READ_SHARE_GROUP_STATE, 0),
    [SHARE_STATE_WRITE] = REMOTE_API("share-write", WRITE_SHARE_GROUP_STATE, 1),
    [SHARE_STATE_DELETE] = REMOTE_API("share-delete", DELETE_SHARE_GROUP_STATE, 0),
    [SHARE_STATE_SUMMARIZE] = REMOTE_API("share-summary", READ_SHARE_GROUP_STATE_SUMMARY, 1),
};

static void send_remote(struct pending *p, const struct image_broker *to)
{
    const struct share_state_call *call = p->call;
    bool mixes_groups = call->op == SHARE_STATE_WRITE && call->key.group.len > 0 && !broker_runs_kafka(to);
    p->remote.key = write_name(p->name, &call->key, mixes_groups);
    p->remote.scope = mixes_groups ? SLICE_NULL : call->key.group;
    broker_calls_send(&p->client->remote[call->op], to->id, &p->remote);
}

// ---- the topic

static void topic_created(void *data, int16_t error)
{
    struct share_client *c = data;
    struct broker *b = c->loop->broker;
    bool exists = error == KE_NONE || error == KE_TOPIC_ALREADY_EXISTS;
    c->create_not_before = node_now(loop_of(c)) + CREATE_PAUSE_US;
    c->create_error = (int16_t)(exists ? KE_NONE : error);
    if (!exists)
        internal_topic_note_failure(b, TOPIC_SHARE_GROUP_STATE, error);
    if (exists || c->stopped ||
        !log_limit_allow(&c->warnings, node_now(loop_of(c)), WARNING_PERIOD_US, 1, NULL))
        return;
    struct arena arena;
    arena_init(&arena);
    log_warn(b->log, "share", "share groups are unavailable", "reason=%s",
             internal_topic_explain(TOPIC_SHARE_GROUP_STATE, error, &arena));
    arena_fini(&arena);
}

static void create_topic(struct share_client *c)
{
    if (node_now(loop_of(c)) < c->create_not_before)
        return;
    c->create_not_before = UINT64_MAX;
    c->create_error = KE_NONE;
    struct broker *b = c->loop->broker;
    struct arena arena;
    struct kp_create_topics_request_creatable_topic topic = {.name = SLICE_LIT(TOPIC_SHARE_GROUP_STATE)};
    arena_init(&arena);
    internal_topic_configure(&topic, b->settings.config, c->loop->image, &arena);
    b->env.ops->create_own_topic(b, loop_of(c), &topic, c, topic_created);
    arena_fini(&arena);
}

// ---- calls

static void route(struct pending *p)
{
    struct share_client *c = p->client;
    struct broker *b = c->loop->broker;
    const struct image_topic *t = image_topic_named(c->loop->image, SLICE_LIT(TOPIC_SHARE_GROUP_STATE));
    if (!t || topic_partition_count(t) == 0) {
        create_topic(c);
        retry_later(p);
        return;
    }
    c->create_error = KE_NONE;
    partition_id index = share_key_partition(&p->call->key, topic_partition_count(t));
    const struct image_partition *partition = topic_partition(t, index);
    const struct image_broker *leader = partition ? image_broker(c->loop->image, partition->leader) : NULL;
    if (!leader)
        retry_later(p);
    else if (leader->id != b->settings.id)
        send_remote(p, leader);
    else
        coordinator_call(b->share_states, loop_of(c), index,
                         p->call->op == SHARE_STATE_SUMMARIZE ? &reading_op : &writing_op, p, local_done);
}

static void give_up_cb(struct node_task *t)
{
    give_up(LIST_ENTRY(t, struct pending, give_up));
}

void share_state_send(struct broker_loop *loop, struct share_state_call *call)
{
    struct share_client *c = loop->share_client;
    size_t group_bytes = call->op == SHARE_STATE_WRITE ? call->key.group.len : 0; // see send_remote
    struct pending *p = mem_alloc(sizeof *p + NAME_PREFIX_BYTES + group_bytes);
    *p = (struct pending){.client = c,
                          .call = call,
                          .retry.fire = retry_cb,
                          .give_up.run = give_up_cb,
                          .deadline = node_now(loop_of(c)) + RETRY_FOR_US};
    list_add_tail(&c->calls, &p->link);
    if (c->stopped)
        node_loop_post(loop_of(c), &p->give_up);
    else
        route(p);
}

// ---- life cycle

// Calls that are at a coordinator come back by themselves.
static void stop_cb(struct node_task *t)
{
    struct share_client *c = LIST_ENTRY(t, struct share_client, stop);
    c->stopped = true;
    for (int op = 0; op < SHARE_STATE_OPS; op++)
        broker_calls_stop(&c->remote[op]);
    LIST_FOR_EACH(it, &c->calls)
    {
        struct pending *p = LIST_ENTRY(it, struct pending, link);
        if (node_timer_running(&p->retry)) {
            node_timer_stop(loop_of(c), &p->retry);
            node_loop_post(loop_of(c), &p->give_up);
        }
    }
}

struct share_client *share_client__create(struct broker_loop *loop)
{
    struct share_client *c = mem_zalloc(sizeof *c);
    c->loop = loop;
    c->stop.run = stop_cb;
    list_init(&c->calls);
    for (int op = 0; op < SHARE_STATE_OPS; op++)
        broker_calls_init(&c->remote[op], loop, &remote_apis[op]);
    return c;
}

void share_client__stop(struct share_client *c)
{
    node_loop_post(loop_of(c), &c->stop);
}

void share_client__free(struct share_client *c)
{
    for (int op = 0; op < SHARE_STATE_OPS; op++)
        broker_calls_fini(&c->remote[op]);
    for (struct list_node *n; (n = list_pop(&c->calls));)
        mem_free(LIST_ENTRY(n, struct pending, link));
    mem_free(c);
}
