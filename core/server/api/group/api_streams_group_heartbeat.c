// SPDX-License-Identifier: Apache-2.0
// StreamsGroupHeartbeat: membership and tasks in a streams group (KIP-1071), and its internal topics.
#include "core/group/settings.h"
#include "core/group/streams/streams_requests.h"
#include "core/server/api/group/group_api.h"
#include "core/server/controller_client/auto_topics.h"

struct heartbeat {
    struct exchange x; // first
    struct streams_creation creation;
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct heartbeat *h = state;
    return group_streams_heartbeat(s, call, h->x.in, h->x.out, &h->creation);
}

static void finish(struct request *rq, const char *creation_failure)
{
    struct heartbeat *h = rq->state;
    struct kp_streams_group_heartbeat_response *out = h->x.out;
    if (creation_failure) {
        struct slice *detail = h->creation.status_detail;
        *detail = slice_str(
            arena_printf(&rq->arena, SLICE_FMT " Creation failed: %s", SLICE_ARG(*detail), creation_failure));
        out->heartbeat_interval_ms = h->creation.heartbeat_interval_ms;
    }
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct heartbeat *h = rq->state;
    const struct kp_streams_group_heartbeat_request *in = h->x.in;
    struct kp_streams_group_heartbeat_response *out = h->x.out;
    group_api_log_refusal(rq, in->group_id, items);
    if (items->error != KE_NONE)
        group_api_reset(rq);
    out->error_code = items->error;
    out->error_message = slice_str(items->message);
    if (items->error == KE_NONE && h->creation.count > 0)
        auto_topics_create_for(request_broker(rq)->forwarder, rq, h->creation.topics, h->creation.count,
                               finish);
    else
        finish(rq, NULL);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_streams_group_heartbeat(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    rq->state = arena_dup(&rq->arena, &(struct heartbeat){.x = *x}, sizeof(struct heartbeat));
    struct kp_streams_group_heartbeat_request *in = x->in;
    struct broker *b = request_broker(rq);
    struct coordinator_item *item = group_api_items(rq, &in->group_id, 1, ACL_READ, 0);
    if (!item)
        return;
    struct errmsg why;
    if (!group_streams_enabled(request_image(rq), b->settings.config, &why)) {
        item->error = KE_UNSUPPORTED_VERSION;
        item->message = arena_printf(&rq->arena, "%s", why.text);
    } else if (item->error == KE_NONE) {
        struct shard_call check = {.arena = &rq->arena, .ctx = rq->ctx, .version = rq->version};
        item->error = group_check_streams_heartbeat(&check, in);
        item->message = check.message;
    }
    coordinator_submit(b->groups, rq, &op, item, 1);
}
