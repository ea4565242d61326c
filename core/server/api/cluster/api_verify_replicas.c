// SPDX-License-Identifier: Apache-2.0
// VerifyReplicas (Kraft only): checks ranges of this broker's replicas, or describes their known damage.
//
// A request does a bounded amount of work on the scrubber's thread, and nothing goes on after its response.
#include "core/protocol/gen/verify_replicas_request.h"
#include "core/protocol/gen/verify_replicas_response.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_query.h"
#include "core/server/upkeep/replica_check.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/upkeep/scrubber.h"
#include "core/server/upkeep/upkeep.h"

#define RANGES_MAX 1000
#define REQUEST_BYTES_MAX (64 << 20)
#define REQUEST_MS_MAX 250 // no step begins later; a shutdown waits for the queued requests
#define STEP_BYTES_MAX (4 << 20)

typedef struct kp_verify_replicas_request_range verify_range;
typedef struct kp_verify_replicas_response_result verify_result;

struct verification {
    struct node_job job;
    struct request *rq; // its arena is the job's while that runs
    struct broker *broker;
    const struct kp_verify_replicas_request *in;
    struct kp_verify_replicas_response out;
    struct replica_check check; // its cost is that of the whole request
    uint64_t budget;            // for that cost
    mono_us deadline;
};

static bool is_spent(const struct verification *v)
{
    return v->check.cost >= v->budget || (v->check.cost > 0 && node_clock(v->broker->node) >= v->deadline);
}

static void add_damage(struct verification *v, verify_result *r, const struct plog_damage *d)
{
    for (int32_t i = 0; i < r->damage_count; i++)
        if (r->damage[i].start_offset == d->from)
            return;
    if (r->damage == NULL)
        r->damage = arena_alloc(&v->rq->arena, PLOG_DAMAGE_MAX * sizeof *r->damage);
    if (r->damage_count < (int32_t)PLOG_DAMAGE_MAX)
        r->damage[r->damage_count++] =
            (struct kp_verify_replicas_response_damage){.start_offset = d->from,
                                                        .end_offset = d->to,
                                                        .segment = d->segment,
                                                        .position = (int64_t)d->position};
}

static void describe(struct verification *v, verify_result *r)
{
    struct partition_health h;
    int16_t error = partition_health(v->check.partition, &h);
    if (error == KE_KAFKA_STORAGE_ERROR)
        r->error_message = SLICE_LIT("its log directory is offline");
    if (error != KE_NONE) {
        r->error_code = error;
        return;
    }
    r->log_start_offset = h.local_start;
    r->high_watermark = h.high_watermark;
    r->log_end_offset = h.log_end;
    r->size = h.size;
    r->compacted = h.compacted;
    for (unsigned i = 0; i < h.damage_count && i < PLOG_DAMAGE_MAX; i++)
        if (h.damage[i].to > h.local_start)
            add_damage(v, r, &h.damage[i]);
}

static void check_step(struct verification *v, const verify_range *range, verify_result *r)
{
    uint64_t left = v->budget - v->check.cost;
    struct plog_check_args args = {.from = r->next_offset,
                                   .bound = range->end_offset,
                                   .max_bytes = left < STEP_BYTES_MAX ? left : STEP_BYTES_MAX};
    struct plog_check_result step;
    struct errmsg why = {""};
    r->error_code = replica_check_step(&v->check, args, &step, &why);
    if (r->error_code != KE_NONE) {
        r->error_message = why.text[0] ? arena_dup_slice(&v->rq->arena, slice_str(why.text)) : SLICE_NULL;
        return;
    }
    v->check.cost++; // even a step that reads nothing brings the end nearer
    r->next_offset = step.next > args.from ? step.next : args.from;
    r->bytes += (int64_t)step.bytes;
    r->digest = (int64_t)((uint64_t)r->digest + step.digest);
    if (step.damaged)
        add_damage(v, r, &step.damage);
    describe(v, r);
    r->incomplete |= step.damaged || r->log_start_offset > args.from;
}

static void check_range(struct verification *v, const verify_range *range, verify_result *r)
{
    describe(v, r);
    while (r->error_code == KE_NONE && r->next_offset < range->end_offset && !is_spent(v)) {
        if (r->next_offset < r->log_end_offset) {
            check_step(v, range, r);
        } else {
            r->incomplete = true;
            r->next_offset = range->end_offset;
        }
    }
}

static void verify_work(struct node_job *j)
{
    struct verification *v = LIST_ENTRY(j, struct verification, job);
    v->deadline = node_clock(v->broker->node) + REQUEST_MS_MAX * 1000ULL;
    v->out.results = arena_alloc(&v->rq->arena, (size_t)v->in->ranges_count * sizeof *v->out.results);
    for (int32_t i = 0; i < v->in->ranges_count && (v->budget == 0 || !is_spent(v)); i++) {
        const verify_range *range = &v->in->ranges[i];
        verify_result *r = &v->out.results[v->out.results_count++];
        *r = (verify_result){.next_offset = range->start_offset > 0 ? range->start_offset : 0};
        v->check.partition =
            replica_manager_find(v->broker->replicas, &range->topic_id, range->partition_index);
        if (v->check.partition != NULL)
            check_range(v, range, r);
        else
            r->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
        replica_check_end(&v->check);
    }
}

static void verify_done(struct node_job *j)
{
    struct verification *v = LIST_ENTRY(j, struct verification, job);
    scrubber_release(v->broker->upkeep->scrubber);
    REQUEST_REPLY(v->rq, verify_replicas_response, &v->out);
}

static int16_t refusal(struct request *rq, const struct kp_verify_replicas_request *in)
{
    if (in->max_bytes < 0 || in->ranges_count > RANGES_MAX)
        return KE_INVALID_REQUEST;
    // Reading loads the disks and can start a repair, so Describe is not enough for it.
    if (in->max_bytes > 0 && !authorize(rq->ctx, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return KE_CLUSTER_AUTHORIZATION_FAILED;
    return KE_NONE;
}

void api_verify_replicas(struct request *rq)
{
    const struct kp_verify_replicas_request *in = REQUEST_DECODE(rq, verify_replicas_request);
    if (!in)
        return;
    struct verification *v = arena_alloc(&rq->arena, sizeof *v);
    *v = (struct verification){.job = {.work = verify_work, .done = verify_done, .loop = rq->loop->loop},
                               .rq = rq,
                               .broker = request_broker(rq),
                               .in = in,
                               .budget = in->max_bytes < REQUEST_BYTES_MAX ? (uint64_t)in->max_bytes
                                                                           : REQUEST_BYTES_MAX};
    int16_t error = refusal(rq, in);
    if (error == KE_NONE && !scrubber_submit(v->broker->upkeep->scrubber, &v->job))
        error = KE_THROTTLING_QUOTA_EXCEEDED;
    if (error != KE_NONE)
        REQUEST_REPLY(rq, verify_replicas_response,
                      &(struct kp_verify_replicas_response){.error_code = error});
}
