// SPDX-License-Identifier: Apache-2.0
// Routes the requests of the share group's clients.
#include "tests/sim/load/share_client.h"

#include "core/protocol/gen/find_coordinator_request.h"
#include "core/protocol/gen/find_coordinator_response.h"

#define ANSWER_MS 6000

static void on_answer(void *data, enum wire_outcome outcome, const void *answer)
{
    struct share_client *s = data;
    share_answered *answered = s->answered;
    s->answered = NULL;
    if (outcome != WIRE_ANSWERED)
        topics_refresh_soon(&s->client->topics);
    answered(s->client->state, outcome == WIRE_ANSWERED ? answer : NULL);
}

void share_client_ask(struct share_client *s, struct wire_request q, share_answered *answered)
{
    q.timeout_ms = ANSWER_MS;
    q.done = on_answer;
    q.data = s;
    s->answered = answered;
    wire_send(&s->client->wire, &q);
}

static void on_coordinator(void *data, enum wire_outcome outcome, const void *answer)
{
    struct share_client *s = data;
    const struct kp_find_coordinator_response *a = answer;
    s->answered = NULL;
    if (outcome != WIRE_ANSWERED)
        return;
    client_note_error(s->client, a->error_code);
    if (a->error_code == KE_NONE)
        s->coordinator = a->node_id - 1;
}

void share_client_ask_coordinator(struct share_client *s, struct wire_request q, share_answered *answered)
{
    if (s->coordinator >= 0) {
        q.node = (unsigned)s->coordinator;
        share_client_ask(s, q, answered);
        return;
    }
    struct kp_find_coordinator_request find = {.key = SLICE_LIT(SIM_SHARE_GROUP)};
    s->answered = answered;
    wire_send(&s->client->wire, &(struct wire_request){.node = topics_any_broker(&s->client->topics),
                                                       .api = KP_API_FIND_COORDINATOR,
                                                       .version = 3,
                                                       .body = &find,
                                                       .timeout_ms = ANSWER_MS,
                                                       .done = on_coordinator,
                                                       .data = s});
}

void share_client_note(struct share_client *s, struct sim_share event)
{
    client_note(s->client, &(struct sim_note){.kind = NOTE_SHARE, .share = &event});
}

uint64_t share_value_of(struct slice value)
{
    uint64_t number;
    MUST(value.len == sizeof number);
    memcpy(&number, value.data, sizeof number);
    return number;
}
