// SPDX-License-Identifier: Apache-2.0
// Sends DescribeHistory, DescribeLosses, DescribeRestores and ManageSetAside at once.
#include "core/console/undo/entries_query.h"

#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_losses_request.h"
#include "core/protocol/gen/describe_restores_request.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "core/server/link/outbound.h"

struct question {
    struct broker_request call;
    struct entries_query *query;
    struct broker_listing *listing; // for ManageSetAside
};

static void count_answer(struct entries_query *q)
{
    if (--q->outstanding == 0)
        q->done(q);
}

// Returns the response's error code.
static int16_t store(const struct question *asked, const void *response)
{
    struct entry_facts *facts = &asked->query->facts;
    switch (asked->call.api) {
    case KP_API_DESCRIBE_HISTORY:
        facts->events = *(const struct kp_describe_history_response *)response;
        return facts->events.error_code;
    case KP_API_DESCRIBE_LOSSES:
        facts->losses = *(const struct kp_describe_losses_response *)response;
        return facts->losses.error_code;
    case KP_API_DESCRIBE_RESTORES:
        facts->restores = *(const struct kp_describe_restores_response *)response;
        return facts->restores.error_code;
    default:
        asked->listing->aside = *(const struct kp_manage_set_aside_response *)response;
        return asked->listing->aside.error_code;
    }
}

// A controller of Kafka has no stored events.
static void answered_cb(struct broker_request *call, const struct broker_response *answer)
{
    const struct question *asked = LIST_ENTRY(call, struct question, call);
    struct entries_query *q = asked->query;
    const void *response = answer->err ? NULL
                                       : outbound_decode(arena_dup_slice(q->arena, answer->body), call->api,
                                                         call->version, q->arena);
    int16_t error = KE_NETWORK_EXCEPTION;
    if (response)
        error = store(asked, response);
    bool is_unknown = answer->err == ERR_UNSUPPORTED ||
                      (call->api == KP_API_DESCRIBE_HISTORY && error == KE_UNSUPPORTED_VERSION);
    if (error == KE_CLUSTER_AUTHORIZATION_FAILED)
        q->is_denied = true;
    else if (answer->err == ERR_STATE)
        q->failure = arena_printf(q->arena, "Broker %d does not take actions. " SLICE_FMT, call->broker,
                                  SLICE_ARG(answer->body));
    else if (asked->listing && answer->err != ERR_CANCELED)
        asked->listing->is_missing = error != KE_NONE && !is_unknown;
    else if (error != KE_NONE && !is_unknown)
        q->failure = "No active controller answers, or this node cannot reach a broker.";
    count_answer(q);
}

static void ask(struct entries_query *q, struct broker_client *client, broker_id broker, int16_t api,
                const void *request, struct broker_listing *listing)
{
    struct question *asked = arena_alloc(q->arena, sizeof *asked);
    *asked = (struct question){
        {.api = api, .broker = broker, .message = request, .done = answered_cb}, q, listing};
    q->outstanding++;
    int err = broker_client_send(client, &asked->call);
    if (err != 0)
        answered_cb(&asked->call, &(struct broker_response){.err = err});
}

void entries_query_send(struct entries_query *q, struct monitor *m, struct broker_client *client)
{
    static const struct kp_describe_history_request events = {.id = -1};
    static const struct kp_describe_losses_request losses = {.partition_index = -1};
    static const struct kp_describe_restores_request restores;
    static const struct kp_manage_set_aside_request files;
    broker_id any = m->broker ? m->config->id : LEADER_NONE;
    q->outstanding = 1;
    q->facts.brokers =
        arena_zalloc(q->arena, ((size_t)image_broker_count(m->image) + 1) * sizeof *q->facts.brokers);
    for (const struct image_broker *b = NULL; (b = image_broker_next(m->image, b));) {
        struct broker_listing *l = &q->facts.brokers[q->facts.brokers_count++];
        l->broker = b->id;
        l->is_missing = b->fenced;
        if (!b->fenced)
            ask(q, client, b->id, KP_API_MANAGE_SET_ASIDE, &files, l);
        if (!b->fenced && any == LEADER_NONE)
            any = b->id;
    }
    ask(q, client, any, KP_API_DESCRIBE_HISTORY, &events, NULL);
    ask(q, client, any, KP_API_DESCRIBE_LOSSES, &losses, NULL);
    ask(q, client, any, KP_API_DESCRIBE_RESTORES, &restores, NULL);
    count_answer(q);
}
