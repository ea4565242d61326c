// SPDX-License-Identifier: Apache-2.0
// RestoreTopic (Kraft only): creates a topic from what the object store holds.
#include "core/server/api/controller_api.h"

#include "core/controller/tier/restore_topic.h"
#include "core/protocol/gen/restore_topic_request.h"
#include "core/protocol/gen/restore_topic_response.h"
#include "core/recovery/generation.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_restore_topic_request *in = op->in;
    struct kp_restore_topic_response *out = op->out;
    kp_restore_topic_response_init(out);
    if (authorize_topic_creation(op->rq->ctx, in->name))
        controller_restore_topic(c, in, generation_of(c->image), out, records);
    else
        out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
}

CONTROLLER_API_FAIL(restore_topic)
CONTROLLER_API(restore_topic)
