// SPDX-License-Identifier: Apache-2.0
// Routes the requests of transactional clients to coordinators and leaders.
#include "tests/sim/load/txn_client.h"

#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"
#include "core/record/batch.h"

#define ANSWER_MS 4000

void txn_client_init(struct txn_client *t, struct client *c)
{
    *t = (struct txn_client){.client = c, .coordinator = {-1, -1}};
}

const struct topics_topic *txn_client_topic(const struct txn_client *t)
{
    return topics_named(&t->client->topics, PLAN_TXN_TOPIC_NAME);
}

void txn_client_note(struct txn_client *t, struct sim_txn event)
{
    event.asked_us = t->asked_us;
    client_note(t->client, &(struct sim_note){.kind = NOTE_TXN, .txn = &event});
}

static void forget_target(struct txn_client *t)
{
    if (t->target == TO_LEADER)
        topics_refresh_soon(&t->client->topics);
    else
        t->coordinator[t->target] = -1;
}

bool txn_client_retries(struct txn_client *t, int error)
{
    switch (error) {
    case KE_NOT_COORDINATOR:
    case KE_COORDINATOR_NOT_AVAILABLE:
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
    case KE_UNKNOWN_TOPIC_ID:
    case KE_KAFKA_STORAGE_ERROR:
    case KE_REQUEST_TIMED_OUT:
    case KE_NOT_ENOUGH_REPLICAS:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
        forget_target(t);
        return true;
    default:
        return error == KE_COORDINATOR_LOAD_IN_PROGRESS || error == KE_CONCURRENT_TRANSACTIONS;
    }
}

static void on_answer(void *data, enum wire_outcome outcome, const void *answer)
{
    struct txn_client *t = data;
    txn_answered answered = t->answered;
    t->answered = NULL;
    t->in_doubt |= outcome == WIRE_UNKNOWN;
    if (outcome == WIRE_ANSWERED)
        answered(t->client->state, answer);
    else
        forget_target(t);
}

static void on_coordinator(void *data, enum wire_outcome outcome, const void *answer)
{
    struct txn_client *t = data;
    const struct kp_find_coordinator_response *a = answer;
    t->answered = NULL;
    if (outcome != WIRE_ANSWERED)
        return;
    client_note_error(t->client, a->error_code);
    if (a->error_code == KE_NONE)
        t->coordinator[t->target] = a->node_id - 1;
}

static void find_coordinator(struct txn_client *t)
{
    struct kp_find_coordinator_request q = {
        .key = slice_str(t->target == TO_TXN_COORDINATOR ? t->id : TXN_GROUP), .key_type = (int8_t)t->target};
    wire_send(&t->client->wire, &(struct wire_request){.node = topics_any_broker(&t->client->topics),
                                                       .api = KP_API_FIND_COORDINATOR,
                                                       .version = 3,
                                                       .body = &q,
                                                       .timeout_ms = ANSWER_MS,
                                                       .done = on_coordinator,
                                                       .data = t});
}

void txn_client_ask(struct txn_client *t, enum txn_target target, int16_t api, int16_t version,
                    const void *body, txn_answered answered)
{
    int node = target == TO_LEADER
                   ? topics_leader(&t->client->topics, txn_client_topic(t)->id, t->partition, NULL)
                   : t->coordinator[target];
    t->target = target;
    if (node < 0 && target == TO_LEADER) {
        forget_target(t);
        return;
    }
    t->answered = answered;
    t->asked_us = world_now(t->client->load->sim->world);
    if (node < 0)
        find_coordinator(t);
    else
        wire_send(&t->client->wire, &(struct wire_request){.node = (unsigned)node,
                                                           .api = api,
                                                           .version = version,
                                                           .body = body,
                                                           .timeout_ms = ANSWER_MS,
                                                           .done = on_answer,
                                                           .data = t});
}

// As in the Java client, an entry of the aborted list holds from its first offset to the next abort marker.
bool txn_is_aborted(const struct kp_fetch_response_partition_data *d, bool *ended, const uint8_t *batch,
                    bool is_abort_marker)
{
    bool aborted = false;
    for (int32_t i = 0; i < d->aborted_transactions_count; i++) {
        const struct kp_fetch_response_aborted_transaction *a = &d->aborted_transactions[i];
        if (ended[i] || a->producer_id != batch_producer_id(batch) ||
            a->first_offset > batch_last_offset(batch))
            continue;
        ended[i] = is_abort_marker;
        aborted = true;
    }
    return aborted;
}

bool txn_producers_are_done(const struct sim_load *l)
{
    for (unsigned i = 0; i < l->count; i++)
        if (l->clients[i]->type == &txn_producer_type && !txn_producer_type.idle(l->clients[i]))
            return false;
    return true;
}
