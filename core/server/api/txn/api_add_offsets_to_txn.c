// SPDX-License-Identifier: Apache-2.0
// AddOffsetsToTxn: adds a group's partition of __consumer_offsets to a transaction.
#include "core/protocol/gen/add_offsets_to_txn_request.h"
#include "core/protocol/gen/add_offsets_to_txn_response.h"
#include "core/server/api/txn/txn_api.h"

#define FENCED_FROM 2

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    const struct kp_add_offsets_to_txn_request *in = state;
    struct txn_producer producer = {in->transactional_id, in->producer_id, in->producer_epoch, false};
    return txn_add_group(s, call, &producer, in->group_id);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct kp_add_offsets_to_txn_response out = {.throttle_time_ms = rq->throttle_ms,
                                                 .error_code = txn_api_error(rq, items->error, FENCED_FROM)};
    REQUEST_REPLY(rq, add_offsets_to_txn_response, &out);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_add_offsets_to_txn(struct request *rq)
{
    struct kp_add_offsets_to_txn_request *in = REQUEST_DECODE(rq, add_offsets_to_txn_request);
    if (!in)
        return;
    struct coordinator_item item = txn_api_client_item(rq, in->transactional_id, ACL_WRITE);
    if (item.error == KE_NONE && !authorize(rq->ctx, ACL_READ, ACL_GROUP, in->group_id))
        item.error = KE_GROUP_AUTHORIZATION_FAILED;
    rq->state = in;
    txn_api_submit(rq, &op, item);
}
