// SPDX-License-Identifier: Apache-2.0
// SyncGroup: the leader of a classic group delivers the assignment, and every member fetches its part.
#include "core/protocol/gen/sync_group_request.h"
#include "core/protocol/gen/sync_group_response.h"
#include "core/server/api/group/group_api.h"

#define PROTOCOL_REQUIRED_FROM 5

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_sync(s, call, x->in, x->out);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_sync_group_response *out = x->out;
    if (items->error != KE_NONE)
        group_api_reset(rq);
    out->error_code = items->error;
    if (out->error_code == KE_COORDINATOR_LOAD_IN_PROGRESS)
        out->error_code = KE_REBALANCE_IN_PROGRESS; // clients do not expect the former here
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_sync_group(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_sync_group_request *in = x->in;
    int16_t error = group_api_check_id(in->group_id);
    if (rq->version >= PROTOCOL_REQUIRED_FROM &&
        (slice_is_null(in->protocol_type) || slice_is_null(in->protocol_name)))
        error = KE_INCONSISTENT_GROUP_PROTOCOL;
    group_api_submit(rq, &op, in->group_id, ACL_READ, error);
}
