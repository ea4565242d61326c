// SPDX-License-Identifier: Apache-2.0
// DescribeLogin (Kraft only): tells the caller its own principal and address, and whether ACLs apply to it.
#include "core/controller/security/node_logins.h"
#include "core/protocol/gen/describe_login_request.h"
#include "core/protocol/gen/describe_login_response.h"
#include "core/server/api/api.h"

void api_describe_login(struct request *rq)
{
    if (REQUEST_DECODE(rq, describe_login_request) == NULL)
        return;
    const struct kp_describe_login_response out = {.user = rq->ctx->principal_name,
                                                   .host = rq->ctx->client_host,
                                                   .guard = (int8_t)login_guard_of(rq->ctx)};
    REQUEST_REPLY(rq, describe_login_response, &out);
}
