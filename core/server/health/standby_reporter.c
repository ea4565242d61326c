// SPDX-License-Identifier: Apache-2.0
// Encodes the controller's problems as they are when the request leaves.
#include "core/server/health/standby_reporter.h"

#include "core/health/problems_wire.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/report_problems_request.h"
#include "core/protocol/gen/report_problems_response.h"
#include "core/server/health/node_problems.h"

#define TIMEOUT_MS 4000

static int encode(struct channel_request *request, int16_t version, struct arena *arena, struct rope *out)
{
    struct standby_reporter *r = LIST_ENTRY(request, struct standby_reporter, request);
    struct problems list = {.arena = arena};
    problems_of_controller_itself(&list, r->controller);
    r->has_told = list.first != NULL;
    struct kp_describe_problems_response findings = problems_to_response(&list);
    struct rope body;
    rope_init(&body);
    int err = kp_describe_problems_response_encode(&findings, &body, 0);
    uint8_t *bytes = arena_alloc(arena, body.len);
    if (err == 0)
        err = rope_flatten(&body, bytes);
    struct kp_report_problems_request q = {.node_id = controller_node_opts_of(r->controller)->id,
                                           .problems = slice_of(bytes, body.len)};
    rope_clear(&body);
    return err ? err : kp_report_problems_request_encode(&q, out, version);
}

static enum channel_verdict answered(struct channel_request *request, int err, const void *response,
                                     struct slice body)
{
    const struct kp_report_problems_response *answer = response;
    if (answer && answer->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    LIST_ENTRY(request, struct standby_reporter, request)->in_flight = false;
    return CHANNEL_DONE;
}

static bool has_problems(struct controller_node *cn)
{
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    problems_of_controller_itself(&list, cn);
    bool any = list.first != NULL;
    arena_fini(&arena);
    return any;
}

void standby_reporter_send(struct standby_reporter *r)
{
    if (r->in_flight || quorum_is_active(controller_node_quorum(r->controller)) ||
        (!r->has_told && !has_problems(r->controller)))
        return;
    r->request = (struct channel_request){
        .api = KP_API_REPORT_PROBLEMS, .timeout_ms = TIMEOUT_MS, .encode = encode, .answer = answered};
    r->in_flight = true;
    controller_channel_send(r->channel, &r->request);
}
