// SPDX-License-Identifier: Apache-2.0
// DescribeFollowers (Kraft only): what the leader of a partition knows about its followers.
#include "core/protocol/gen/describe_followers_request.h"
#include "core/protocol/gen/describe_followers_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/api/api.h"
#include "core/server/broker/partition_lookup.h"
#include "core/server/partition/partition_query.h"

static int64_t age_ms(time_ms now, time_ms then)
{
    if (then == 0)
        return -1;
    return now > then ? now - then : 0;
}

static void describe(struct request *rq, struct partition *p, struct kp_describe_followers_response *out)
{
    time_ms now = node_wall(node_loop_node(rq->loop->loop));
    struct follower_snapshot *all;
    int32_t count;
    struct partition_snapshot s = partition_followers(p, &rq->arena, &all, &count);
    out->error_code = s.error;
    if (s.error != KE_NONE)
        return;
    out->log_end_offset = s.log_end;
    out->high_watermark = s.high_watermark;
    out->followers = arena_alloc(&rq->arena, (size_t)count * sizeof *out->followers + 1);
    for (int32_t i = 0; i < count; i++) {
        const struct replica_progress *f = &all[i].progress;
        bool removed = f->removal_reason != ISR_REMOVAL_NONE && !all[i].in_isr;
        out->followers[out->followers_count++] = (struct kp_describe_followers_response_follower){
            .broker_id = f->id,
            .log_end_offset = f->log_end,
            .fetch_age_ms = age_ms(now, f->last_fetch_ms),
            .caught_up_age_ms = age_ms(now, f->caught_up_ms),
            .stale_epoch = f->epoch >= 0 && f->epoch != f->registered_epoch,
            .removal_reason = removed ? slice_str(isr_removal_reason_name(f->removal_reason)) : SLICE_NULL,
            .removal_age_ms = removed ? age_ms(now, f->removed_at) : -1};
    }
}

void api_describe_followers(struct request *rq)
{
    struct kp_describe_followers_request *in = REQUEST_DECODE(rq, describe_followers_request);
    if (!in)
        return;
    struct kp_describe_followers_response out;
    kp_describe_followers_response_init(&out);
    struct partition *p = partition_lookup(rq, in->topic, in->partition_index, ACL_DESCRIBE, &out.error_code);
    if (p)
        describe(rq, p, &out);
    partition_unref(p);
    REQUEST_REPLY(rq, describe_followers_response, &out);
}
