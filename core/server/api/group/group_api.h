// SPDX-License-Identifier: Apache-2.0
// What the handlers of the group APIs share.
#ifndef KRAFT_SERVER_GROUP_API_H
#define KRAFT_SERVER_GROUP_API_H

#include "core/group/group.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/coordinator/coordinator.h"

// rq->state of a group request.
struct exchange {
    void *in;  // the decoded request
    void *out; // the response, initialized
};

// Decodes the request and sets rq->state. NULL: it was malformed and is gone.
struct exchange *group_api_begin(struct request *rq);
// Encodes the exchange's response and finishes the request.
void group_api_reply(struct request *rq);
// Discards what a step wrote into the response.
void group_api_reset(struct request *rq);

// One item per group, already failed if the caller may not do `operation` on it. `answer_bytes` is the size
// of one group's answer. NULL: there are too many and the request is gone.
struct coordinator_item *group_api_items(struct request *rq, const struct slice *ids, int32_t count,
                                         enum acl_operation operation, size_t answer_bytes);
// Fails every item, because this kind of group is turned off. `message` may be NULL.
void group_api_refuse_disabled(struct coordinator_item *items, int32_t count, const char *message);
// Submits a request about one group. With an `error`, or without the right, `op` only replies.
void group_api_submit(struct request *rq, const struct coordinator_op *op, struct slice id,
                      enum acl_operation operation, int16_t error);

// Logs why a join or a heartbeat is refused, unless that is an ordinary step of the protocol.
void group_api_log_refusal(struct request *rq, struct slice group_id, const struct coordinator_item *item);

static inline int16_t group_api_check_id(struct slice id)
{
    return id.len > 0 ? KE_NONE : KE_INVALID_GROUP_ID;
}

#endif
