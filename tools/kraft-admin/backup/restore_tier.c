// SPDX-License-Identifier: Apache-2.0
// Asks the brokers whether they can tier a restored topic, and whether they are making room by that.
#include "core/protocol/gen/describe_tier_request.h"
#include "core/protocol/gen/describe_tier_response.h"
#include "tools/kraft-admin/backup/restore.h"
#include "tools/kraft-admin/session/asking.h"

// One broker with a store is enough: the controller and `health` name a node that lacks it, whereas a topic
// that came back without its tier would go unnoticed. A broker that does not know the question has none, and
// a user who may not ask it may not restore either.
static int ask_for_store(struct admin *a, bool *found)
{
    const struct kp_describe_tier_request no_topic = {.topic = SLICE_LIT("")};
    bool is_answered = false;
    int err = kclient_refresh(a->client, &a->err);
    for (const struct kclient_node_call *call =
             err == 0 ? admin_ask_all(a, ADMIN_NEEDED, KP_API_DESCRIBE_TIER, &no_topic) : NULL;
         call; call = call->next) {
        struct kp_describe_tier_response r;
        err = admin_answer(a, call, &r);
        if (err == 0 && r.error_code == KE_BROKER_NOT_AVAILABLE)
            err = err_set(&a->err, ERR_AGAIN, "the brokers are too busy to describe their tiered storage");
        is_answered |= err == 0 || err == ERR_UNSUPPORTED;
        *found |= err == 0 && !slice_is_null(r.location);
    }
    return is_answered ? 0 : err;
}

int restore_tier_find(struct admin *a, bool *found)
{
    int64_t since_ms = 0;
    int err;
    do
        err = ask_for_store(a, found);
    while (backup_may_pass(err) && admin_retry(a, &since_ms));
    return err == 0 ? ADMIN_OK : admin_failed(a, err);
}

static bool has_uploads(const struct kp_describe_tier_response *r)
{
    for (int32_t i = 0; !r->failing && i < r->topics_count; i++)
        for (int32_t k = 0; k < r->topics[i].partitions_count; k++)
            if (r->topics[i].partitions[k].lag_ms > 0 && slice_is_null(r->topics[i].partitions[k].error))
                return true;
    return false;
}

bool restore_tier_is_uploading(struct admin *a)
{
    const struct kp_describe_tier_request all = {.topic = SLICE_NULL};
    for (const struct kclient_node_call *call = admin_ask_all(a, ADMIN_NEEDED, KP_API_DESCRIBE_TIER, &all);
         call; call = call->next)
        if (call->err == 0 && has_uploads(call->response))
            return true;
    return false;
}
