// SPDX-License-Identifier: Apache-2.0
// DescribeDamage (Kraft only): one replica's damage, and what it has in a range that is being given up.
//
// It may read the log, so it runs on the scrubber's thread.
#include "core/protocol/gen/describe_damage_request.h"
#include "core/protocol/gen/describe_damage_response.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_give_up.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/upkeep/scrubber.h"
#include "core/server/upkeep/upkeep.h"

struct description {
    struct node_job job;
    struct request *rq; // its arena is the job's while that runs
    struct broker *broker;
    const struct kp_describe_damage_request *in;
    struct kp_describe_damage_response out;
};

static void describe_work(struct node_job *j)
{
    struct description *d = LIST_ENTRY(j, struct description, job);
    struct partition *p = replica_manager_find(d->broker->replicas, &d->in->topic_id, d->in->partition_index);
    if (p != NULL)
        partition_describe_damage(p, d->in, &d->out, &d->rq->arena);
    else
        d->out.error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
    partition_unref(p);
}

static void describe_done(struct node_job *j)
{
    struct description *d = LIST_ENTRY(j, struct description, job);
    scrubber_release(d->broker->upkeep->scrubber);
    REQUEST_REPLY(d->rq, describe_damage_response, &d->out);
}

static bool is_well_formed(const struct kp_describe_damage_request *in)
{
    bool has_range = in->question == DAMAGE_QUESTION_TRANSACTIONS || in->question == DAMAGE_QUESTION_GAP;
    return has_range ? in->start_offset >= 0 && in->start_offset < in->end_offset
                     : in->question == DAMAGE_QUESTION_NONE || in->question == DAMAGE_QUESTION_RETRY;
}

void api_describe_damage(struct request *rq)
{
    const struct kp_describe_damage_request *in = REQUEST_DECODE(rq, describe_damage_request);
    if (!in)
        return;
    struct description *d = arena_alloc(&rq->arena, sizeof *d);
    *d = (struct description){.job = {.work = describe_work, .done = describe_done, .loop = rq->loop->loop},
                              .rq = rq,
                              .broker = request_broker(rq),
                              .in = in};
    kp_describe_damage_response_init(&d->out);
    if (!is_well_formed(in))
        d->out.error_code = KE_INVALID_REQUEST;
    else if (scrubber_submit(d->broker->upkeep->scrubber, &d->job))
        return;
    else
        d->out.error_code = KE_THROTTLING_QUOTA_EXCEEDED;
    REQUEST_REPLY(rq, describe_damage_response, &d->out);
}
