// SPDX-License-Identifier: Apache-2.0
// Asks the active controller for the cluster's problems.
#include "core/monitor/problems_query.h"

#include "core/base/list.h"
#include "core/monitor/quorum_query.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_problems_request.h"
#include "core/protocol/gen/errors.h"
#include "core/server/link/outbound.h"

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    return kp_describe_problems_request_encode(&(struct kp_describe_problems_request){.cluster = true}, out,
                                               version);
}

static enum channel_verdict answer(struct channel_request *r, int err, const void *response,
                                   struct slice body)
{
    struct problems_query *q = LIST_ENTRY(r, struct problems_query, request);
    const struct kp_describe_problems_response *out = NULL;
    if (err == 0) // the answer outlives the channel's response, so it gets its own copy
        out = outbound_decode(arena_dup_slice(q->arena, body), r->api, r->sent_version, q->arena);
    if (out && out->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    q->answer = out && out->error_code == KE_NONE ? out : NULL;
    q->done(q);
    return CHANNEL_DONE;
}

void problems_query_send(struct problems_query *q, struct controller_channel *channel)
{
    q->request = (struct channel_request){
        .api = KP_API_DESCRIBE_PROBLEMS, .timeout_ms = QUORUM_QUERY_MS, .encode = encode, .answer = answer};
    controller_channel_send(channel, &q->request);
}
