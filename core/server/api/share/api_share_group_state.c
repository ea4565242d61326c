// SPDX-License-Identifier: Apache-2.0
// The share coordinator's APIs, which only brokers call: InitializeShareGroupState, ReadShareGroupState,
// WriteShareGroupState, DeleteShareGroupState and ReadShareGroupStateSummary.
#include "core/server/api/api.h"
#include "core/server/coordinator/coordinator.h"
#include "core/server/share/state_wire.h"
#include "core/share/state_key.h"
#include "core/share/state_shard.h"

// Stored batches that the writes of one request may go through. It can name a large share partition many
// times.
#define MERGED_BATCHES_MAX (4 << 20)

struct state_request {
    enum share_state_op op;
    struct share_items list;
    _Atomic int64_t merged_batches; // so far, on all loops
};

// NULL: the request is gone. As in Kafka, a request without a group id gets a response without results.
static struct state_request *decode(struct request *rq)
{
    const struct kp_message_type *type = kp_message_of_api(rq->api_key, KP_REQUEST);
    void *in = arena_alloc(&rq->arena, type->size);
    if (!request_decoded(rq, kp_message_decode(type, in, &rq->reader, rq->version)))
        return NULL;
    struct state_request *r = arena_alloc(&rq->arena, sizeof *r);
    *r = (struct state_request){.op = share_wire_op(rq->api_key)};
    struct share_wire_size size = share_wire_measure(r->op, KP_REQUEST, in);
    size_t each = sizeof(struct share_item) + sizeof(struct coordinator_item) + SHARE_ITEM_WIRE_BYTES;
    if (!request_has_room(rq, (size_t)size.items,
                          each + size.longest_group)) // each record repeats the group id
        return NULL;
    r->list = size.longest_group > 0 ? share_wire_unpack(r->op, KP_REQUEST, in, &rq->arena)
                                     : (struct share_items){0};
    rq->state = r;
    return r;
}

static void refuse(struct share_item *item, int16_t error, const char *message)
{
    item->state = (struct share_state){.complete = SHARE_UNSET};
    item->error = error;
    item->message = message;
}

static void send_response(struct request *rq)
{
    const struct state_request *r = rq->state;
    const struct kp_message_type *type = kp_message_of_api(rq->api_key, KP_RESPONSE);
    void *out = arena_alloc(&rq->arena, type->size);
    kp_message_init(type, out);
    share_wire_pack(r->op, KP_RESPONSE, r->list, out, &rq->arena);
    request_count_errors(rq, type, out);
    request_reply(rq, type, out);
}

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct state_request *r = state;
    struct share_item *it = &r->list.items[item];
    if (r->merged_batches > MERGED_BATCHES_MAX)
        return shard_refuse(call, KE_COORDINATOR_NOT_AVAILABLE,
                            "The request changes too much state; send the rest again.");
    int16_t error = share_state_run(s, call, r->op, &it->key, &it->state);
    if (r->op == SHARE_STATE_WRITE)
        r->merged_batches += it->state.batches_count;
    return error;
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    const struct state_request *r = rq->state;
    for (int32_t i = 0; i < r->list.count; i++)
        if (items[i].error != KE_NONE)
            refuse(&r->list.items[i], items[i].error, items[i].message);
    send_response(rq);
}

static const struct coordinator_op writing_op = {.writes = true, .run = run, .reply = reply};
static const struct coordinator_op reading_op = {.run = run, .reply = reply};

void api_share_group_state(struct request *rq)
{
    const struct state_request *r = decode(rq);
    if (!r)
        return;
    struct coordinator *c = request_broker(rq)->share_states;
    int32_t partitions = coordinator_partitions(c, rq);
    struct coordinator_item *items = arena_zalloc(&rq->arena, (size_t)r->list.count * sizeof *items);
    for (int32_t i = 0; partitions > 0 && i < r->list.count; i++)
        items[i].partition = share_key_partition(&r->list.items[i].key, partitions);
    coordinator_submit(c, rq, r->op == SHARE_STATE_SUMMARIZE ? &reading_op : &writing_op, items,
                       r->list.count);
}

void api_share_group_state_deny(struct request *rq)
{
    const struct state_request *r = decode(rq);
    if (!r)
        return;
    for (int32_t i = 0; i < r->list.count; i++)
        refuse(&r->list.items[i], KE_CLUSTER_AUTHORIZATION_FAILED,
               "This API needs CLUSTER_ACTION on the cluster.");
    send_response(rq);
}
