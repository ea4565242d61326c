// SPDX-License-Identifier: Apache-2.0
// Asks the active controller about the autopilot for one call. Closing the channel answers the calls that
// wait.
#include "core/console/autopilot_view.h"

#include "core/base/mem.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/monitor/reply.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_autopilot_request.h"
#include "core/protocol/gen/describe_autopilot_response.h"

#define MOVES_SHOWN 50

typedef struct kp_describe_autopilot_response status_response;

struct query {
    struct channel_request request;
    struct http_call *call;
};

static json_t *ids_json(const int32_t *ids, int32_t count)
{
    json_t *array = json_array();
    for (int32_t i = 0; i < count; i++)
        json_array_append_new(array, json_integer(ids[i]));
    return array;
}

static json_t *proposal_json(const status_response *r)
{
    if (slice_is_null(r->proposal))
        return json_null();
    json_t *moves = json_array();
    for (const struct kp_describe_autopilot_response_move *m = r->moves; m < r->moves + r->moves_count; m++)
        json_array_append_new(moves, json_pack("{s:o, s:i, s:o, s:o, s:I}", "topic", reply_string(m->topic),
                                               "partition", m->partition_index, "from",
                                               ids_json(m->from, m->from_count), "to",
                                               ids_json(m->to, m->to_count), "bytes", (json_int_t)m->bytes));
    return json_pack("{s:o, s:i, s:I, s:o}", "goal", reply_string(r->proposal), "partitions",
                     r->proposed_moves, "bytes", (json_int_t)r->proposed_bytes, "moves", moves);
}

static json_t *doing_json(const status_response *r)
{
    if (slice_is_null(r->doing))
        return json_null();
    return json_pack("{s:o, s:I, s:I, s:I, s:I}", "goal", reply_string(r->doing), "moves_done",
                     (json_int_t)r->moves_done, "moves_total", (json_int_t)r->moves_total, "bytes_done",
                     (json_int_t)r->bytes_done, "bytes_total", (json_int_t)r->bytes_total);
}

static json_t *broker_json(const struct kp_describe_autopilot_response_broker *b)
{
    return json_pack("{s:i, s:o, s:b, s:o, s:i, s:i, s:I, s:I, s:I, s:o}", "broker", b->broker_id, "rack",
                     slice_is_null(b->rack) ? json_null() : reply_string(b->rack), "up", b->away_ms < 0,
                     "away_ms", reply_number(b->away_ms), "replicas", b->replicas, "leaders", b->leaders,
                     "bytes", (json_int_t)b->bytes, "traffic", (json_int_t)b->traffic, "capacity",
                     (json_int_t)b->capacity, "disk_percent", reply_number(b->disk_percent));
}

static json_t *status_json(const status_response *r)
{
    json_t *pinned = json_array(), *waits = json_array(), *history = json_array(), *brokers = json_array();
    for (int32_t i = 0; i < r->pinned_count; i++)
        json_array_append_new(pinned, reply_string(r->pinned[i]));
    for (int32_t i = 0; i < r->waits_count; i++)
        json_array_append_new(waits, json_pack("{s:o, s:b, s:o}", "reason", reply_string(r->waits[i].reason),
                                               "blocked", r->waits[i].blocked, "message",
                                               reply_string(r->waits[i].message)));
    for (int32_t i = 0; i < r->history_count; i++)
        json_array_append_new(history, json_pack("{s:I, s:o}", "time_ms", (json_int_t)r->history[i].time_ms,
                                                 "message", reply_string(r->history[i].message)));
    for (int32_t i = 0; i < r->brokers_count; i++)
        json_array_append_new(brokers, broker_json(&r->brokers[i]));
    return json_pack("{s:s, s:b, s:b, s:i, s:o, s:o, s:o, s:o, s:o, s:o}", "mode",
                     autopilot_mode_name(r->mode), "paused", r->paused, "decided", r->decided, "decision_ms",
                     r->decision_ms, "pinned", pinned, "doing", doing_json(r), "proposal", proposal_json(r),
                     "waits", waits, "brokers", brokers, "history", history);
}

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    return kp_describe_autopilot_request_encode(
        &(struct kp_describe_autopilot_request){.moves_limit = MOVES_SHOWN}, out, version);
}

static enum channel_verdict answer(struct channel_request *request, int err, const void *response,
                                   struct slice body)
{
    struct query *q = LIST_ENTRY(request, struct query, request);
    const status_response *r = response;
    if (r && r->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    if (r && r->error_code == KE_NONE)
        reply_json(q->call, 200, status_json(r));
    else if (err == ERR_UNSUPPORTED)
        reply_error(q->call, 404, "no_autopilot",
                    "The active controller runs a release without the autopilot.");
    else if (r)
        reply_error(q->call, 503, "refused", "The active controller answers %s.",
                    kafka_error_name(r->error_code));
    else
        reply_error(q->call, 503, "no_controller", "No active controller answers.");
    mem_free(q);
    return CHANNEL_DONE;
}

void autopilot_view_serve(struct monitor *m, struct http_call *call)
{
    if (!m->controllers) {
        reply_error(call, 503, "starting", "The node is still loading its logs.");
        return;
    }
    struct query *q = mem_alloc(sizeof *q);
    *q = (struct query){
        {.api = KP_API_DESCRIBE_AUTOPILOT, .timeout_ms = QUORUM_QUERY_MS, .encode = encode, .answer = answer},
        call};
    controller_channel_send(m->controllers, &q->request);
}
