// SPDX-License-Identifier: Apache-2.0
// What the handlers of the transaction coordinator's APIs share.
#ifndef KRAFT_SERVER_TXN_API_H
#define KRAFT_SERVER_TXN_API_H

#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/coordinator/coordinator.h"
#include "core/txn/txn.h"

// The item for a transactional id, already failed if the id is empty.
static inline struct coordinator_item txn_api_item(struct request *rq, struct slice id)
{
    struct coordinator_item item = coordinator_item_for(request_broker(rq)->transactions, rq, id);
    item.error = id.len > 0 ? KE_NONE : KE_INVALID_REQUEST;
    return item;
}

// The same for a client, which needs the right to do `operation` on the id.
static inline struct coordinator_item txn_api_client_item(struct request *rq, struct slice id,
                                                          enum acl_operation operation)
{
    if (!authorize(rq->ctx, operation, ACL_TRANSACTIONAL_ID, id))
        return (struct coordinator_item){.error = KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED};
    return txn_api_item(rq, id);
}

static inline void txn_api_submit(struct request *rq, const struct coordinator_op *op,
                                  struct coordinator_item item)
{
    coordinator_submit(request_broker(rq)->transactions, rq, op, arena_dup(&rq->arena, &item, sizeof item),
                       1);
}

// Versions of the API before `fenced_from` do not know PRODUCER_FENCED.
static inline int16_t txn_api_error(const struct request *rq, int16_t error, int16_t fenced_from)
{
    return (int16_t)(error == KE_PRODUCER_FENCED && rq->version < fenced_from ? KE_INVALID_PRODUCER_EPOCH
                                                                              : error);
}

#endif
